package reconcile

import (
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/status"
)

func TestOnlyAHealthyClusterLetsAChangeBePromoted(t *testing.T) {
	for name, c := range map[string]struct {
		state             health.State
		finding           condition.MessageID
		expected          bool
		blocks, transient bool
	}{
		"healthy":                         {state: health.Healthy},
		"a pod failed before this commit": {state: health.Degraded, finding: condition.SystemPodFailing, blocks: true},
		"a shared gateway is gone":        {state: health.Degraded, finding: condition.ForeignRouteBlackhole},
		"no worker is ready":              {state: health.Down, finding: condition.NoWorkerReady, blocks: true},
		"a spot instance was interrupted": {state: health.Degraded, finding: condition.WorkerDown, blocks: true, transient: true},
		"the cluster is unreachable":      {state: health.Unknown, finding: condition.ClusterUnreachable, blocks: true, transient: true},
		"the credentials were withdrawn":  {state: health.Unknown, finding: condition.HealthNoAccess, blocks: true, transient: true},
		"there never were credentials":    {state: health.Unknown, finding: condition.HealthNoAccess, expected: true},
	} {
		t.Run(name, func(t *testing.T) {
			report := health.Report{State: c.state, Expected: c.expected}
			if c.finding != "" {
				report.Findings = []condition.Condition{condition.Of(c.finding, "why", "it failed")}
			}
			got := PromotionOutcome(Result{Status: status.Build(status.Input{Health: report})}, desired.Cluster{})
			if (got.UnhealthyReason != "") != c.blocks || got.Transient != c.transient {
				t.Errorf("got %+v, want blocks=%t and transient=%t", got, c.blocks, c.transient)
			}
		})
	}
}

func TestAClusterWhosePlanWaitsIsJudgedByItsHealthAndItsNodes(t *testing.T) {
	booting := condition.Of(condition.NodeNotJoined, "instance", "i-1")
	for name, c := range map[string]struct {
		notReady   []condition.Condition
		wantAtWork bool
	}{
		"it is at rest": {},
		"it is finishing a node": {
			notReady:   []condition.Condition{booting},
			wantAtWork: true,
		},
		"its node needs an operator": {
			notReady: []condition.Condition{booting.WithActor(condition.Operator)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			current := status.Build(status.Input{
				Health:  health.Report{State: health.Healthy},
				Blocker: status.Blocker{Active: true},
				Report:  apply.Report{NotReady: c.notReady},
			})

			got := PromotionOutcome(Result{Status: current, Report: apply.Report{NotReady: c.notReady}}, desired.Cluster{})
			if got.UnhealthyReason != "" {
				t.Errorf("it counts as unhealthy: %s", got.UnhealthyReason)
			}
			if got.AtWork != c.wantAtWork {
				t.Errorf("AtWork = %t, want %t", got.AtWork, c.wantAtWork)
			}
		})
	}
}

func TestAPauseKeepsTheIdentityOfAChange(t *testing.T) {
	accepted := desired.Cluster{Digest: "running", SpecDigest: "change"}
	paused := desired.Cluster{Digest: "paused", SpecDigest: "change"}
	planned := planning.Planned{Accepted: accepted.Settings(), Drift: &drift.Report{Unfinished: true}}
	run := reconcileRun{Request: Request{Cluster: paused}, head: paused}

	for reader, got := range map[string]string{
		"the request to the rules":  run.describePlan(planned).Digest,
		"the outcome for the rules": PromotionOutcome(Result{Planned: planned}, paused).Digest,
		"the input of the limits":   planned.Input(paused).Digest,
		"the input without a plan":  planned.Input(planned.Accepted.Cluster()).Digest,
	} {
		if got != accepted.SpecDigest {
			t.Errorf("%s has the digest %q, want %q", reader, got, accepted.SpecDigest)
		}
	}
	if !hasBegun(planned, paused) {
		t.Error("the change no longer counts as begun")
	}
}

// rulesThatAnswer is a repository whose rules always give the same answer.
type rulesThatAnswer struct {
	Operator
	answer rules.Answer
}

func (r rulesThatAnswer) EvaluateRules(promotion.Request) rules.Verdict {
	return rules.Verdict{Answer: r.answer}
}

func (rulesThatAnswer) TracksDrift() bool { return true }

func TestWhenWorkersGrowDespiteAnotherGroupsRefusal(t *testing.T) {
	workers := func(maxSize int) topology.Topology {
		resources, err := topology.New(topology.AutoScalingGroup{Name: "web", Role: topology.Worker, Max: maxSize})
		if err != nil {
			t.Fatal(err)
		}
		return resources
	}

	for name, c := range map[string]struct {
		source Source
		paused string
		want   bool
	}{
		"a service grows them": {
			source: rulesThatAnswer{answer: rules.Proceed},
			want:   true,
		},
		"a pause stays a pause": {
			source: rulesThatAnswer{answer: rules.Proceed},
			paused: "incident",
		},
		"invalid rules block everything": {
			source: rulesThatAnswer{answer: rules.Refuse},
		},
		"quorate apply changes nothing": {
			source: Operator{},
		},
	} {
		t.Run(name, func(t *testing.T) {
			planned := planning.Planned{Accepted: desired.Settings{Digest: "earlier"}}
			planned.Cluster.Policy.Paused = c.paused
			planned.Cluster.Topology = workers(9)
			planned.State.Topology = workers(2)
			planned.Plan = planner.Between(diff.Policy{}, workers(9), workers(2), nil)
			planned.Plan.Refuse(topology.AutoScalingGroup{Name: "db"}.Ref(), condition.Of(condition.StoppedCannotChange))

			run := reconcileRun{Request: Request{Source: c.source}}
			if grows := len(run.findGrowth(planned, nil)) > 0; grows != c.want {
				t.Errorf("the workers grow: %t, want %t", grows, c.want)
			}

			if _, growth := run.hold(planned); run.Source.TracksDrift() && (len(growth) > 0) != c.want {
				t.Errorf("during a hold, the workers grow: %t, want %t", !c.want, c.want)
			}

			planned.Plan = planner.Between(diff.Policy{}, workers(9), workers(2), nil)
			destroys := condition.Of(condition.DestroysTooMuch, "destroys", 3, "resources", 9, "environment", "prod", "most", 5)
			if grows := len(run.findGrowth(planned, &rules.Verdict{Reason: destroys})) > 0; grows != c.want {
				t.Errorf("behind a refusal by the rules, the workers grow: %t, want %t", grows, c.want)
			}
		})
	}
}

func TestOnlyAChangeOfEtcdMembersNeedsTheSlotOfAQuorum(t *testing.T) {
	workers := topology.AutoScalingGroup{Name: "web", Role: topology.Worker}
	controlPlane := topology.AutoScalingGroup{Name: "master-a", Role: topology.ControlPlane}
	removedLabel := diff.FieldChange{Path: "tags[" + topology.TagLabelPrefix + "team]", Have: `"shop"`, Effect: diff.InPlace}

	for name, tc := range map[string]struct {
		plan diff.Plan
		want rules.Slot
	}{
		"an empty plan needs none": {
			want: rules.NoSlot,
		},
		"a worker group is deleted": {
			plan: diff.Plan{Changes: []diff.Change{{Effect: diff.Delete, Have: workers, Old: []diff.OldInstance{{Surplus: true}}}}},
			want: rules.OrdinarySlot,
		},
		"the control plane loses a label": {
			plan: diff.Plan{Changes: []diff.Change{
				{Effect: diff.InPlace, Want: controlPlane, Have: controlPlane, Fields: []diff.FieldChange{removedLabel}},
			}},
			want: rules.OrdinarySlot,
		},
		"the control plane rolls": {
			plan: diff.Plan{Changes: []diff.Change{{Effect: diff.Roll, Want: controlPlane, Have: controlPlane}}},
			want: rules.QuorumSlot,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := (reconcileRun{}).describePlan(planning.Planned{Plan: tc.plan}).NeededSlot; got != tc.want {
				t.Errorf("slot = %q, want %q", got, tc.want)
			}
		})
	}
}
