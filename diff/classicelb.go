package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var classicELBFields = []fieldComparator{
	// The AWS name only matters at creation and is not compared.
	forbidChanges(condition.Of(condition.ClassicImmutable, "field", "type"), "internal"),
	classifyField("subnets", forbidRemovals[topology.Ref](condition.Of(condition.LoadBalancerSubnets))),
	compareFields(InPlace, "securityGroups"),
	classifyField("listeners", classifyClassicListeners),
	compareFields(InPlace, "healthCheck", "crossZone", "idleTimeout", "drainingTimeout", "accessLog"),
	exactTags,
}

// classifyClassicListeners allows adding and removing listeners, and changing a certificate. It forbids any other change to an
// existing listener, because the port would have to be closed and reopened.
func classifyClassicListeners(want, have []topology.ClassicListener) (Effect, condition.Condition) {
	for _, wanted := range want {
		for _, current := range have {
			current.Certificate = wanted.Certificate // the only setting that AWS can change on an open port
			if wanted.Port == current.Port && wanted != current {
				return Forbid, condition.Of(condition.ClassicImmutable, "field", "sslCertificate")
			}
		}
	}

	for _, current := range have {
		staysOpen := slices.ContainsFunc(want, func(wanted topology.ClassicListener) bool { return wanted.Port == current.Port })
		if !staysOpen {
			return InPlace, condition.Of(condition.LoadBalancerDetached, "balancers", fmt.Sprintf("port %d", current.Port))
		}
	}
	return InPlace, condition.Condition{}
}

// classicAttachmentChange compares the Classic load balancers that a group is attached to. It ignores an attachment to the
// cluster's own Classic load balancer that is no longer desired. That attachment disappears with the load balancer, which is
// kept until its replacement has taken over.
func classicAttachmentChange(want, have topology.AutoScalingGroup) []FieldChange {
	have.ClassicLoadBalancers = slices.DeleteFunc(slices.Clone(have.ClassicLoadBalancers), func(ref topology.Ref) bool {
		return ref.Kind == topology.KindClassicELB && !slices.Contains(want.ClassicLoadBalancers, ref)
	})
	return classifyField("classicLoadBalancers", classifyDetachments)(want, have)
}

// checkDeletion returns the reason why a resource must not be deleted, or the zero condition. It refuses to delete:
//   - a control-plane group, because its etcd member would still count towards quorum but never respond again
//   - the API's Classic load balancer, if no DNS record points to the network load balancer that replaces it
//   - a network load balancer that would be replaced by a Classic one
//   - an OIDC provider that IAM roles still trust
func checkDeletion(have topology.Resource, want topology.Topology) condition.Condition {
	switch have := have.(type) {
	case topology.AutoScalingGroup:
		if have.Role == topology.ControlPlane {
			return condition.Of(condition.EtcdScaleDown)
		}
	case topology.ClassicELB:
		successor := topology.LoadBalancer{Name: have.Name}.Ref()
		if _, replaced := want.Get(successor); replaced && have.IsAPI() && !hasAliasRecord(want, successor) {
			return condition.Of(condition.ClassicWithoutDNS)
		}
	case topology.LoadBalancer:
		if _, wanted := want.Get(topology.ClassicELB{Name: have.Name}.Ref()); wanted {
			return condition.Of(condition.ClassicDeprecated)
		}
	case topology.OIDCProvider:
		trusts := func(r topology.IAMRole) bool { return strings.Contains(r.TrustPolicy, ":"+have.Ref().String()+`"`) }
		if slices.ContainsFunc(topology.Of[topology.IAMRole](want), trusts) {
			return condition.Of(condition.OIDCProviderInUse)
		}
	}
	return condition.Condition{}
}

// hasAliasRecord reports whether a desired DNS record is an alias of the load balancer.
func hasAliasRecord(want topology.Topology, balancer topology.Ref) bool {
	records := topology.Of[topology.DNSRecord](want)
	return slices.ContainsFunc(records, func(r topology.DNSRecord) bool { return r.Alias == balancer })
}
