package gitrepo

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/object"
)

func TestAPullRequestWithAMalformedTreeIsNotMerged(t *testing.T) {
	for names, want := range map[string]error{
		"clusters/a.yaml": ErrMalformed,
		"..":              ErrMalformed,
		"b a":             ErrMalformed,
		`a b\c`:           nil,
	} {
		t.Run(names, func(t *testing.T) {
			o := newOrigin(t)
			base := o.commit(someFiles)

			var listing string
			blob := o.blob("text")
			for name := range strings.FieldsSeq(names) {
				listing += "100644 " + name + "\x00" + string(blob[:])
			}
			written := runGit(t, listing, "-C", o.dir, "hash-object", "-w", "-t", "tree", "--literally", "--stdin")
			folder := object.TreeEntry{Name: "docs", Mode: filemode.Dir, Hash: plumbing.NewHash(strings.TrimSpace(written))}
			proposed := o.propose(o.treeOf(folder))

			server := o.serve("")
			m := openPulls(t, open(t, server.url()), "clusters")
			fetchPull(t, m, base, proposed)
			if _, err := m.Merge(base, proposed); !errors.Is(err, want) {
				t.Errorf("Merge() = %v, want %v", err, want)
			}
		})
	}
}
