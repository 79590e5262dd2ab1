package diff

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func classicELB() topology.ClassicELB {
	return topology.ClassicELB{
		Name: "api." + cluster, AWSName: "api-1", Listeners: []topology.ClassicListener{{Port: 443, Protocol: "SSL", InstancePort: 443, InstanceProtocol: "SSL", Certificate: "arn:1"}},
		Tags: topology.BaseTags(cluster, "api."+cluster), Ownership: topology.Owned,
	}
}

func networkLoadBalancer() topology.LoadBalancer {
	return topology.LoadBalancer{Name: "api." + cluster, Tags: topology.BaseTags(cluster, "api."+cluster), Ownership: topology.Owned}
}

// apiRecord returns the API's DNS record as an alias of the given resource.
func apiRecord(to topology.Ref) topology.DNSRecord {
	return topology.DNSRecord{Name: "api." + cluster, Type: "A", Alias: to, Ownership: topology.Owned}
}

func TestEffectOfClassicELBChanges(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*topology.ClassicELB)
		want Effect
	}{
		"another certificate":   {func(l *topology.ClassicELB) { l.Listeners[0].Certificate = "arn:2" }, InPlace},
		"one more port":         {func(l *topology.ClassicELB) { l.Listeners = append(l.Listeners, topology.ClassicListener{Port: 8443}) }, InPlace},
		"no port at all":        {func(l *topology.ClassicELB) { l.Listeners = nil }, InPlace},
		"another protocol":      {func(l *topology.ClassicELB) { l.Listeners[0].Protocol = "TCP" }, Forbid},
		"one more subnet":       {func(l *topology.ClassicELB) { l.Subnets = append(l.Subnets, topology.Given("subnet-2")) }, InPlace},
		"another scheme":        {func(l *topology.ClassicELB) { l.Internal = true }, Forbid},
		"another name from AWS": {func(l *topology.ClassicELB) { l.AWSName = "api-2" }, None},
	} {
		want := classicELB()
		c.edit(&want)
		if got, _ := defaultPolicy.diffResource(want, classicELB(), true, nil); got.Effect != c.want {
			t.Errorf("%s: effect = %s, want %s", name, got.Effect, c.want)
		}
	}
	subnetRemoval, _ := defaultPolicy.diffResource(classicELB(), with(classicELB(), func(l *topology.ClassicELB) { l.Subnets = []topology.Ref{topology.Given("subnet-1")} }), true, nil)
	if subnetRemoval.Effect != Forbid {
		t.Errorf("the effect of removing a subnet is %s, want forbid", subnetRemoval.Effect)
	}
}

// A group stays attached to the cluster's Classic load balancer until that is deleted. The deletion also removes the attachment.
func TestGroupIsNotDetachedFromClustersClassicELB(t *testing.T) {
	lt := template("t3.medium")
	have := group(topology.ControlPlane, lt)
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
		want := with(have, func(g *topology.AutoScalingGroup) { g.ClassicLoadBalancers = c.want })
		if got, _ := defaultPolicy.diffResource(want, have, true, nil); got.Has("classicLoadBalancers") != c.diff {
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
		"without a name":            {[]topology.Resource{network}, []topology.Resource{classic}, "without DNS"},
		"by an older one":           {[]topology.Resource{classic, apiRecord(classic.Ref())}, []topology.Resource{network, apiRecord(network.Ref())}, "restore api.loadBalancer.class: Network"},
		"by nothing":                {[]topology.Resource{apiRecord(topology.Ref{})}, []topology.Resource{network, apiRecord(network.Ref())}, "would not resolve"},
		"not at all, with bastions": {[]topology.Resource{with(network, func(l *topology.LoadBalancer) { l.Name = "bastion." + cluster })}, []topology.Resource{with(classic, func(l *topology.ClassicELB) { l.Name = "bastion." + cluster })}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			forbidden := Policy{}.Between(newTopology(t, c.want...), newTopology(t, c.have...), nil).Forbidden()
			switch {
			case c.refused == "" && len(forbidden) > 0:
				t.Errorf("the plan is forbidden, want it allowed: %s", forbidden[0].Reason)
			case c.refused != "" && (len(forbidden) == 0 || !strings.Contains(forbidden[0].Reason.String(), c.refused)):
				t.Errorf("forbidden changes = %+v, want one with the reason in the test case", forbidden)
			}
		})
	}
	if plan := Teardown(newTopology(t, classic), nil); len(plan.Forbidden()) > 0 || len(plan.Changes) != 1 {
		t.Errorf("teardown changes = %+v, want one allowed change for the Classic load balancer", plan.Changes)
	}
}
