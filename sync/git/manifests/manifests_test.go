package manifests_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/manifests"
)

// singleFileRepo is a fake repository that has the same single manifest in every commit.
type singleFileRepo string

func (text singleFileRepo) Units(string, string) (layout.Listing, error) {
	return layout.Listing{Units: []layout.Unit{{Path: "ha", Files: []layout.File{{Path: "ha/cluster.yaml", Data: []byte(text)}}}}}, nil
}

func TestNoManifestCrashesTheService(t *testing.T) {
	for name, c := range map[string]struct {
		text     singleFileRepo
		validate desired.ValidateFunc
		panics   bool
	}{
		"a cluster without a spec has problems": {text: "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: ha.example.com}\n"},
		"a bug is a problem of its unit": {
			text: singleFileRepo(examples.HA), panics: true,
			validate: func(desired.Cluster, bool) (desired.Cluster, []desired.Problem) { panic("a bug") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			units, err := (&manifests.Reader{Repository: c.text, Validate: c.validate}).At("c0ffee", "s3://state")
			if problems := units["ha"].Errors(); err != nil || len(problems) == 0 || strings.Contains(problems[0].Message, ".go:") != c.panics {
				t.Errorf("problems = %v, error = %v; want no error and a problem, with a source location only after a panic", problems, err)
			}
		})
	}
}
