package review

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
)

// templatedRepository presents the manifest of each unit as a template.
type templatedRepository struct{ *fakeEnv }

func (r templatedRepository) Units(commit, dir string) (layout.Listing, error) {
	listing, err := r.fakeEnv.Units(commit, dir)
	for i, u := range listing.Units {
		in := &templates.Input{Config: u.Path + "/" + templates.ConfigFile, Cluster: u.Path + ".example.com", Templates: []templates.File{templates.File(u.Files[0])}}
		listing.Units[i].Files, listing.Units[i].Template = nil, in
	}
	return listing, err
}

func TestForkTemplatesAreExpandedOnlyAfterAPlanCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		var expanded, installed atomic.Bool
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("NAME")}, func(pr *host.PullRequest) { pr.Fork, pr.Author = true, "mallory" })
		d.startService(t, func(cfg *Config) {
			cfg.Repository = templatedRepository{d}
			stubsOf(cfg).kops = func(context.Context) manifests.Kops {
				return manifests.Kops{Expand: func(in templates.Input) ([]byte, []kopsspec.Problem, error) {
					if expanded.Store(true); !installed.Load() {
						return nil, nil, errors.New("kops is not installed")
					}
					return []byte(strings.ReplaceAll(string(in.Templates[0].Data), "NAME", in.Cluster)), nil, nil
				}}
			}
		})
		advance(time.Minute)
		wantContains(t, "not asked", d.status("b", "quorate/plan"), "pending: the pull request comes from a fork")
		if expanded.Load() {
			t.Fatal("kops expanded a fork's template before a plan was requested")
		}
		d.addComment(7, "bob", "/quorate plan")
		advance(time.Minute)
		wantContains(t, "without kops", d.status("b", "quorate/plan"), "kops is not installed")
		installed.Store(true)
		advance(time.Hour)
		wantContains(t, "with kops", d.status("b", "quorate/plan/one.example.com"), "success: ")
	})
}
