package diff_test

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestNoRuleIsWrittenIntoTheSecurityGroupOfAnotherCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		tags        topology.Tags
		wantRefused bool
	}{
		"the group belongs to no cluster":      {},
		"kops has created it for this cluster": {tags: topology.BaseTags("dev.example.com", "nodes")},
		"kops has created it for another":      {tags: topology.BaseTags("prod.example.com", "nodes"), wantRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			named := topology.SecurityGroup{Name: "sg-1", Ownership: topology.Shared}
			found := named
			found.Tags = tc.tags
			have := topologyOf(t, found)

			plan := diff.Policy{}.Between(topologyOf(t, named, ingressRule(named, "tcp", 22, 22, "203.0.113.0/24")), have, nil)
			plan.Cluster = "dev.example.com"
			plan.RefuseForeignRules(have)

			if isRefused := len(plan.Forbidden()) > 0; isRefused != tc.wantRefused || plan.Empty() {
				t.Errorf("changes = %+v, want the rule to be refused: %t", plan.Changes, tc.wantRefused)
			}
		})
	}
}
