package rollout

import (
	"errors"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/internal/topology"
)

func TestANewWorkerMustBeHealthyInTheLoadBalancersThatItsGroupServes(t *testing.T) {
	type targets = map[string]actual.TargetState
	const (
		healthy, unhealthy = actual.TargetHealthy, actual.TargetUnhealthy
		port               = 30080
		notHealthy         = "instance i-new is not a healthy target of shop"
	)
	shop := topology.Given("arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/shop/1")

	for _, tc := range []struct {
		name    string
		targets targets
		owed    int
		change  func(*rollout)

		wantCause     string
		wantValidated bool
	}{
		{
			name:          "it is validated once it is healthy",
			targets:       targets{"i-a1": healthy, "i-a2": healthy, "i-new": healthy},
			owed:          2,
			wantValidated: true,
		},
		{
			name:      "it fails if it stays unhealthy",
			targets:   targets{"i-a1": healthy, "i-a2": healthy, "i-new": unhealthy},
			owed:      2,
			wantCause: notHealthy,
		},
		{
			name:      "it fails if it is never registered",
			targets:   targets{"i-a1": healthy, "i-a2": healthy},
			owed:      2,
			wantCause: notHealthy,
		},
		{
			name:      "an old target that is unhealthy too is no excuse",
			targets:   targets{"i-a1": healthy, "i-a2": unhealthy, "i-new": unhealthy},
			owed:      1,
			wantCause: notHealthy,
		},
		{
			name:      "nor is it that the last healthy one has left",
			targets:   targets{"i-new": unhealthy},
			owed:      1,
			wantCause: notHealthy,
		},
		{
			name:          "a load balancer that never had a healthy target says nothing",
			targets:       targets{"i-a1": unhealthy, "i-a2": unhealthy, "i-new": unhealthy},
			wantValidated: true,
		},
		{
			name:          "nor does one that only another group serves",
			targets:       targets{"i-a1": unhealthy, "i-b1": healthy, "i-b2": healthy, "i-new": unhealthy},
			owed:          2,
			wantValidated: true,
		},
		{
			name:    "nor one whose targets follow pods",
			targets: targets{"i-a1": healthy, "i-new": unhealthy},
			owed:    1,
			change: func(r *rollout) {
				r.deploy("web-1", "i-a1", false)
				r.webPod().HostPorts = []int{port}
			},
			wantValidated: true,
		},
		{
			name:    "nor one in ignore-health",
			targets: targets{"i-a1": healthy, "i-a2": healthy, "i-new": unhealthy},
			owed:    2,
			change: func(r *rollout) {
				r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {IgnoreHealth: []string{"load-balancer/shop"}}}
			},
			wantValidated: true,
		},
		{
			name: "it neither passes nor fails while an attached load balancer cannot be read",
			owed: 2,
			change: func(r *rollout) {
				r.in.Balancers[0].Groups = []topology.Ref{groupA}
				r.in.Balancers[0].Err = errors.New("rate exceeded")
			},
		},
		{
			name:    "nor while it is unknown whether the targets follow pods",
			targets: targets{"i-a1": healthy, "i-a2": healthy, "i-new": unhealthy},
			owed:    2,
			change:  func(r *rollout) { r.in.Kubernetes.LocalServicesErr = errors.New("forbidden") },
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRollout(t)
			r.in.Balancers = []actual.Balancer{{Ref: shop, Targets: tc.targets, Ports: []int{port}}}
			r.in.Limits.Owed = availability.Owed{shop: {Targets: tc.owed}}
			if tc.change != nil {
				tc.change(r)
			}

			r.reconcile(1)
			r.startRollout()
			r.reconcile(20)

			r.wantCause(tc.wantCause)
			if got := r.Record.IsValidated("i-new"); got != tc.wantValidated {
				t.Errorf("IsValidated(i-new) = %t, want %t", got, tc.wantValidated)
			}
		})
	}
}
