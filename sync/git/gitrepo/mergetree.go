package gitrepo

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/utils/diff"
	"github.com/sergi/go-diff/diffmatchpatch"
)

const (
	// mergeTimeout bounds the line diffs of one merge, whose cost is quadratic for hostile input.
	mergeTimeout = 10 * time.Second
	// maxMergeDepth bounds the levels of folders that one merge descends into.
	maxMergeDepth = 100
	// maxMergeObjects bounds the objects that one merge writes.
	maxMergeObjects = 5000
)

// merger is one three-way merge of trees. It opens only the folders and files that both sides changed.
type merger struct {
	treeDiffer
	scope    *mergeScope
	limits   Limits
	deadline time.Time
	// outside merges the folders of which nothing is read. It has limits of its own, so that they cannot fail the merge.
	outside *merger

	bytesRead int64
	written   int
	conflicts []string
	unmerged  []unmergedEntry
}

func newMerger(scope *mergeScope) *merger {
	build := func(timeout time.Duration, outside *merger) *merger {
		return &merger{
			treeDiffer: treeDiffer{store: scope.store, budget: maxCompared},
			scope:      scope,
			limits:     scope.limits,
			deadline:   time.Now().Add(timeout),
			outside:    outside,
		}
	}

	// The folders that are not read may take only half of the time, which leaves the rest for those that are.
	outside := build(mergeTimeout/2, nil)
	return build(mergeTimeout, outside)
}

// mergeRoots merges the root trees of three commits, and returns the new root tree.
func (m *merger) mergeRoots(ancestor, base, head plumbing.Hash) (plumbing.Hash, error) {
	root, err := m.mergeFolder(ancestor, base, head, "", 0)
	if err != nil {
		return plumbing.ZeroHash, err
	}

	m.unmerged = append(m.unmerged, m.outside.unmerged...)
	if err := m.findRenameConflicts(ancestor, base, head); err != nil {
		return plumbing.ZeroHash, err
	}

	if root.hash.IsZero() {
		return m.writeObject(&object.Tree{})
	}
	return root.hash, nil
}

// mergeOutside merges an entry of which nothing is read. The caller may search the result, but must not rely on it.
func (m *merger) mergeOutside(entry unmergedEntry, depth int) (version, error) {
	merged, err := m.outside.mergeEntry(entry.ancestor, entry.base, entry.head, entry.path, depth)
	if errors.Is(err, ErrTooLarge) {
		m.unmerged = append(m.unmerged, entry)
		return entry.head, nil
	}
	return merged, err
}

// pickChanged returns the side that differs from the ancestor. It returns false if both sides changed in different ways.
func pickChanged[T comparable](ancestor, base, head T) (T, bool) {
	if head == ancestor {
		return base, true
	}
	if base == ancestor || base == head {
		return head, true
	}

	var none T
	return none, false
}

// mergeEntry merges one file or folder. It returns the zero version if the result has nothing at that path. A conflict is
// recorded and resolved in favor of head.
func (m *merger) mergeEntry(ancestor, base, head version, entryPath string, depth int) (version, error) {
	if changed, ok := pickChanged(ancestor, base, head); ok {
		return changed, nil
	}

	unmerged := unmergedEntry{path: entryPath, ancestor: ancestor, base: base, head: head}
	if m.outside != nil && !m.scope.mayRead(entryPath) {
		return m.mergeOutside(unmerged, depth)
	}
	if depth > maxMergeDepth || time.Now().After(m.deadline) {
		return version{}, fmt.Errorf("%w: too much to merge; rebase the pull request", ErrTooLarge)
	}
	if !base.asFile().exists() && !head.asFile().exists() {
		return m.mergeFolder(ancestor.asFolder(), base.asFolder(), head.asFolder(), entryPath, depth)
	}
	if !m.scope.reads(entryPath, base, head) {
		m.unmerged = append(m.unmerged, unmerged)
		return head, nil
	}

	merged, ok, err := m.mergeFile(ancestor, base, head)
	if err != nil {
		return version{}, err
	}
	if !ok {
		m.conflicts = append(m.conflicts, entryPath)
		return head, nil
	}
	return merged, nil
}

// mergeFolder merges three trees. It returns the zero version for an empty result.
func (m *merger) mergeFolder(ancestor, base, head plumbing.Hash, dir string, depth int) (version, error) {
	inAncestor, err := m.readEntries(ancestor)
	if err != nil {
		return version{}, err
	}
	inBase, err := m.readEntries(base)
	if err != nil {
		return version{}, err
	}
	inHead, err := m.readEntries(head)
	if err != nil {
		return version{}, err
	}

	names := maps.Clone(inAncestor)
	maps.Copy(names, inBase)
	maps.Copy(names, inHead)

	var entries []object.TreeEntry
	for name := range names {
		merged, err := m.mergeEntry(inAncestor[name], inBase[name], inHead[name], path.Join(dir, name), depth+1)
		if err != nil {
			return version{}, err
		}
		if merged.exists() {
			entries = append(entries, object.TreeEntry{Name: name, Mode: merged.mode, Hash: merged.hash})
		}
	}
	if len(entries) == 0 {
		return version{}, nil
	}

	sort.Sort(object.TreeEntrySorter(entries))
	hash, err := m.writeObject(&object.Tree{Entries: entries})
	if err != nil {
		return version{}, err
	}
	return version{hash: hash, mode: filemode.Dir}, nil
}

// mergeFile merges a file that both sides changed, line by line. ok is false for a conflict.
func (m *merger) mergeFile(ancestor, base, head version) (merged version, ok bool, err error) {
	if !isRegularMode(ancestor.mode) || !isRegularMode(base.mode) || !isRegularMode(head.mode) {
		return version{}, false, nil
	}

	mode, _ := pickChanged(ancestor.mode, base.mode, head.mode) // there are only two modes
	if hash, ok := pickChanged(ancestor.hash, base.hash, head.hash); ok {
		return version{hash: hash, mode: mode}, true, nil
	}

	texts := map[version]string{}
	for _, side := range []version{ancestor, base, head} {
		text, isText, err := m.readText(side.hash)
		if err != nil {
			return version{}, false, err
		}
		if !isText {
			return version{}, false, nil
		}
		texts[side] = text
	}

	text, ok := mergeLines(texts[ancestor], texts[base], texts[head], m.deadline)
	if !ok {
		return version{}, false, nil
	}
	hash, err := m.writeEncoded(newBlob([]byte(text)))
	if err != nil {
		return version{}, false, err
	}
	return version{hash: hash, mode: mode}, true, nil
}

// readText reads one side of a file. ok is false if it is binary, or too large to be merged.
func (m *merger) readText(blob plumbing.Hash) (text string, ok bool, err error) {
	if size, err := m.store.EncodedObjectSize(blob); err == nil && size > m.limits.FileBytes {
		return "", false, nil
	}

	data, err := readBlob(m.store, blob, m.limits.TotalBytes-m.bytesRead)
	if err != nil {
		return "", false, err
	}
	if isBinary(data) {
		return "", false, nil
	}
	m.bytesRead += int64(len(data))
	return string(data), true, nil
}

// isBinary reports whether data has a NUL byte, which is Git's test.
func isBinary(data []byte) bool { return bytes.IndexByte(data, 0) >= 0 }

func (m *merger) writeObject(o object.Object) (plumbing.Hash, error) {
	encoded, err := encodeObject(o)
	if err != nil {
		return plumbing.ZeroHash, err
	}
	return m.writeEncoded(encoded)
}

// writeEncoded stores an object in the local mirror unless it is already there. It fails after maxMergeObjects calls.
func (m *merger) writeEncoded(o plumbing.EncodedObject) (plumbing.Hash, error) {
	m.written++
	if m.written > maxMergeObjects {
		return plumbing.ZeroHash, fmt.Errorf("%w: too many files to merge; rebase the pull request", ErrTooLarge)
	}
	if m.store.HasEncodedObject(o.Hash()) == nil {
		return o.Hash(), nil
	}
	return m.store.SetEncodedObject(o)
}

// maxMergeLines keeps the diff library within its range: it maps each distinct line to a rune.
const maxMergeLines = 25_000

// A hunk replaces the bytes from start to end of the common ancestor, which are whole lines.
type hunk struct {
	start, end int
	text       string
}

// mergeLines applies the changes of both sides to their ancestor. It returns false for a conflict or too many lines. As in
// Git, different changes conflict unless an unchanged line separates them.
func mergeLines(ancestor, base, head string, deadline time.Time) (string, bool) {
	for _, text := range []string{ancestor, base, head} {
		if strings.Count(text, "\n") > maxMergeLines {
			return "", false
		}
	}

	hunks := append(diffLines(ancestor, base, deadline), diffLines(ancestor, head, deadline)...)
	slices.SortFunc(hunks, func(a, b hunk) int { return a.start - b.start })
	hunks = slices.Compact(hunks) // a change that both sides made is applied once

	var merged strings.Builder
	done := 0
	for i, next := range hunks {
		if i > 0 && next.start <= done {
			return "", false
		}
		merged.WriteString(ancestor[done:next.start] + next.text)
		done = next.end
	}
	return merged.String() + ancestor[done:], true
}

// diffLines returns the hunks that turn from into to. After the deadline they may be larger than necessary.
func diffLines(from, to string, deadline time.Time) []hunk {
	timeout := max(time.Until(deadline), time.Millisecond) // zero would mean no limit

	var hunks []hunk
	offset := 0
	for _, part := range diff.DoWithTimeout(from, to, timeout) {
		if part.Type == diffmatchpatch.DiffEqual {
			offset += len(part.Text)
			continue
		}

		if len(hunks) == 0 || hunks[len(hunks)-1].end != offset {
			hunks = append(hunks, hunk{start: offset, end: offset})
		}
		last := &hunks[len(hunks)-1]
		if part.Type == diffmatchpatch.DiffInsert {
			last.text += part.Text
		} else {
			offset += len(part.Text)
			last.end = offset
		}
	}
	return hunks
}

// An unmergedEntry is a file or folder that both sides have changed, and that was not merged because Quorate does not read it.
type unmergedEntry struct {
	path                 string
	ancestor, base, head version
}

// findRenameConflicts adds a conflict for each unmerged entry that one side may have renamed to a file that Quorate reads. The
// arguments are root trees.
//
// The Git host follows renames when it merges, and this merge does not. For example:
//
//  1. Pull request #7 edits drafts/nodes.yaml, which Quorate does not read. It changes no cluster, and needs no approval.
//  2. Another merge moves that file to clusters/prod/nodes.yaml.
//  3. Here, the edit of #7 stays in drafts/, so its plan is still empty. The host applies it to clusters/prod/nodes.yaml.
//
// The edit would reach prod without a plan or an approval. With a conflict, its author must rebase, and the plan then shows it.
func (m *merger) findRenameConflicts(ancestor, base, head plumbing.Hash) error {
	if len(m.unmerged) == 0 {
		return nil
	}

	addedByBase, err := m.listAddedFiles(ancestor, base)
	if err != nil {
		return err
	}
	addedByHead, err := m.listAddedFiles(ancestor, head)
	if err != nil {
		return err
	}

	for _, unmerged := range m.unmerged {
		wasFolder := unmerged.ancestor.mode == filemode.Dir // then any of its files may be gone
		goneInBase := wasFolder || !isRegularMode(unmerged.base.mode)
		goneInHead := wasFolder || !isRegularMode(unmerged.head.mode)

		movedByBase := goneInBase && m.mayCarryEdit(unmerged.ancestor, unmerged.head, addedByBase)
		movedByHead := goneInHead && m.mayCarryEdit(unmerged.ancestor, unmerged.base, addedByHead)
		if movedByBase || movedByHead {
			m.conflicts = append(m.conflicts, unmerged.path)
		}
	}
	return nil
}

// listAddedFiles returns the possible targets of a rename, as far as they may be read.
func (m *merger) listAddedFiles(ancestor, side plumbing.Hash) (map[string]change, error) {
	changes, err := m.scope.diffTrees(ancestor, side)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(changes, func(_ string, c change) bool { return c.before.exists() })
	return changes, nil
}

// mayCarryEdit reports whether the edit from source to edited may reach one of the added files, which is then read. After the
// deadline it assumes so.
func (m *merger) mayCarryEdit(source, edited version, added map[string]change) bool {
	if !source.exists() || !edited.exists() {
		return false
	}

	for file, addition := range added {
		if time.Now().After(m.deadline) {
			return true
		}
		if m.scope.reads(file, addition.after, edited) && m.mayBeRenamed(source, addition.after) {
			return true
		}
	}
	return false
}

// mayBeRenamed is false only if Git cannot merge an edit of source into target. It does not imitate Git's similarity score,
// because an attacker could aim at any difference between the two.
func (m *merger) mayBeRenamed(source, target version) bool {
	if source.mode == filemode.Submodule {
		return false
	}
	if source.mode == filemode.Dir || source.hash == target.hash {
		return true
	}

	// Git requires that half of the larger file is unchanged. What cannot be read proves nothing.
	sourceSize, err := m.store.EncodedObjectSize(source.hash)
	if err != nil {
		return true
	}
	targetSize, err := m.store.EncodedObjectSize(target.hash)
	if err != nil {
		return true
	}
	if max(sourceSize, targetSize) > 2*min(sourceSize, targetSize) {
		return false
	}

	// If no line is left, every edit conflicts.
	before, err := readBlob(m.store, source.hash, m.limits.FileBytes)
	if err != nil {
		return true
	}
	after, err := readBlob(m.store, target.hash, m.limits.FileBytes)
	if err != nil {
		return true
	}
	return haveCommonLine(before, after)
}

func haveCommonLine(before, after []byte) bool {
	lines := map[string]bool{}
	for line := range strings.Lines(string(before)) {
		lines[strings.TrimSpace(line)] = true
	}
	for line := range strings.Lines(string(after)) {
		if lines[strings.TrimSpace(line)] {
			return true
		}
	}
	return false
}
