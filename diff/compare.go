package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// CompareResource returns the change for one desired resource, whose effect is [None] if nothing differs. have is nil if the resource
// does not exist in AWS. The change says nothing about instances yet.
func (in Input) CompareResource(want, have topology.Resource) Change {
	isShared := topology.OwnershipOf(want) == topology.Shared
	switch {
	case isShared && have != nil:
		return CompareShared(want, have)
	case isShared:
		return Change{Ref: want.Ref(), Effect: Forbid, Want: want, Reason: condition.Of(condition.SharedResourceMissing)}
	case have == nil:
		return Change{Ref: want.Ref(), Effect: Create, Want: want, Permanent: isPermanent(want, in.Have)}
	}

	change := Change{Ref: want.Ref(), Want: want, Have: have}
	compared := in.acceptDefaultEncryption(in.resolveKeyAlias(want), have)
	change.Fields = append(in.requestedReplacement(change.Ref), Compare(compared, have)...)
	in.confirmNetworkSwitch(change.Fields)
	in.classifyAPIAccess(&change)
	in.guardEncryptionKeys(&change)
	change.DropsControllerAddress = in.dropsControllerAddress(change)

	change.UpdateEffect()
	return change
}

// CompareShared compares a shared resource, which the manifest refers to by ID and Quorate does not own. Quorate only sets tags on
// such a resource, such as those by which Kubernetes finds subnets. If an immutable field contradicts the manifest, the change is
// forbidden until an operator fixes that.
func CompareShared(want, have topology.Resource) Change {
	change := Change{Ref: want.Ref(), Want: want, Have: have}

	immutable, others := lists.Partition(Compare(want, have), func(f FieldChange) bool { return f.Effect == Forbid })
	if len(immutable) > 0 {
		change.Fields = immutable
		change.Refuse(condition.Of(condition.SharedResourceDiffers))
		return change
	}

	change.Fields, _ = lists.Partition(others, func(f FieldChange) bool { return f.isTag() && f.Want != "" })
	if len(change.Fields) > 0 {
		change.Effect = InPlace
	}
	return change
}

// CheckDeletion returns the reason why a resource must not be deleted, or the zero condition. It refuses to delete:
//   - a control-plane group, because its etcd member would still count towards quorum but never respond again
//   - the API's Classic load balancer, if no DNS record points to the network load balancer that replaces it
//   - a network load balancer that would be replaced by a Classic one
//   - an OIDC provider that IAM roles still trust
func CheckDeletion(have topology.Resource, want topology.Topology) condition.Condition {
	switch have := have.(type) {
	case topology.AutoScalingGroup:
		if have.Role == topology.ControlPlane {
			return condition.Of(condition.EtcdScaleDown)
		}
	case topology.ClassicELB:
		successor := topology.LoadBalancer{Name: have.Name}.Ref()
		isAlias := func(r topology.DNSRecord) bool { return r.Alias == successor }
		hasAlias := slices.ContainsFunc(topology.Of[topology.DNSRecord](want), isAlias)
		if _, replaced := want.Get(successor); replaced && have.IsAPI() && !hasAlias {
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

// AlwaysKeptReason returns the reason to keep a resource even if pruning is enabled, or "" if there is none.
func AlwaysKeptReason(have topology.Resource) string {
	if record, isRecord := have.(topology.DNSRecord); isRecord && record.Alias.IsZero() {
		return "the cluster's dns-controller manages this record"
	}
	return kindRules[have.Ref().Kind].keepReason
}
