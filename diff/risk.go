package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Risk classifies how much a change can disrupt the users of a cluster. Risks are ordered, and a plan has the risk of its
// riskiest change.
type Risk int

// The risks.
const (
	// RiskNothing changes nothing.
	RiskNothing Risk = iota
	// RiskMetadata changes only tags, which affects nothing that runs.
	RiskMetadata
	// RiskInPlace creates or updates a resource without touching an instance.
	RiskInPlace
	// RiskRolling replaces instances that run no etcd member.
	RiskRolling
	// RiskQuorum stops, adds or removes etcd members.
	RiskQuorum
	// RiskDestructive deletes a resource that holds state, instances or addresses, detaches a load balancer, removes a
	// permission, or cuts access to the Kubernetes API.
	RiskDestructive
	// RiskSecurity applies to a plan with a security finding: a change to the manifests that may widen access or weaken a
	// protection. It is outside the order of the other risks: [Plan.Risks] includes it, but [Plan.Risk] never returns it.
	RiskSecurity
)

var riskNames = []string{"nothing", "metadata", "in place", "rolling", "quorum-affecting", "destructive", "security"}

func (r Risk) String() string { return riskNames[r] }

// MarshalText writes the risk's name.
func (r Risk) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses a risk's name.
func (r *Risk) UnmarshalText(text []byte) error {
	risk, err := ParseRisk(string(text))
	if err != nil {
		return err
	}

	*r = risk
	return nil
}

// ParseRisk returns the risk with the given name, or an error that lists the valid names.
func ParseRisk(name string) (Risk, error) {
	if i := slices.Index(riskNames, name); i >= 0 {
		return Risk(i), nil
	}
	return 0, fmt.Errorf("%q is not a risk; write one of: %s", name, strings.Join(riskNames, ", "))
}

// Risk returns the risk of the most disruptive change. A plan that has only security findings counts as [RiskInPlace].
func (p Plan) Risk() Risk {
	risk := RiskNothing
	for r := range p.Risks() {
		if r == RiskSecurity {
			r = RiskInPlace
		}
		risk = max(risk, r)
	}
	return risk
}

// ImmediateRisk is like [Plan.Risk], but leaves out the later steps of an upgrade, which may wait for weeks.
func (p Plan) ImmediateRisk() Risk {
	p.UpgradeStep = nil
	return p.Risk()
}

// RiskLabel formats the plan's risk for a status line, such as "rolling" or "security, rolling".
func (p Plan) RiskLabel() string {
	if len(p.Security) > 0 {
		return RiskSecurity.String() + ", " + p.Risk().String()
	}
	return p.Risk().String()
}

// Risks counts the plan's changes by risk. It includes the rollouts that addon updates will cause, and the groups whose
// rolling update settings become more permissive, unless they roll anyway.
func (p Plan) Risks() map[Risk]int {
	p = p.WithAddonRolls()
	hasControlPlane := p.hasExistingControlPlane()

	counts := map[Risk]int{}
	for _, c := range p.Changes {
		risk := max(c.baseRisk(hasControlPlane), p.scaleInRisk(c))
		counts[risk]++
		if c.Member != nil { // a member replacement is destructive, but approval rules for quorum must apply too
			counts[RiskQuorum]++
		}
	}

	if p.Stops() { // every workload goes down, so approval rules for destructive changes apply too
		counts[RiskDestructive]++
	}
	if slices.ContainsFunc(p.Changes, Change.RestoresEtcd) { // all etcd members and all workers are replaced, too
		counts[RiskQuorum]++
		counts[RiskRolling]++
	}
	if !p.UpgradeStep.IsLast() { // the later steps need no further commit, and replace every node
		counts[RiskQuorum] = max(counts[RiskQuorum], 1)
		counts[RiskRolling] = max(counts[RiskRolling], 1)
	}
	if len(p.Security) > 0 {
		counts[RiskSecurity] = len(p.Security)
	}

	for _, group := range p.relaxedGroups {
		if p.Change(group.Ref()).Effect != Roll {
			roll := Change{Effect: Roll, Want: group}
			counts[roll.baseRisk(hasControlPlane)]++
		}
	}
	return counts
}

// Risks returns all risks in ascending order.
func Risks() []Risk {
	return []Risk{RiskNothing, RiskMetadata, RiskInPlace, RiskRolling, RiskQuorum, RiskDestructive, RiskSecurity}
}

// RiskOf returns the risk of one of the plan's changes.
func (p Plan) RiskOf(c Change) Risk {
	return max(c.baseRisk(p.hasExistingControlPlane()), p.scaleInRisk(c), p.addonRisk(c))
}

// scaleInRisk returns RiskRolling if c gives an existing group a scaling policy or a shorter instance lifetime, because
// AWS may then terminate its instances. Otherwise it returns RiskNothing.
func (p Plan) scaleInRisk(c Change) Risk {
	var group topology.Ref
	switch want := c.Want.(type) {
	case topology.ScalingPolicy:
		group = want.Group
	case topology.AutoScalingGroup:
		changesShare := slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.Reason.Is(condition.SpotShareChanged) })
		if c.ShortensLifetime() || changesShare {
			group = c.Ref
		}
	}

	if group.IsZero() || c.Effect == Forbid || p.Change(group).Effect == Create {
		return RiskNothing
	}
	return RiskRolling
}

// hasExistingControlPlane infers from the changes whether the cluster already has a control plane. There are two signs. An
// existing etcd volume or control-plane group changes: adding a member does that, because the tags of each volume list all
// members. Or an etcd volume is created in a zone that gets no new group, which means that it replaces a lost volume.
func (p Plan) hasExistingControlPlane() bool {
	hasNewGroup := map[string]bool{} // by zone
	for _, c := range p.Changes {
		if group, ok := c.Want.(topology.AutoScalingGroup); ok && c.Effect == Create && isControlPlaneGroup(group) {
			for _, zone := range group.Zones {
				hasNewGroup[zone] = true
			}
		}
	}

	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		volume, ok := c.Want.(topology.Volume)
		createsEtcdVolume := ok && c.Effect == Create && isEtcdVolume(volume)
		replacesLostVolume := createsEtcdVolume && !hasNewGroup[volume.Zone]
		return replacesLostVolume || HostsEtcdMember(c.Have)
	})
}

// HostsEtcdMember reports whether a resource hosts an etcd member: it is a control-plane group or an etcd volume.
func HostsEtcdMember(r topology.Resource) bool { return isControlPlaneGroup(r) || isEtcdVolume(r) }

func isEtcdVolume(r topology.Resource) bool {
	volume, ok := r.(topology.Volume)
	return ok && volume.EtcdCluster != ""
}

// Destroys reports whether the change deletes or replaces a resource that holds state, instances or addresses.
func (c Change) Destroys() bool {
	const hasControlPlane = false // it only matters for a creation
	return c.Effect >= Replace && c.baseRisk(hasControlPlane) == RiskDestructive
}

// CutsAccess reports whether the field detaches a load balancer, removes a permission, or cuts access to the API.
func (f FieldChange) CutsAccess() bool {
	return f.Reason.Is(condition.LoadBalancerDetached, condition.PermissionRemoved) || f.CutsAPIAccess()
}

// baseRisk returns the risk of the change on its own, without the rest of the plan. hasControlPlane says whether the cluster
// already has a control plane, in which case creating an etcd member affects quorum.
func (c Change) baseRisk(hasControlPlane bool) Risk {
	stops := c.Stops() && c.Effect != Delete
	switch {
	case stops && isControlPlaneGroup(c.Have):
		return RiskQuorum
	case stops, c.ReplacesKarpenterNodes():
		return RiskRolling
	}
	if c.Effect != Forbid && slices.ContainsFunc(c.Fields, FieldChange.CutsAccess) {
		return RiskDestructive
	}

	// What a group launches needs the same approvals, whether or not a node is replaced for it now.
	effect := c.Effect
	if c.RestoresTemplate() {
		effect = Roll
	}

	switch effect {
	case None, Forbid:
		return RiskNothing // a forbidden change is never applied
	case Create:
		if hasControlPlane && HostsEtcdMember(c.Want) {
			return RiskQuorum
		}
		return RiskInPlace
	case InPlace:
		if len(c.Fields) > 0 && every(c.Fields, FieldChange.isTag) {
			return RiskMetadata
		}
		return RiskInPlace
	case Roll:
		if isControlPlaneGroup(c.Want) {
			return RiskQuorum
		}
		return RiskRolling
	case Delete, Replace:
		if settingKinds[c.Ref.Kind] {
			return RiskInPlace
		}
		return RiskDestructive
	default:
		return RiskDestructive
	}
}

func isControlPlaneGroup(r topology.Resource) bool {
	group, ok := r.(topology.AutoScalingGroup)
	return ok && group.Role == topology.ControlPlane
}

// settingKinds are the kinds that AWS models as resources, but that users regard as settings of another resource. Deleting one
// is not destructive, because recreating it restores everything.
var settingKinds = map[topology.Kind]bool{
	topology.KindSecurityGroupRule: true,
	topology.KindEventRule:         true,
	topology.KindLifecycleHook:     true,
	topology.KindScalingPolicy:     true,
	topology.KindAlarm:             true,
	topology.KindZoneAssociation:   true,
	topology.KindStoreFile:         true,
}
