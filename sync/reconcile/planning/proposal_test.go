package planning

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

func TestWhatAMergeReleases(t *testing.T) {
	workers := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	hold := func(d *draft) { d.Plan.Held = map[topology.Ref][]diff.OldInstance{workers.Ref(): {{}}} }
	halt := func(d *draft) {
		d.Confirmations.Add(input.RetryHalt(d.Confirmations.Scope, workers.Ref(), groupstatus.Halt{}))
	}
	confirm := func(d *draft) { d.manifests.Policy.Confirm = []string{"now-0123456789ab"} }
	scaleByHand := func(d *draft) {
		d.Drift = &drift.Report{Findings: []drift.Finding{{Ref: workers.Ref(), Path: "max", Mode: desired.ReportDrift}}}
	}
	setMaxSize := func(size int) func(*draft) {
		have, want := workers, workers
		have.Max = 6
		want.Max = size
		change := diff.Change{Ref: workers.Ref(), Effect: diff.InPlace, Fields: []diff.FieldChange{{Path: "max"}}, Have: have, Want: want}
		return func(d *draft) { d.Plan.Changes = []diff.Change{change} }
	}

	for name, c := range map[string]struct {
		base, merged func(*draft)
		want         string
	}{
		"the base branch only waits for its time": {},
		"a hold stays":              {base: hold, merged: hold},
		"a hold ends":               {base: hold, want: "ends a hold"},
		"a halt stays":              {base: halt, merged: halt},
		"a halt ends":               {base: halt, want: "ends a halt"},
		"an old confirmation stays": {base: confirm, merged: confirm},
		"a confirmation is added":   {merged: confirm, want: "adds a confirmation"},
		"a group that was scaled by hand grows further": {base: scaleByHand, merged: setMaxSize(8)},
		"a group that was scaled by hand shrinks":       {base: scaleByHand, merged: setMaxSize(3), want: "overwrites drift that waits for a confirmation"},
		"a deletion is dropped": {
			base: func(d *draft) {
				d.Plan.Changes = []diff.Change{{Ref: workers.Ref(), Effect: diff.Delete, Have: workers}}
			},
			want: "drops a deletion, for which the rules may have refused the plan",
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := func(setUp func(*draft)) *draft {
				d := newDraft(desired.Cluster{}, actual.State{}, desired.Settings{}, Options{})
				if setUp != nil {
					setUp(d)
				}
				return d
			}

			if got := describeRelease(diff.Plan{}, plan(c.merged), plan(c.base)); got != c.want {
				t.Errorf("describeRelease() = %q, want %q", got, c.want)
			}
		})
	}
}
