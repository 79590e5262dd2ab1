package rollouts

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

const cluster = "ha.example.com"

var group = topology.AutoScalingGroup{Name: "nodes"}

// rollingResult returns a reconcile result in which the given instances still need replacing. healthy is the number of healthy
// etcd members, out of three.
func rollingResult(healthy int, instances ...string) reconcile.Result {
	r := reconcile.Result{Mode: input.ModeApply}
	r.Planned.State.Topology, _ = topology.New(group)
	r.Report.ControlPlane = &health.ControlPlane{Etcd: []etcdstatus.Report{etcdWith("main", 3, healthy)}}
	if len(instances) == 0 {
		return r
	}
	stage := render.Stage{Group: group.Ref()}
	for _, id := range instances {
		r.Planned.State.Instances = append(r.Planned.State.Instances, topology.Instance{ID: id, State: "running"})
		stage.Instances = append(stage.Instances, render.OutgoingInstance{ID: id})
	}
	r.Planned.Rollout.Stages = []render.Stage{stage}
	r.Planned.Plan.Changes = []diff.Change{{Ref: group.Ref(), Effect: diff.Roll}}
	r.Report.Outcomes = []apply.Outcome{{Ref: group.Ref(), State: apply.Waiting, Reason: condition.Of(condition.NodeNotGivenBack)}}
	return r
}

func modified(r reconcile.Result, change func(*reconcile.Result)) reconcile.Result {
	change(&r)
	return r
}

func repairingResult(code condition.MessageID) reconcile.Result {
	return modified(rollingResult(3, "b"), func(r *reconcile.Result) {
		var rollback apply.Repair
		rollback.Group, rollback.Reason = group.Ref(), condition.Of(code)
		r.Report.Halts = []apply.Halt{{Reason: rollback.Reason, IsFinal: true}}
		r.Report.Repairs = []apply.Repair{rollback}
	})
}

func TestARolloutHasOneRecord(t *testing.T) {
	type step struct {
		digest string
		result reconcile.Result
	}
	var (
		begin, half, done = step{"1", rollingResult(3, "a", "b")}, step{"1", rollingResult(2, "b")}, step{"1", rollingResult(3)}
		rollsBack, halted = step{"1", repairingResult(condition.GroupStepsBack)}, step{"1", repairingResult(condition.RollHalted)}
		noManifests       = step{"", reconcile.Result{Err: errors.New("no manifests")}}
		window            = step{"1", modified(begin.result, func(r *reconcile.Result) {
			r.Mode, r.Verdict = input.ModeFinishInFlight, &rules.Verdict{Answer: rules.Wait}
		})}
		drifted  = modified(begin.result, func(r *reconcile.Result) { r.Planned.Drift = &drift.Report{PreviouslyApplied: true} })
		withHeld = modified(done.result, func(r *reconcile.Result) {
			r.Planned.Plan.Held = map[topology.Ref][]diff.OldInstance{group.Ref(): {{}}}
		})
		rolledBack = modified(rollingResult(3, "b", "c"), func(r *reconcile.Result) { r.Report = halted.result.Report })
		timeout    = modified(rollingResult(0, "a", "b"), func(r *reconcile.Result) { r.Report.ControlPlane.Etcd[0].Members[0].Health = topology.MemberUnknown })
	)
	for name, c := range map[string]struct {
		steps []step
		want  []string // newest first
	}{
		"nothing to do":        {[]step{done, done}, []string{"succeeded: "}},
		"waiting for a window": {[]step{window}, []string{"waiting, open: 0 of 2 instances replaced"}},
		"half way":             {[]step{window, begin, half}, []string{"in progress, open: 1 of 2 instances replaced, lowest etcd quorum 2 of 3"}},
		"finished":             {[]step{begin, half, done, done}, []string{"succeeded: 2 of 2 instances replaced, lowest etcd quorum 2 of 3"}},
		"more nodes become outdated": {
			steps: []step{begin, {"1", rollingResult(3, "c", "d")}},
			want:  []string{"in progress, open: 2 of 4 instances replaced, lowest etcd quorum 3 of 3"},
		},
		"a node is held":        {[]step{begin, {"1", withHeld}}, []string{"succeeded: 2 of 2 instances replaced, 1 instance held, lowest etcd quorum 3 of 3"}},
		"a probe times out":     {[]step{begin, {"1", timeout}, half, done}, []string{"succeeded: 2 of 2 instances replaced, lowest etcd quorum 2 of 3"}},
		"an error ends nothing": {[]step{begin, noManifests}, []string{"blocked, open: 0 of 2 instances replaced, lowest etcd quorum 3 of 3"}},
		"rolling back":          {[]step{begin, rollsBack}, []string{"halted, open: 1 of 2 instances replaced, lowest etcd quorum 3 of 3, rolled back nodes"}},
		"halted":                {[]step{begin, rollsBack, halted, halted}, []string{"halted: 1 of 2 instances replaced, lowest etcd quorum 3 of 3, rolled back nodes"}},
		"a rollback undoes the progress": {
			steps: []step{begin, half, {"1", rolledBack}},
			want:  []string{"halted: 0 of 2 instances replaced, lowest etcd quorum 2 of 3"},
		},
		"the halt ends": {[]step{begin, halted, done}, []string{"succeeded: 2 of 2 instances replaced, lowest etcd quorum 3 of 3"}},
		"another commit": {[]step{begin, half, {"2", rollingResult(3, "b")}}, []string{
			"in progress, open: 0 of 1 instance replaced, lowest etcd quorum 3 of 3", "superseded: 1 of 2 instances replaced, lowest etcd quorum 2 of 3",
		}},
		"drift in place":      {[]step{{"1", modified(drifted, func(r *reconcile.Result) { r.Planned.Rollout.Stages = nil })}}, nil},
		"drift that replaces": {[]step{{"1", drifted}}, []string{"in progress, open, maintenance: 0 of 2 instances replaced, lowest etcd quorum 3 of 3"}},
	} {
		t.Run(name, func(t *testing.T) {
			doc := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json"))
			var tracker *Tracker
			for _, s := range c.steps { // a new Tracker for each step, as after a leader change
				tracker = Open(doc, slog.New(slog.DiscardHandler), func(string, []Record) {})
				target := targetAt(s.digest)
				if !s.result.Planned.Plan.Empty() {
					tracker.Start(target, status.Build(s.result.StatusInput()))
				}
				tracker.Update(target, status.Build(s.result.StatusInput()))
			}
			var got []string
			for _, r := range tracker.Records(cluster) {
				state := string(r.State)
				if r.IsOpen() {
					state += ", open"
				}
				if r.Maintenance {
					state += ", maintenance"
				}
				got = append(got, fmt.Sprintf("%s: %s", state, r.Statistics()))
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
		})
	}
}

func TestElapsedWaitTimeDoesNotChangeTheRecord(t *testing.T) {
	changes := 0
	tracker := Open(statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json")), slog.New(slog.DiscardHandler), func(string, []Record) { changes++ })
	target := targetAt("1")
	for seconds := range 5 {
		result := rollingResult(3, "a")
		result.Report.Outcomes[0].Reason.After = fmt.Sprintf(", for %d s", seconds)
		tracker.Start(target, status.Build(result.StatusInput()))
		tracker.Update(target, status.Build(result.StatusInput()))
	}
	if changes != 2 {
		t.Errorf("%d changes, want one for the start and one for the wait", changes)
	}
	tracker.EndRemoved("2", func(string) bool { return true })
	if r, _ := tracker.Latest(cluster); r.IsOpen() || r.State != Superseded {
		t.Errorf("after the manifests were removed: record = %+v, want it closed and superseded", r)
	}
}

// etcdWith returns the report of an etcd cluster. The members that are not healthy are unhealthy.
func etcdWith(name string, voters, healthy int) (r etcdstatus.Report) {
	r.Name = name
	r.Members = slices.Concat(
		slices.Repeat([]topology.EtcdMember{{Health: topology.MemberHealthy}}, healthy),
		slices.Repeat([]topology.EtcdMember{{Health: topology.MemberUnhealthy}}, voters-healthy),
	)
	return r
}

func TestAHaltBelongsToTheCommitThatChangedTheTemplate(t *testing.T) {
	resize, converged := rollingResult(3, "a"), rollingResult(3)
	wanting := func(instanceType string) reconcile.Result {
		return modified(resize, func(r *reconcile.Result) {
			template := topology.LaunchTemplate{Name: group.Name}
			change := diff.Change{
				Ref:    template.Ref(),
				Effect: diff.InPlace,
				Have:   template,
				Want:   template,
				Fields: []diff.FieldChange{{Path: "instanceType", Have: "t3.large", Want: instanceType, Effect: diff.InPlace}},
			}
			r.Planned.Plan.Changes = append(slices.Clip(r.Planned.Plan.Changes), change)
			r.Planned.Steps = []order.Step{{Change: change}}
		})
	}
	m5, c5 := wanting("m5.large"), wanting("c5.large")

	for _, c := range []struct {
		want    string
		commits []reconcile.Result
	}{
		{"0", []reconcile.Result{m5, resize, resize}},
		{"0", []reconcile.Result{m5, m5, resize}}, // the template was still waiting for its turn
		{"1", []reconcile.Result{m5, c5, resize}},
		{"2", []reconcile.Result{m5, resize, c5}},
		{"2", []reconcile.Result{m5, converged, m5}}, // the first commit was reverted before it changed anything
	} {
		want, commits := c.want, c.commits
		tracker := Open(statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json")), slog.New(slog.DiscardHandler), func(string, []Record) {})
		var target Target
		for i, result := range commits {
			target = targetAt(fmt.Sprint(i))
			if result.Planned.Plan.Empty() {
				tracker.Update(target, status.Build(result.StatusInput()))
			} else {
				tracker.Start(target, status.Build(result.StatusInput()))
			}
		}
		tracker.Update(target, status.Build(repairingResult(condition.GroupStepsBack).StatusInput()))
		if record, _ := tracker.Latest(cluster); record.Attributed().Commit != want {
			t.Errorf("the halt is attributed to commit %s, want %s", record.Attributed().Commit, want)
		}
	}
}
