package gitrepo

import (
	"maps"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
)

// An unmergedEntry is a file or folder that both sides have changed, and that was not merged because Quorate does not read it.
type unmergedEntry struct {
	path                 string
	ancestor, base, head version
}

// findRenameConflicts adds a conflict for each unmerged entry that one side may have renamed to a file that Quorate reads. Git
// would apply the other side's edit to that file, and the plan would not show it. The arguments are root trees.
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
