package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var classicELBFields = []field{
	// As with [loadBalancerFields], AWS's own name is a detail of making.
	forbid(condition.Of(condition.ClassicImmutable), "internal"),
	judged("subnets", onlyMore[topology.Ref](condition.Of(condition.ClassicImmutable))),
	on(InPlace, "securityGroups"),
	judged("listeners", samePorts),
	on(InPlace, "healthCheck", "crossZone", "idleTimeout", "drainingTimeout", "accessLog"),
	exactTags,
}

// samePorts lets ports come and go, and a certificate change. What else is different of a port that stays
// would need it closed and opened again.
func samePorts(want, have []topology.ClassicListener) (Effect, condition.Condition) {
	for _, w := range want {
		for _, h := range have {
			w.Certificate = ""
			h.Certificate = ""
			if w.Port == h.Port && w != h {
				return Forbid, condition.Of(condition.ClassicImmutable)
			}
		}
	}
	for _, h := range have {
		if !slices.ContainsFunc(want, func(w topology.ClassicListener) bool { return w.Port == h.Port }) {
			return InPlace, condition.Of(condition.LoadBalancerDetached, "balancers", fmt.Sprint("port ", h.Port))
		}
	}
	return InPlace, condition.Condition{}
}

// classicChange compares the Classic load balancers that a group is attached to. An attachment of the
// cluster's own one that is no longer wanted is no difference of the group: it ends with the load
// balancer, which stays until another one has taken its place.
func classicChange(want, have topology.AutoScalingGroup) []FieldChange {
	have.ClassicLoadBalancers = slices.DeleteFunc(slices.Clone(have.ClassicLoadBalancers), func(ref topology.Ref) bool {
		return ref.Kind == topology.KindClassicELB && !slices.Contains(want.ClassicLoadBalancers, ref)
	})
	return judged("classicLoadBalancers", classifyDetachments)(want, have)
}

// oneWay refuses to take a load balancer away where its successor could not be reached by the same name, or
// would be of the older generation; and a control-plane group, whose member would go on counting, and never answer again;
// and an OIDC provider that roles still trust.
func oneWay(have topology.Resource, want topology.Topology) condition.Condition {
	switch have := have.(type) {
	case topology.AutoScalingGroup:
		if have.Role == topology.ControlPlane {
			return condition.Of(condition.EtcdMembersLeave)
		}
	case topology.ClassicELB:
		successor := topology.LoadBalancer{Name: have.Name}.Ref()
		if _, replaced := want.Get(successor); replaced && have.IsAPI() && !named(want, successor) {
			return condition.Of(condition.ClassicWithoutName)
		}
	case topology.LoadBalancer:
		if _, wanted := want.Get(topology.ClassicELB{Name: have.Name}.Ref()); wanted {
			return condition.Of(condition.ClassicAgain)
		}
	case topology.OIDCProvider:
		trusts := func(r topology.IAMRole) bool { return strings.Contains(r.TrustPolicy, ":"+have.Ref().String()+`"`) }
		if slices.ContainsFunc(topology.Of[topology.IAMRole](want), trusts) {
			return condition.Of(condition.ProviderTrusted)
		}
	}
	return condition.Condition{}
}

// named reports whether a name of the cluster leads to the load balancer.
func named(want topology.Topology, balancer topology.Ref) bool {
	return slices.ContainsFunc(topology.Of[topology.DNSRecord](want), func(r topology.DNSRecord) bool { return r.Alias == balancer })
}
