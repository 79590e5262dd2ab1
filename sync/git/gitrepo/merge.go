package gitrepo

import (
	"bytes"
	"cmp"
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

// A MergeResult is the result of a trial merge of a pull request into its base branch.
type MergeResult struct {
	// Commit has the merged files. It exists only in the mirror, unless it is the head itself.
	Commit string
	// Conflicts are the paths that could not be merged, sorted. Commit has them as the head does.
	Conflicts []string
	// AlreadyMerged is true if base already contains head.
	AlreadyMerged bool
}

// Merge merges head into base as Git does, except that it does not detect renames. Files larger than [Limits.FileBytes] and
// binary files conflict if both sides changed them. Its errors wrap ErrUnrelated, ErrTooLarge or ErrCorrupt.
func (r *Repo) Merge(base, head string) (MergeResult, error) {
	ancestor, err := r.MergeBase(base, head)
	if err != nil {
		return MergeResult{}, err
	}
	if ancestor == base {
		return MergeResult{Commit: head, AlreadyMerged: base == head}, nil
	}
	return withMirror(r, fmt.Sprintf("merge %.12s into %.12s", head, base), func() (MergeResult, error) {
		var roots [3]version
		for i, hash := range []string{ancestor, base, head} {
			c, err := object.GetCommit(r.store, plumbing.NewHash(hash))
			if err != nil {
				return MergeResult{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
			}
			roots[i] = version{c.TreeHash, filemode.Dir}
		}
		m := merger{treeDiffer: treeDiffer{r.store, maxCompared}, limits: r.cfg.Limits, deadline: time.Now().Add(mergeTimeout)}
		root, err := m.mergeEntry(roots[0], roots[1], roots[2], "", 0)
		if err == nil && root.hash.IsZero() {
			root.hash, err = m.writeObject(&object.Tree{})
		}
		if err != nil {
			return MergeResult{}, err
		}
		// A fixed signature makes the same merge the same commit.
		author := object.Signature{Name: "Quorate", When: time.Unix(0, 0).UTC()}
		commit, err := m.writeObject(&object.Commit{
			Author: author, Committer: author, TreeHash: root.hash, ParentHashes: []plumbing.Hash{plumbing.NewHash(base), plumbing.NewHash(head)},
		})
		slices.Sort(m.conflicts)
		return MergeResult{Commit: commit.String(), Conflicts: m.conflicts, AlreadyMerged: ancestor == head}, err
	})
}

// merger is one three-way merge of trees. It opens only the folders and files that both sides changed.
type merger struct {
	treeDiffer
	limits   Limits
	deadline time.Time

	bytesRead int64
	written   int
	conflicts []string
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
	if depth > maxMergeDepth || time.Now().After(m.deadline) {
		return version{}, fmt.Errorf("%w: too much to merge; rebase the pull request", ErrTooLarge)
	}
	if base.asFile() == (version{}) && head.asFile() == (version{}) {
		return m.mergeFolder([3]plumbing.Hash{ancestor.asFolder(), base.asFolder(), head.asFolder()}, entryPath, depth)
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
		shown := name
		if !isSafeName(name) || len(name) > 255 {
			shown = quoteName(name)
		}
		v, err := m.mergeEntry(sides[0][name], sides[1][name], sides[2][name], path.Join(dir, shown), depth+1)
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
