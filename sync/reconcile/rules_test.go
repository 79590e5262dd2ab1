package reconcile

import (
	"errors"
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/rules"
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

func TestWorkerGroupsGrowOnlyIfThePlanMerelyWaitsForItsTime(t *testing.T) {
	frozen := &rules.Verdict{Answer: rules.Wait, Overridable: true}
	for name, c := range map[string]struct {
		result Result
		want   bool
	}{
		"a freeze":                      {result: Result{Verdict: frozen}, want: true},
		"a freeze, and no audit record": {result: Result{Verdict: frozen, Err: errors.New("denied")}},
		"the rules were not asked":      {},
		"another wait":                  {result: Result{Verdict: &rules.Verdict{Answer: rules.Wait}}},
		"a refusal":                     {result: Result{Verdict: &rules.Verdict{Answer: rules.Refuse, Overridable: true}}},
	} {
		run := reconcileRun{Request: Request{Source: Operator{}}}
		if got := run.newInput(c.result).MayAddCapacity; got != c.want {
			t.Errorf("%s: MayAddCapacity = %t, want %t", name, got, c.want)
		}
	}
}
