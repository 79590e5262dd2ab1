package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var loadBalancerFields = []fieldComparator{
	// Load balancers are identified by their Name tag. The AWS name only matters at creation and is not compared.
	compareWith(placementChanges),
	classifyField("securityGroups", classifySecurityGroups),
	compareFields(InPlace, "crossZone", "accessLog", "addressType"),
	exactTags,
}

// placementChanges forbids another scheme, and the loss of a subnet or an address. Different fields of the manifest decide those for
// the load balancers of the API and of the bastion.
func placementChanges(want, have topology.LoadBalancer) []FieldChange {
	changesScheme := condition.Of(condition.LoadBalancerScheme)
	losesSubnet := condition.Of(condition.LoadBalancerSubnets)
	if strings.HasPrefix(want.Name, "bastion.") {
		changesScheme = condition.Of(condition.BastionScheme)
		losesSubnet = condition.Of(condition.BastionSubnets)
	}

	compareScheme := forbidChanges(changesScheme, "internal")
	compareSubnets := classifyField("subnets", forbidRemovals[topology.SubnetMapping](losesSubnet))
	return append(compareScheme(want, have), compareSubnets(want, have)...)
}

// classifySecurityGroups enforces an AWS restriction: a network load balancer that was created without security groups cannot
// get any, and one that was created with them cannot lose them all.
func classifySecurityGroups(want, have []topology.Ref) (Effect, condition.Condition) {
	wantsGroups := len(want) > 0
	hasGroups := len(have) > 0
	if wantsGroups != hasGroups {
		return Forbid, condition.Of(condition.LoadBalancerGroups)
	}
	return InPlace, condition.Condition{}
}

var listenerFields = []fieldComparator{
	classifyField("protocol", classifyTLSTermination),
	compareFields(InPlace, "targetGroup", "certificate", "sslPolicy"),
}

// classifyTLSTermination allows any change of protocol. If the listener starts or stops terminating TLS, which only the API's
// listener ever does, it also returns a condition that says that some clients lose access. The change to the cluster spec has the
// same condition. Repeating it here keeps the change classified as destructive after the spec has been written, and when Quorate
// corrects drift.
func classifyTLSTermination(want, have string) (Effect, condition.Condition) {
	switch {
	case want == "TLS":
		return InPlace, condition.Of(condition.APICertificateAdded)
	case have == "TLS":
		return InPlace, condition.Of(condition.APICertificateRemoved)
	}
	return InPlace, condition.Condition{}
}

var targetGroupFields = []fieldComparator{
	forbidChanges(condition.Of(condition.TargetGroupImmutable), "vpc", "port", "protocol"),
	compareFields(InPlace, "healthProtocol", "healthPath", "healthInterval", "healthyThreshold", "unhealthyThreshold", "deregistrationDelay",
		"connectionTermination"),
	exactTags,
}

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
