package diff_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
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
			wantRemedy: "undo your edit of api.loadBalancer.type",
		},
		"a Classic load balancer gets another type": {
			have:       classic("utility-b", false),
			want:       classic("b", true),
			wantRemedy: "undo your edit of api.loadBalancer.type",
		},
		"the bastion gets another type": {
			have:       network("bastion.example.com", "utility-b", false),
			want:       network("bastion.example.com", "b", true),
			wantRemedy: "add them again with the new type",
		},
	} {
		t.Run(name, func(t *testing.T) {
			effect, reason := effectAndReason(tc.want, tc.have)

			if effect != diff.Forbid.String() {
				t.Errorf("effect = %s, want %s", effect, diff.Forbid)
			}
			if !strings.Contains(reason, tc.wantRemedy) {
				t.Errorf("reason = %q, want it to contain %q", reason, tc.wantRemedy)
			}
		})
	}
}

func classicELB() topology.ClassicELB {
	return topology.ClassicELB{
		Name: "api." + difftest.Cluster, AWSName: "api-1", Listeners: []topology.ClassicListener{{Port: 443, Protocol: "SSL", InstancePort: 443, InstanceProtocol: "SSL", Certificate: "arn:1"}},
		Tags: topology.BaseTags(difftest.Cluster, "api."+difftest.Cluster), Ownership: topology.Owned,
	}
}

func networkLoadBalancer() topology.LoadBalancer {
	return topology.LoadBalancer{Name: "api." + difftest.Cluster, Tags: topology.BaseTags(difftest.Cluster, "api."+difftest.Cluster), Ownership: topology.Owned}
}

// apiRecord returns the API's DNS record as an alias of the given resource.
func apiRecord(to topology.Ref) topology.DNSRecord {
	return topology.DNSRecord{Name: "api." + difftest.Cluster, Type: "A", Alias: to, Ownership: topology.Owned}
}

func TestEffectOfClassicELBChanges(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*topology.ClassicELB)
		want diff.Effect
	}{
		"another certificate":   {func(l *topology.ClassicELB) { l.Listeners[0].Certificate = "arn:2" }, diff.InPlace},
		"one more port":         {func(l *topology.ClassicELB) { l.Listeners = append(l.Listeners, topology.ClassicListener{Port: 8443}) }, diff.InPlace},
		"no port at all":        {func(l *topology.ClassicELB) { l.Listeners = nil }, diff.InPlace},
		"another protocol":      {func(l *topology.ClassicELB) { l.Listeners[0].Protocol = "TCP" }, diff.Forbid},
		"one more subnet":       {func(l *topology.ClassicELB) { l.Subnets = append(l.Subnets, topology.Given("subnet-2")) }, diff.InPlace},
		"another scheme":        {func(l *topology.ClassicELB) { l.Internal = true }, diff.Forbid},
		"another name from AWS": {func(l *topology.ClassicELB) { l.AWSName = "api-2" }, diff.None},
	} {
		want := classicELB()
		c.edit(&want)
		if got := (diff.Input{}).CompareResource(want, classicELB()); got.Effect != c.want {
			t.Errorf("%s: effect = %s, want %s", name, got.Effect, c.want)
		}
	}
	subnetRemoval := (diff.Input{}).CompareResource(classicELB(), difftest.With(classicELB(), func(l *topology.ClassicELB) { l.Subnets = []topology.Ref{topology.Given("subnet-1")} }))
	if subnetRemoval.Effect != diff.Forbid {
		t.Errorf("the effect of removing a subnet is %s, want forbid", subnetRemoval.Effect)
	}
}

// A group stays attached to the cluster's Classic load balancer until that is deleted. The deletion also removes the attachment.
func TestGroupIsNotDetachedFromClustersClassicELB(t *testing.T) {
	lt := difftest.Template("t3.medium")
	have := difftest.Group(topology.ControlPlane, lt)
	have.ClassicLoadBalancers = []topology.Ref{topology.Given("web"), classicELB().Ref()}
	for name, c := range map[string]struct {
		want []topology.Ref
		diff bool
	}{
		"only ours goes":  {[]topology.Ref{topology.Given("web")}, false},
		"another as well": {nil, true},
		"nothing goes":    {have.ClassicLoadBalancers, false},
		"one more":        {append([]topology.Ref{topology.Given("db")}, have.ClassicLoadBalancers...), true},
	} {
		want := difftest.With(have, func(g *topology.AutoScalingGroup) { g.ClassicLoadBalancers = c.want })
		if got := (diff.Input{}).CompareResource(want, have); got.Has("classicLoadBalancers") != c.diff {
			t.Errorf("%s: fields = %+v, want a classicLoadBalancers change only for foreign load balancers", name, got.Fields)
		}
	}
}

func TestLoadBalancerMigrationNeedsDNSAndIsOneWay(t *testing.T) {
	classic, network := classicELB(), networkLoadBalancer()
	for name, c := range map[string]struct {
		want, have []topology.Resource
		refused    string
	}{
		"by a newer one":            {[]topology.Resource{network, apiRecord(network.Ref())}, []topology.Resource{classic, apiRecord(classic.Ref())}, ""},
		"without a name":            {[]topology.Resource{network}, []topology.Resource{classic}, "without a hosted zone"},
		"by an older one":           {[]topology.Resource{classic, apiRecord(classic.Ref())}, []topology.Resource{network, apiRecord(network.Ref())}, "keep api.loadBalancer.class: Network"},
		"by nothing":                {[]topology.Resource{apiRecord(topology.Ref{})}, []topology.Resource{network, apiRecord(network.Ref())}, "would not resolve"},
		"not at all, with bastions": {[]topology.Resource{difftest.With(network, func(l *topology.LoadBalancer) { l.Name = "bastion." + difftest.Cluster })}, []topology.Resource{difftest.With(classic, func(l *topology.ClassicELB) { l.Name = "bastion." + difftest.Cluster })}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			forbidden := planner.Between(diff.Policy{}, difftest.NewTopology(t, c.want...), difftest.NewTopology(t, c.have...), nil).Forbidden()
			switch {
			case c.refused == "" && len(forbidden) > 0:
				t.Errorf("the plan is forbidden, want it allowed: %s", forbidden[0].Reason)
			case c.refused != "" && (len(forbidden) == 0 || !strings.Contains(forbidden[0].Reason.String(), c.refused)):
				t.Errorf("forbidden changes = %+v, want one with the reason in the test case", forbidden)
			}
		})
	}
	if plan := diff.Teardown(difftest.NewTopology(t, classic), nil); len(plan.Forbidden()) > 0 || len(plan.Changes) != 1 {
		t.Errorf("teardown changes = %+v, want one allowed change for the Classic load balancer", plan.Changes)
	}
}
