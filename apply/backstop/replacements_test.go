package backstop

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestOneChangeReplacesANodeOnce(t *testing.T) {
	mark := func(id, reason string) event { return func(c *cluster) { c.reasons[id] = reason } }
	sameTemplate := commit("old")
	actWithoutPin := conclude(Result{Rolled: []topology.Ref{nodes}})

	for name, tc := range map[string]struct {
		events   []event
		wantStop bool
	}{
		"the replacement is up to date":          {[]event{roll, terminate("a"), launch("c", "new")}, false},
		"the replacement is outdated too":        {[]event{roll, terminate("a"), launch("c", "old")}, true},
		"an unrelated commit":                    {[]event{roll, unrelatedCommit, launch("c", "old")}, true},
		"Auto Scaling replaces the replacement":  {[]event{roll, launch("c", "old"), terminate("c"), roll, launch("d", "old")}, true},
		"a launch raced with the new template":   {[]event{roll, launch("c", "old"), launch("d", "new")}, false},
		"the group grew before its turn":         {[]event{actWithoutPin, launch("c", "old"), roll}, false},
		"another commit replaces it":             {[]event{roll, launch("c", "new"), commit("newer")}, false},
		"a rollback has launched it":             {[]event{roll, haltRollout, rollBack, launch("c", "old")}, false},
		"a retry is confirmed":                   {[]event{roll, launch("c", "old"), confirmRetry}, false},
		"the confirmation acts once":             {[]event{roll, launch("c", "old"), confirmRetry, after(1), roll, launch("d", "old")}, true},
		"each new node asks to be replaced":      {[]event{sameTemplate, mark("a", "marked"), roll, launch("c", "old"), mark("c", "marked")}, true},
		"it has another reason":                  {[]event{sameTemplate, mark("a", "marked"), roll, launch("c", "old"), mark("c", "restored")}, false},
		"it is marked after the rollout is over": {[]event{sameTemplate, mark("a", "marked"), roll, launch("c", "old"), conclude(Result{AtRest: true}), mark("c", "marked")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, tc.events...)

			if got := c.in.Limits.Stopped[nodes]; (got.Is(condition.ReplacementLimitReached)) != tc.wantStop {
				t.Errorf("got %q, want a stop: %t", got, tc.wantStop)
			}
		})
	}
}

func TestARollbackReplacesANodeOnce(t *testing.T) {
	failed := []event{roll, terminate("a"), launch("c", "new"), after(15), rollBack, after(1)}

	for name, tc := range map[string]struct {
		events   []event
		wantStop bool
	}{
		"the failed instance is left":     {nil, false},
		"its replacement is as expected":  {[]event{terminate("c"), launch("d", "old")}, false},
		"its replacement is just as that": {[]event{terminate("c"), launch("d", "new")}, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, slices.Concat(failed, tc.events)...)

			if got := c.in.Limits.Groups[nodes].NoRollback; got.IsSet() != tc.wantStop {
				t.Errorf("got %q, want a stop: %t", got, tc.wantStop)
			}
		})
	}
}

func recordCanary(c *cluster) { c.record.RecordCanary(c.in, nodes, "a") }

func TestAnUnprovenTemplateCostsOneNode(t *testing.T) {
	crashPlugin := func(c *cluster) {
		c.pods = []kube.Pod{{Node: "unvalidated", PerNode: true, Critical: true, Problem: "is not ready"}}
	}

	for name, tc := range map[string]struct {
		events   []event
		wantLost bool
	}{
		"its drain is not finished":     {[]event{recordCanary}, false},
		"it is gone":                    {[]event{recordCanary, terminate("a")}, true},
		"its successor was removed":     {[]event{recordCanary, terminate("a"), launch("c", "new"), terminate("c"), unrelatedCommit}, true},
		"its successor has worked":      {[]event{recordCanary, terminate("a"), launch("c", "new"), join("c"), terminate("c")}, false},
		"it was Ready only briefly":     {[]event{recordCanary, terminate("a"), launch("unvalidated", "new"), join("unvalidated")}, false},
		"its network plugin crashes":    {[]event{recordCanary, terminate("a"), launch("unvalidated", "new"), crashPlugin, join("unvalidated")}, true},
		"a fix has its own canary":      {[]event{recordCanary, terminate("a"), commit("newer")}, false},
		"an autoscaler removed the old": {[]event{terminate("a")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, append([]event{roll}, tc.events...)...)

			if got := c.in.Limits.Groups[nodes].CanaryLost; got != tc.wantLost {
				t.Errorf("CanaryLost = %t, want %t", got, tc.wantLost)
			}
		})
	}
}
