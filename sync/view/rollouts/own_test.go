package rollouts

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

func TestACommitIsJudgedByItsOwnChange(t *testing.T) {
	manifest := func(image string) topology.StoreFile {
		return topology.StoreFile{Path: "instancegroup/nodes", Content: "spec: {image: " + image + "}"}
	}
	var (
		edit    = diff.Change{Ref: manifest("").Ref(), Effect: diff.InPlace, Have: manifest("old"), Want: manifest("new")}
		roll    = diff.Change{Ref: group.Ref(), Effect: diff.Roll, Want: group, Have: group, Old: []diff.OldInstance{{Instance: topology.Instance{ID: "a"}}}}
		queue   = diff.Change{Ref: topology.Queue{Name: "q"}.Ref(), Effect: diff.Create}
		refusal = diff.Change{Ref: topology.Ref{Kind: topology.KindManifest}, Effect: diff.Forbid}
	)
	type step struct {
		digest, image string
		changes       []diff.Change
	}
	at := func(digest, image string, changes ...diff.Change) step { return step{digest, image, changes} }
	first, second := at("1", "new", edit, roll), at("2", "new", roll, queue)
	const image = "change image of group nodes from old to new: "

	for name, c := range map[string]struct {
		drifted map[topology.Ref][]string
		steps   []step
		want    []string // oldest first
	}{
		"it is applied before an earlier commit": {
			steps: []step{first, second, at("2", "new", roll)},
			want:  []string{image + "in progress 0 of 1 instance replaced", "create queue q: succeeded"},
		},
		"a later rollout applies it": {
			steps: []step{first, second, at("2", "new")},
			want:  []string{image + "succeeded 1 of 1 instance replaced", "create queue q: succeeded"},
		},
		"only the reverted commit is superseded": {
			steps: []step{first, second, at("2", "new", roll), at("3", "old")},
			want:  []string{image + "superseded 0 of 1 instance replaced", "create queue q: succeeded"},
		},
		"a change without settings is reverted": {
			steps: []step{at("1", "old", queue), at("2", "old")},
			want:  []string{"create queue q: superseded"},
		},
		"a refused plan proves nothing": {
			steps: []step{first, second, at("2", "new", refusal)},
			want:  []string{image + "in progress 0 of 1 instance replaced", "create queue q: in progress"},
		},
		"drift is not its change": {
			drifted: map[topology.Ref][]string{group.Ref(): {""}},
			steps:   []step{second, at("2", "new", roll)},
			want:    []string{"create queue q: succeeded"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			doc := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json"))
			var tracker *Tracker
			for _, step := range c.steps { // a new Tracker for each step, as after a leader change
				tracker = Open(doc, slog.New(slog.DiscardHandler), func(string, []Record) {})
				target := targetAt(step.digest)

				s := statusWithChanges(step.changes)
				s.Reconcile.Change.Drifted = c.drifted
				s.Reconcile.Change.Wanted, _ = topology.New(manifest(step.image))
				tracker.Start(target, s)
				tracker.Update(target, s)
			}

			var got []string
			for _, r := range slices.Backward(tracker.Records(cluster)) {
				if r.Change == noChange {
					continue
				}
				r = r.OfOwnChange()
				got = append(got, strings.TrimSpace(fmt.Sprintf("%s: %s %s", r.Change, r.State, r.Progress())))
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
		})
	}
}

func statusWithChanges(changes []diff.Change) status.Status {
	var plan render.Plan
	running := map[string]bool{}
	for _, c := range changes {
		plan.Lines = append(plan.Lines, render.Line{Change: c})
		for _, m := range c.Old {
			running[m.ID] = true
		}
	}

	s := status.Status{Applied: len(changes) == 0}
	s.Reconcile.Change = status.Change{AppliesPlan: true, Running: running}
	if !s.Applied {
		s.Reconcile.Change.Render = func() render.Plan { return plan }
	}
	return s
}

func TestAnOwnChangeDoesNotEndBeforeItStarts(t *testing.T) {
	applied := time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC)
	record := Record{
		Started: applied.Add(time.Hour), // what was also pending has waited for a window
		Own:     OwnChange{AlsoPending: "a roll", State: Succeeded, Ended: applied},
	}

	if got := record.OfOwnChange(); !got.Started.Equal(applied) {
		t.Errorf("it started at %s, and ended at %s", got.Started, got.Ended)
	}
}
