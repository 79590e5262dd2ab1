package rollout

import (
	"testing"
	"time"

	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/internal/topology"
)

func TestACommitForAnotherGroupGivesNoDrainsBackToATrial(t *testing.T) {
	r := newRollout(t)
	r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {SlowStart: true}}
	r.in.SurgeRoom = map[topology.Ref]int{groupA: 8}
	r.deploy("web-1", "i-a1", false)
	r.reconcile(1)
	r.startRollout()
	r.reconcile(3)

	r.replace("i-a1")
	r.webPod().Created = r.in.At
	record := r.Record
	record.Trials[groupA] = TrialRecord{Emptied: map[string]time.Time{"i-a1": r.in.At}}

	for _, digest := range []string{"first", "second"} {
		r.plan.digest = digest
		r.in.At = r.in.At.Add(time.Minute)
		v := newView(r.in.WithMachines(record.IsValidated), r.plan, r.checks)
		v.workers.Groups[groupA] = availability.Group{Role: topology.Worker, Size: 8}

		_, state := advance(v, record)
		if got := state.Evictions.findTrial(groupA); got.workload == "" || got.left != 1 {
			t.Errorf("with the %s commit, the trial is %+v, want one with one node left", digest, got)
		}
	}
}
