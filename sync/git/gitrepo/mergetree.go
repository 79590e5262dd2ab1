package gitrepo

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sort"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

const (
	// mergeTimeout bounds the line diffs of one merge, whose cost is quadratic for hostile input.
	mergeTimeout = 10 * time.Second
	// maxMergeDepth and maxMergeObjects bound the folders that one merge descends into, and the objects that it writes.
	maxMergeDepth, maxMergeObjects = 100, 5000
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
	outside := merger{
		treeDiffer: treeDiffer{store: scope.store, budget: maxCompared},
		scope:      scope,
		limits:     scope.limits,
		deadline:   time.Now().Add(mergeTimeout / 2),
	}
	m := outside
	m.deadline = time.Now().Add(mergeTimeout)
	m.outside = &outside
	return &m
}

// mergeRoots merges the root trees of three commits, and returns the new root tree.
func (m *merger) mergeRoots(ancestor, base, head plumbing.Hash) (plumbing.Hash, error) {
	root, err := m.mergeFolder([3]plumbing.Hash{ancestor, base, head}, "", 0)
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
func (m *merger) mergeOutside(e unmergedEntry, depth int) (version, error) {
	merged, err := m.outside.mergeEntry(e.ancestor, e.base, e.head, e.path, depth)
	if errors.Is(err, ErrTooLarge) {
		m.unmerged = append(m.unmerged, e)
		return e.head, nil
	}
	return merged, err
}

// pickChanged returns the side that differs from the ancestor. It returns false if both sides changed in different ways.
func pickChanged[T comparable](ancestor, base, head T) (T, bool) {
	if head == ancestor {
		return base, true
	}
	return head, base == ancestor || base == head
}

// mergeEntry merges one file or folder. It returns the zero version if the result has nothing at that path. A conflict is
// recorded and resolved in favor of head.
func (m *merger) mergeEntry(ancestor, base, head version, entryPath string, depth int) (version, error) {
	if v, ok := pickChanged(ancestor, base, head); ok {
		return v, nil
	}

	e := unmergedEntry{path: entryPath, ancestor: ancestor, base: base, head: head}
	if m.outside != nil && !m.scope.mayRead(entryPath) {
		return m.mergeOutside(e, depth)
	}
	if depth > maxMergeDepth || time.Now().After(m.deadline) {
		return version{}, fmt.Errorf("%w: too much to merge; rebase the pull request", ErrTooLarge)
	}
	if base.asFile() == (version{}) && head.asFile() == (version{}) {
		return m.mergeFolder([3]plumbing.Hash{ancestor.asFolder(), base.asFolder(), head.asFolder()}, entryPath, depth)
	}
	if !m.scope.reads(entryPath, base, head) {
		m.unmerged = append(m.unmerged, e)
		return head, nil
	}

	merged, ok, err := m.mergeFile(ancestor, base, head)
	if ok || err != nil {
		return merged, err
	}
	m.conflicts = append(m.conflicts, entryPath)
	return head, nil
}

// mergeFolder merges the trees of ancestor, base and head, given in that order. It returns the zero version for an empty
// result.
func (m *merger) mergeFolder(trees [3]plumbing.Hash, dir string, depth int) (version, error) {
	var sides [3]map[string]version
	names := map[string]version{}
	for i, tree := range trees {
		var err error
		if sides[i], err = m.readEntries(tree); err != nil {
			return version{}, err
		}
		maps.Copy(names, sides[i])
	}

	var entries []object.TreeEntry
	for name := range names {
		v, err := m.mergeEntry(sides[0][name], sides[1][name], sides[2][name], path.Join(dir, name), depth+1)
		if err != nil {
			return version{}, err
		}
		if v != (version{}) {
			entries = append(entries, object.TreeEntry{Name: name, Mode: v.mode, Hash: v.hash})
		}
	}
	if len(entries) == 0 {
		return version{}, nil
	}

	sort.Sort(object.TreeEntrySorter(entries))
	hash, err := m.writeObject(&object.Tree{Entries: entries})
	return version{hash, filemode.Dir}, err
}

// mergeFile merges a file that both sides changed, line by line. ok is false for a conflict.
func (m *merger) mergeFile(ancestor, base, head version) (merged version, ok bool, err error) {
	sides := []version{ancestor, base, head}
	if slices.ContainsFunc(sides, func(v version) bool { return !isRegularMode(v.mode) }) {
		return version{}, false, nil
	}

	merged.mode, _ = pickChanged(ancestor.mode, base.mode, head.mode) // there are only two modes
	if merged.hash, ok = pickChanged(ancestor.hash, base.hash, head.hash); ok {
		return merged, true, nil
	}

	var texts [3]string
	for i, v := range sides {
		if size, err := m.store.EncodedObjectSize(v.hash); err == nil && size > m.limits.FileBytes {
			return version{}, false, nil
		}
		data, err := readBlob(m.store, v.hash, m.limits.TotalBytes-m.bytesRead)
		if err != nil || bytes.IndexByte(data, 0) >= 0 {
			return version{}, false, err
		}
		texts[i] = string(data)
		m.bytesRead += int64(len(data))
	}

	text, ok := mergeLines(texts[0], texts[1], texts[2], m.deadline)
	if !ok {
		return version{}, false, nil
	}

	blob := &plumbing.MemoryObject{}
	blob.SetType(plumbing.BlobObject)
	_, _ = blob.Write([]byte(text)) // writing to memory cannot fail
	merged.hash, err = m.writeEncoded(blob)
	return merged, true, err
}

func (m *merger) writeObject(o object.Object) (plumbing.Hash, error) {
	encoded := &plumbing.MemoryObject{}
	err := o.Encode(encoded)
	hash, writeErr := m.writeEncoded(encoded)
	return hash, cmp.Or(err, writeErr)
}

// writeEncoded stores an object in the local mirror unless it is already there. It fails after maxMergeObjects calls.
func (m *merger) writeEncoded(o plumbing.EncodedObject) (plumbing.Hash, error) {
	if m.written++; m.written > maxMergeObjects {
		return plumbing.ZeroHash, fmt.Errorf("%w: too many files to merge; rebase the pull request", ErrTooLarge)
	}
	if m.store.HasEncodedObject(o.Hash()) == nil {
		return o.Hash(), nil
	}
	return m.store.SetEncodedObject(o)
}
