package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// A ReadTree is read-only access to a notes ref. gitrepo.Notes implements it.
type ReadTree interface {
	Names(dir string) ([]string, error)
	Read(path string) ([]byte, error)
	Annotated() ([]string, error)
	Note(commit string) (string, error)
}

// Load reads the whole audit trail, all record files and the notes of all commits, from a notes ref.
func Load(t ReadTree) (Trail, error) {
	trail := Trail{Files: map[string][]byte{}, Notes: map[string]string{}}
	if err := trail.loadFiles(t, Root); err != nil {
		return Trail{}, fmt.Errorf("read the audit trail: %w", err)
	}

	commits, err := t.Annotated()
	if err != nil {
		return Trail{}, fmt.Errorf("read the audit trail: %w", err)
	}
	for _, commit := range commits {
		if trail.Notes[commit], err = t.Note(commit); err != nil {
			return Trail{}, fmt.Errorf("read the audit trail: note of %s: %w", commit, err)
		}
	}
	return trail, nil
}

// loadFiles reads the files below dir into t.Files, recursively. Read returns fs.ErrNotExist for a directory.
func (t Trail) loadFiles(tree ReadTree, dir string) error {
	names, err := tree.Names(dir)
	if err != nil {
		return err
	}

	for _, name := range names {
		entry := path.Join(dir, name)
		data, err := tree.Read(entry)
		if errors.Is(err, fs.ErrNotExist) {
			err = t.loadFiles(tree, entry)
		} else if err == nil {
			t.Files[entry] = data
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Records returns the records, oldest first. It skips files that are damaged or stored at the wrong path.
func (t Trail) Records() []Record {
	var all []Record
	for name, data := range t.Files {
		cluster, sequence, ok := parseRecordPath(name)
		if !ok {
			continue
		}

		r, err := decodeRecord([]byte(strings.TrimSuffix(string(data), "\n")))
		if err == nil && r.Cluster == cluster && r.Sequence == sequence {
			all = append(all, r)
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
	v := verifier{trail: t, chains: map[string][]hashedRecord{}, byLink: map[Link]hashedRecord{}}
	v.decodeRecords()

	var heads []Link
	for _, chain := range v.chains {
		heads = append(heads, *chain[len(chain)-1].link())
	}
	slices.SortFunc(heads, func(a, b Link) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return heads
}
