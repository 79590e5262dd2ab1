package actual

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// budgetOfOne blocks the drain of the node "stuck".
type budgetOfOne struct{}

func (budgetOfOne) DryRunDrain(_ context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error) {
	switch groups[0].Nodes[0].Name {
	case "stuck":
		return [][]kube.DrainBlocker{{{Budget: "shop/web", Pods: []string{"shop/web-1"}}}}, nil
	case "forbidden":
		return nil, errors.New("forbidden")
	}
	return nil, nil
}

func (budgetOfOne) Owners(context.Context, []string) ([]string, error) {
	return []string{"Deployment/web"}, nil
}

func TestADrainSaysWhatItWaitsFor(t *testing.T) {
	began := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		node kube.Node
		want condition.MessageID
	}{
		{kube.Node{Name: "in service"}, ""},
		{kube.Node{Name: "stuck", Draining: began}, condition.DrainBlocked},
		{kube.Node{Name: "empty", Draining: began}, condition.DrainEnding},
		{kube.Node{Name: "forbidden", Draining: began}, condition.DrainNotObserved},
		{kube.Node{Name: "postponed", DrainPostponed: true}, condition.DrainPostponed},
	} {
		seen := Observation{State: State{Instances: []topology.Instance{{ID: "i-1"}}}}
		seen.Kubernetes.Nodes.ByInstance = map[string]kube.Node{"i-1": c.node}
		var got condition.Condition
		for _, d := range ReadDrains(t.Context(), budgetOfOne{}, seen, map[topology.Ref]topology.RollingUpdate{{}: {ForceAfter: time.Hour}}) {
			got = d.Describe()
		}
		if got.MessageID != c.want {
			t.Errorf("node %s: got %q, want %q", c.node.Name, got.MessageID, c.want)
		}
		if c.want == condition.DrainBlocked && (got.Who != "Deployment/web" || !got.Until.Equal(began.Add(time.Hour))) {
			t.Errorf("a blocked drain waits for %s until %s, want the pod's owner and the time of the forced drain", got.Who, got.Until)
		}
	}
}
