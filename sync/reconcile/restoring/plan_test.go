package restoring

import (
	"context"
	"slices"
	"testing"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var noCapacity = condition.Of(condition.RequestFailed, "why", "no capacity")

func TestAddToPlan(t *testing.T) {
	for _, c := range []struct {
		name         string
		prepare      func(*testing.T, *fixture)
		unlaunchable []string
		wantRefusal  condition.MessageID
	}{
		{name: "nothing is in the way"},
		{name: "a minority cannot launch", unlaunchable: []string{"a"}},
		{name: "a majority cannot launch", unlaunchable: []string{"a", "b"}, wantRefusal: condition.RestoreCannotLaunch},
		{
			name:        "the cluster is stopped",
			prepare:     func(_ *testing.T, f *fixture) { f.cluster.Policy.Stopped = true },
			wantRefusal: condition.RestoreConflict,
		},
		{
			name:        "events has another command",
			prepare:     func(t *testing.T, f *fixture) { f.addFile(t, "events", "control/other/_command.json") },
			wantRefusal: condition.RestoreCommandQueued,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			if c.prepare != nil {
				c.prepare(t, f)
			}
			in := PlanInput{Cluster: f.cluster, Want: f.cluster.Topology, Unlaunchable: map[topology.Ref]condition.Condition{}}
			for _, zone := range c.unlaunchable {
				in.Unlaunchable[newGroup(zone).Ref()] = noCapacity
			}

			// A newer backup of main has appeared since the confirmation.
			state := restore.State{Requested: true, Main: restore.Backup{Etcd: "main", Name: earlyBackup}}
			plan := diff.Plan{Changes: []diff.Change{{Ref: topology.Ref{Kind: topology.KindVPC, Name: "vpc"}, Effect: diff.InPlace}}}
			if err := f.AddToPlan(t.Context(), in, &state, &plan); err != nil {
				t.Fatal(err)
			}

			var refusal condition.Condition
			if forbidden := plan.Forbidden(); len(forbidden) > 0 {
				refusal = forbidden[0].Reason
			}
			if !refusal.Is(c.wantRefusal) {
				t.Fatalf("refusal = %q, want %q", refusal, c.wantRefusal)
			}
			if refusal.IsSet() {
				return
			}

			if got := plan.Changes[0].Ref; got != restore.Ref(f.cluster.Name) {
				t.Errorf("the first change is that of %s, want the restore", got)
			}
			var backups []string
			for _, backup := range state.Next.Backups {
				backups = append(backups, backup.Name)
			}
			if want := []string{earlyBackup, noonBackup}; !slices.Equal(backups, want) {
				t.Errorf("backups of main and events = %v, want %v", backups, want)
			}
		})
	}
}

// failLaunches has the preflight find a problem for the groups of the zones.
func (f *fixture) failLaunches(zones []string) {
	f.CheckChanges = func(_ context.Context, in preflight.Input) (found preflight.Findings, _ error) {
		if slices.Contains(zones, in.Restarted.Name) {
			found.Problems = []preflight.Finding{{Ref: in.Restarted.Ref(), Reason: noCapacity}}
		}
		return found, nil
	}
}

func TestPreflightRefusesOnlyIfAMajorityCannotLaunch(t *testing.T) {
	for _, c := range []struct {
		name                       string
		next                       restore.Restore
		failing                    []string
		wantWarnings, wantProblems int
	}{
		{name: "no restore", failing: []string{"a", "b"}},
		{name: "all can launch", next: restore.Restore{Request: "noon"}},
		{name: "a minority cannot", next: restore.Restore{Request: "noon"}, failing: []string{"a"}, wantWarnings: 1},
		{name: "a majority cannot", next: restore.Restore{Request: "noon"}, failing: []string{"a", "b"}, wantWarnings: 2, wantProblems: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.failLaunches(c.failing)

			found, err := f.Preflight(t.Context(), f.cluster, f.observe(), c.next)
			if err != nil {
				t.Fatal(err)
			}
			if len(found.Warnings) != c.wantWarnings {
				t.Errorf("warnings = %q, want %d", found.Warnings, c.wantWarnings)
			}
			if len(found.Problems) != c.wantProblems {
				t.Errorf("problems = %v, want %d", found.Problems, c.wantProblems)
			}
		})
	}
}

func TestARestoreRunsAloneOnlyIfTheControlPlaneCanStartAsItIs(t *testing.T) {
	for _, c := range []struct {
		name                     string
		failing                  []string
		skipPreflight, wantAlone bool
	}{
		{name: "it can", wantAlone: true},
		{name: "it cannot", failing: []string{"a", "b"}},
		{name: "the preflight is overridden", failing: []string{"a", "b"}, skipPreflight: true, wantAlone: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.failLaunches(c.failing)

			state := restore.State{Next: restore.Restore{Request: "noon"}}
			in := SeparateInput{Cluster: f.cluster, Observed: f.observe(), SkipPreflight: c.skipPreflight}
			if err := f.Separate(t.Context(), in, &state); err != nil {
				t.Fatal(err)
			}
			if state.Alone != c.wantAlone {
				t.Errorf("Alone = %t, want %t", state.Alone, c.wantAlone)
			}
		})
	}
}
