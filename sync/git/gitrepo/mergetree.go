package gitrepo

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"sort"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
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

// mergeOutside merges an entry of which nothing is read. The result serves only the search for misplaced manifests.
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
