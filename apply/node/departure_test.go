package node

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/topology"
)

// serviceBalancer is the target group of a Service, with one instance.
type serviceBalancer struct {
	actual.Reader
	state actual.TargetState
	err   error
}

func (b serviceBalancer) ServiceTargets(context.Context, actual.State) (actual.Targets, error) {
	ref := topology.Ref{Kind: topology.KindTargetGroup, Name: "targetgroup/shop/1"}
	return actual.Targets{ref: {"i-1": b.state}}, b.err
}

func TestADrainedWorkerEndsAfterItHasLeftTheBalancersOfServices(t *testing.T) {
	denied := &smithy.GenericAPIError{Code: "AccessDenied"}

	for _, tc := range []struct {
		name       string
		balancer   serviceBalancer
		drainedFor time.Duration
		isDead     bool
		wantWait   string
	}{
		{name: "it waits as long as kops does", drainedFor: 4 * time.Second, wantWait: "waits 5 s after a drain"},
		{name: "it ends once it is in no balancer", drainedFor: 5 * time.Second},
		{name: "a node that is not ready does not wait", isDead: true, balancer: serviceBalancer{state: actual.TargetDraining}},
		{
			name:       "it waits for the controller",
			balancer:   serviceBalancer{state: actual.TargetHealthy},
			drainedFor: time.Minute,
			wantWait:   "still a target of shop",
		},
		{
			name:       "a controller that does nothing is not waited for long",
			balancer:   serviceBalancer{state: actual.TargetHealthy},
			drainedFor: 2 * time.Minute,
		},
		{
			name:       "it waits for the connections",
			balancer:   serviceBalancer{state: actual.TargetDraining},
			drainedFor: 5 * time.Minute,
			wantWait:   "connections from shop are draining",
		},
		{
			name:       "connections get no more than ready-within",
			balancer:   serviceBalancer{state: actual.TargetDraining},
			drainedFor: topology.DefaultReadyWithin,
		},
		{name: "it says that it may not read them", balancer: serviceBalancer{err: denied}, wantWait: "may not read"},
		{name: "without the permission it ends as with kops", balancer: serviceBalancer{err: denied}, drainedFor: 5 * time.Second},
		{
			name:       "it tries a failed read again",
			balancer:   serviceBalancer{err: errors.New("throttled")},
			drainedFor: time.Minute,
			wantWait:   "cannot read the load balancers of Services: throttled",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := time.Unix(100000, 0)
			work := removal{
				Remover: &Remover{cfg: Config{Reader: tc.balancer, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }}},
				group:   topology.AutoScalingGroup{Name: "nodes"},
			}

			wait := work.awaitDeparture(t.Context(), worker{
				Instance: pace.Instance{ID: "i-1"},
				node:     kube.Node{Ready: !tc.isDead},
				progress: kubeclient.Progress{DrainedAt: now.Add(-tc.drainedFor)},
			})

			if wait.IsSet() != (tc.wantWait != "") || !strings.Contains(wait.String(), tc.wantWait) {
				t.Errorf("awaitDeparture() = %q, want %q", wait, tc.wantWait)
			}
		})
	}
}
