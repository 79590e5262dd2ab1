package diff

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestARefusedLoadBalancerNamesTheFieldToEdit(t *testing.T) {
	network := func(name, subnet string, internal bool) topology.LoadBalancer {
		return topology.LoadBalancer{Name: name, Internal: internal, Subnets: []topology.SubnetMapping{{Subnet: topology.Given(subnet)}}}
	}
	classic := func(subnet string, internal bool) topology.ClassicELB {
		return topology.ClassicELB{Name: "api.example.com", Internal: internal, Subnets: []topology.Ref{topology.Given(subnet)}}
	}

	for name, tc := range map[string]struct {
		have, want topology.Resource
		wantRemedy string
	}{
		"kops prefers another subnet for the API": {
			have:       network("api.example.com", "b", true),
			want:       network("api.example.com", "apps-b", true),
			wantRemedy: " in api.loadBalancer.subnets",
		},
		"it does so for a Classic load balancer": {
			have:       classic("b", true),
			want:       classic("apps-b", true),
			wantRemedy: " in api.loadBalancer.subnets",
		},
		"the bastion has no list of subnets": {
			have:       network("bastion.example.com", "b", true),
			want:       network("bastion.example.com", "apps-b", true),
			wantRemedy: "keep that subnet",
		},
		"the API gets another type, and so other subnets": {
			have:       network("api.example.com", "utility-b", false),
			want:       network("api.example.com", "b", true),
			wantRemedy: "restore api.loadBalancer.type",
		},
		"a Classic load balancer gets another type": {
			have:       classic("utility-b", false),
			want:       classic("b", true),
			wantRemedy: "restore api.loadBalancer.type",
		},
		"the bastion gets another type": {
			have:       network("bastion.example.com", "utility-b", false),
			want:       network("bastion.example.com", "b", true),
			wantRemedy: "restore topology.bastion.loadBalancer.type",
		},
	} {
		t.Run(name, func(t *testing.T) {
			effect, reason := effectAndReason(tc.want, tc.have)

			if effect != Forbid.String() {
				t.Errorf("effect = %s, want %s", effect, Forbid)
			}
			if !strings.Contains(reason, tc.wantRemedy) {
				t.Errorf("reason = %q, want it to contain %q", reason, tc.wantRemedy)
			}
		})
	}
}
