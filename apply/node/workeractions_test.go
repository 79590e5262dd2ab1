package node

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/topology"
)

func TestWhichLoadBalancersAWorkerLeaves(t *testing.T) {
	registered := map[string]actual.TargetState{"i-1": actual.TargetHealthy}
	own, other := []topology.Ref{workerGroup}, []topology.Ref{{Kind: topology.KindAutoScalingGroup, Name: "other"}}

	var in input.Cluster
	in.Balancers = []actual.Balancer{
		{ID: "attached", Groups: own, Targets: registered},
		{ID: "attached, left", Groups: own},
		{ID: "attached, unreadable", Groups: own, Err: errors.New("throttled")},
		{ID: "of another group, unreadable", Groups: other, Err: errors.New("throttled")},
		{ID: "of a Service", Targets: registered},
	}

	for _, tc := range []struct {
		name               string
		usesBalancerHealth bool
		want               []string
	}{
		{name: "all that have it, or may", want: []string{"attached", "attached, unreadable", "of a Service"}},
		{name: "none of its group's, if Auto Scaling would then terminate it", usesBalancerHealth: true, want: []string{"of a Service"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			in.Facts.UsesBalancerHealth = map[topology.Ref]bool{workerGroup: tc.usesBalancerHealth}
			remover := NewRemover(Config{Resources: &resource.Client{}, Now: time.Now}, in)

			var got []string
			for _, target := range remover.NewWorker(servingWorker().Instance).Targets {
				got = append(got, target.Balancer.ID)
			}

			if !slices.Equal(got, tc.want) {
				t.Errorf("the worker is a target of %q, want %q", got, tc.want)
			}
		})
	}
}
