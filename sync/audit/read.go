package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
)

// A ReadTree is read-only access to a notes ref. gitrepo.Notes implements it.
type ReadTree interface {
	Names(dir string) ([]string, error)
	Read(path string) ([]byte, error)
	Annotated() ([]string, error)
	Note(commit string) (string, error)
}

// Load reads the whole audit trail, all record files and the notes of all commits, from a notes ref.
func Load(tree ReadTree) (Trail, error) {
	trail := Trail{Files: map[string][]byte{}, Notes: map[string]string{}}
	if err := trail.loadFiles(tree, Root); err != nil {
		return Trail{}, fmt.Errorf("read the audit trail: %w", err)
	}

	commits, err := tree.Annotated()
	if err != nil {
		return Trail{}, fmt.Errorf("list the commits that have notes: %w", err)
	}

	for _, commit := range commits {
		note, err := tree.Note(commit)
		if err != nil {
			return Trail{}, fmt.Errorf("read the note of commit %s: %w", commit, err)
		}
		trail.Notes[commit] = note
	}
	return trail, nil
}

// loadFiles reads the files below dir into t.Files, recursively.
func (t Trail) loadFiles(tree ReadTree, dir string) error {
	names, err := tree.Names(dir)
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}

	for _, name := range names {
		entry := path.Join(dir, name)
		data, err := tree.Read(entry)
		if errors.Is(err, fs.ErrNotExist) { // the entry is a directory
			if err := t.loadFiles(tree, entry); err != nil {
				return err
			}
			continue
		}
		if err != nil && !isUnusable(err) { // Verify reports a file that is too large, and it must not hide the others
			return fmt.Errorf("read %s: %w", entry, err)
		}

		t.Files[entry] = data
	}
	return nil
}

// Records returns the records, oldest first. It skips files that are damaged or stored at the wrong path.
func (t Trail) Records() []Record {
	var all []Record
	for _, record := range newVerifier(t).allRecords() {
		if record.data != nil {
			all = append(all, record.Record)
		}
	}

	slices.SortFunc(all, func(a, b Record) int {
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Sequence, b.Sequence))
	})
	return all
}

// Heads returns the sequence number and hash of each cluster's newest record, sorted by cluster. An operator who stores them
// elsewhere can later detect that the whole trail was rewritten.
func (t Trail) Heads() []Link {
	var heads []Link
	for _, chain := range newVerifier(t).chains {
		newest := chain[len(chain)-1]
		heads = append(heads, *newest.link())
	}

	slices.SortFunc(heads, func(a, b Link) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return heads
}
