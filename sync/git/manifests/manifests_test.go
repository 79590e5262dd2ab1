package manifests_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

// oneFile is a repository with one manifest in every commit.
type oneFile string

func (text oneFile) Units(string, string) (gitrepo.Listing, error) {
	return gitrepo.Listing{Units: []gitrepo.Unit{{Path: "ha", Files: []gitrepo.File{{Path: "ha/cluster.yaml", Data: []byte(text)}}}}}, nil
}

func TestNoManifestEndsTheService(t *testing.T) {
	for name, c := range map[string]struct {
		text  oneFile
		judge desired.ValidateFunc
		bug   bool
	}{
		"a cluster without a spec has problems": {text: "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: ha.example.com}\n"},
		"a bug is a problem of its unit": {
			text: oneFile(examples.HA), bug: true,
			judge: func(desired.Cluster, bool) (desired.Cluster, []desired.Problem) { panic("a bug") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			units, err := (&manifests.Reader{Repository: c.text, Validate: c.judge}).At("c0ffee", "s3://state")
			if problems := units["ha"].Errors(); err != nil || len(problems) == 0 || strings.Contains(problems[0].Message, ".go:") != c.bug {
				t.Errorf("the problems are %v, and the error is %v", problems, err)
			}
		})
	}
}
