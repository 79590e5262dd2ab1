package health

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

func TestUnjoinedWorkerIsNotBrokenIfALoadBalancerReportsHealthy(t *testing.T) {
	web, api := topology.Ref{Kind: topology.KindTargetGroup, Name: "web"}, topology.Ref{Kind: topology.KindTargetGroup, Name: "api"}
	for name, c := range map[string]struct {
		web, api   actual.TargetState
		impaired   bool
		wantBroken bool
	}{
		"unhealthy at both":          {actual.TargetUnhealthy, actual.TargetUnhealthy, false, true},
		"healthy at one":             {actual.TargetUnhealthy, actual.TargetHealthy, false, false},
		"healthy, whatever EC2 says": {actual.TargetHealthy, actual.TargetHealthy, true, false},
		"unknown to all":             {"", "", false, false},
	} {
		details := actual.GroupDetails{
			Targets:      actual.Targets{web: {"i-1": c.web}, api: {"i-1": c.api}},
			StatusChecks: map[string]actual.StatusCheck{"i-1": {Impaired: c.impaired}},
		}
		all := checkWorkerInAWS(details, topology.AutoScalingGroup{TargetGroups: []topology.Ref{web, api}}, "i-1")
		if IsConfirmedBroken(append(all, Check{Name: "node", Result: CheckFailed})) != c.wantBroken {
			t.Errorf("%s: unexpected checks: %+v", name, all)
		}
	}
}
