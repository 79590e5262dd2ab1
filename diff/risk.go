package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A Risk is one way in which a change can disrupt the users of a cluster. A change can have several, and none implies another.
// Their order only decides which one names a plan or a drift.
type Risk int

// The risks.
const (
	// RiskNothing changes nothing.
	RiskNothing Risk = iota
	// RiskMetadata changes the tags of an existing resource.
	RiskMetadata
	// RiskInPlace creates or updates a resource without touching an instance.
	RiskInPlace
	// RiskRolling replaces or terminates instances that run no etcd member.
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

// Risk returns the highest of [Plan.Risks]. A plan that has only security findings counts as [RiskInPlace].
func (p Plan) Risk() Risk { return highestRisk(p.Risks()) }

func highestRisk(risks map[Risk]int) Risk {
	highest := RiskNothing
	for risk := range risks {
		if risk == RiskSecurity {
			risk = RiskInPlace
		}
		highest = max(highest, risk)
	}
	return highest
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

// Risks returns every risk that the plan needs approvals for, with the number of its causes. It includes the rollouts that addon
// updates will cause. A group has the risk of a roll also if its rolling update settings become more permissive, or if one of its node
// labels is changed or removed.
func (p Plan) Risks() map[Risk]int {
	counts := p.risksOfChanges()
	for _, group := range p.relaxedGroups {
		counts[rollRisk(group)]++
	}

	for _, risk := range p.laterRisks {
		counts[risk]++
	}

	// Workloads select nodes by their labels, so they can lose their nodes although none is replaced.
	for _, c := range p.Changes {
		if c.overwritesNodeLabels() {
			counts[rollRisk(c.Have)]++
		}
	}
	return counts
}

// An IndirectRisk is a change that needs the approvals for rolling a group, although it replaces none of its nodes.
type IndirectRisk string

// The indirect risks.
const (
	OverwrittenLabel IndirectRisk = "a node label is changed or removed"
	RelaxedSettings  IndirectRisk = "a safeguard of the rolling update is changed"
	LaterEffect      IndirectRisk = "an annotation can replace nodes or data when it is applied"
)

// IndirectRisk returns what makes [Plan.Risk] higher than the risk of what the plan does, or "" if it is not higher.
func (p Plan) IndirectRisk() IndirectRisk {
	risk := p.Risk()
	switch {
	case risk == highestRisk(p.risksOfChanges()):
		return ""
	case slices.ContainsFunc(p.relaxedGroups, func(group topology.InstanceGroup) bool { return rollRisk(group) == risk }):
		return RelaxedSettings
	case slices.Contains(p.laterRisks, risk):
		return LaterEffect
	}
	return OverwrittenLabel
}

// risksOfChanges is [Plan.Risks] without the indirect ones.
func (p Plan) risksOfChanges() map[Risk]int {
	p = p.WithLaterRolls()
	hasControlPlane := p.hasExistingControlPlane()

	counts := map[Risk]int{}
	for _, c := range p.Changes {
		for _, risk := range p.listRisks(c, hasControlPlane) {
			counts[risk]++
		}
	}

	if p.Stops() { // every workload goes down
		counts[RiskDestructive]++
	}
	if slices.ContainsFunc(p.Instances, func(instance topology.Instance) bool { return instance.Role != topology.ControlPlane }) {
		counts[RiskRolling]++
	}
	if !p.UpgradeStep.IsLast() { // the later steps need no further commit, and replace every node
		counts[RiskQuorum]++
		counts[RiskRolling]++
	}
	for _, risk := range p.Rotation.listRisks() {
		counts[risk]++
	}
	if len(p.Security) > 0 {
		counts[RiskSecurity] = len(p.Security)
	}

	return counts
}

// AffectsQuorum reports whether the plan stops, replaces, adds or removes etcd members. That is false for a plan that only needs the
// approvals for [RiskQuorum], such as one that changes a label of the control plane, and for the later steps of an upgrade.
func (p Plan) AffectsQuorum() bool {
	p = p.WithLaterRolls()
	hasControlPlane := p.hasExistingControlPlane()
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.affectsQuorum(hasControlPlane) })
}

// Risks returns all risks in ascending order.
func Risks() []Risk {
	return []Risk{RiskNothing, RiskMetadata, RiskInPlace, RiskRolling, RiskQuorum, RiskDestructive, RiskSecurity}
}

// RiskOf returns the highest risk of one of the plan's changes, which is its class as drift. A node label counts as a tag here.
func (p Plan) RiskOf(c Change) Risk {
	risks := p.listRisks(c, p.hasExistingControlPlane())
	return max(slices.Max(risks), p.addonRisk(c))
}

// listRisks returns the risks of one change, which are at least one. hasControlPlane says whether the cluster already has a control
// plane.
func (p Plan) listRisks(c Change, hasControlPlane bool) []Risk {
	if c.Effect == None || c.Effect == Forbid {
		return []Risk{RiskNothing} // a forbidden change is never applied
	}

	var risks []Risk
	if slices.ContainsFunc(c.Fields, FieldChange.isTag) {
		risks = append(risks, RiskMetadata)
	}
	if c.changesInPlace() {
		risks = append(risks, RiskInPlace)
	}
	if c.terminatesWorkers() || (p.letsAWSTerminate(c) && !c.hostsEtcdMember()) {
		risks = append(risks, RiskRolling)
	}
	if c.affectsQuorum(hasControlPlane) {
		risks = append(risks, RiskQuorum)
	}
	if c.Destroys() || slices.ContainsFunc(c.Fields, FieldChange.CutsAccess) {
		risks = append(risks, RiskDestructive)
	}

	// What a group launches needs the same approvals, whether or not a node is replaced for it now.
	if c.RestoresTemplate() {
		risks = append(risks, rollRisk(c.Want))
	}
	return risks
}

// rollRisk returns the risk of replacing the nodes of a group.
func rollRisk(group topology.Resource) Risk {
	if isControlPlaneGroup(group) {
		return RiskQuorum
	}
	return RiskRolling
}

// changesInPlace reports whether the change creates a resource, or changes or removes a setting other than a tag.
func (c Change) changesInPlace() bool {
	switch c.Effect {
	case Create:
		return true
	case InPlace:
		return !c.ChangesOnlyTags()
	case Roll:
		return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.Effect == InPlace && !f.isTag() })
	default:
		return settingKinds[c.Ref.Kind]
	}
}

// ChangesOnlyTags reports whether the change leaves everything of an existing resource as it is but its tags.
func (c Change) ChangesOnlyTags() bool {
	return c.Effect == InPlace && len(c.Fields) > 0 && lists.Every(c.Fields, FieldChange.isTag)
}

// terminatesWorkers reports whether the change replaces or removes instances that run no etcd member.
func (c Change) terminatesWorkers() bool {
	if c.RestoresEtcd() || c.ReplacesKarpenterNodes() {
		return true
	}

	removesInstances := c.Effect == Roll || c.Stops() || len(c.Old) > 0
	return removesInstances && !c.hostsEtcdMember()
}

// affectsQuorum reports whether the change stops, replaces, adds or removes an etcd member. Creating the members of a new cluster,
// which has no control plane yet, does not count.
func (c Change) affectsQuorum(hasControlPlane bool) bool {
	switch c.Effect {
	case None, Forbid:
		return false
	case Create:
		return hasControlPlane && c.hostsEtcdMember()
	case InPlace:
		return (c.Stops() || c.LetsAWSTerminate()) && c.hostsEtcdMember()
	default:
		return c.hostsEtcdMember() || c.RestoresEtcd()
	}
}

func (c Change) hostsEtcdMember() bool { return HostsEtcdMember(c.Want) || HostsEtcdMember(c.Have) }

// letsAWSTerminate is like [Change.LetsAWSTerminate], and also true for a scaling policy or a shorter instance lifetime that can only
// end the later instances of an existing group.
func (p Plan) letsAWSTerminate(c Change) bool {
	if policy, isPolicy := c.Want.(topology.ScalingPolicy); isPolicy {
		return p.Change(policy.Group).Effect != Create
	}
	return c.LetsAWSTerminate() || (c.Effect != Create && c.ShortensLifetime())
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
	removes := c.Effect == Replace || c.Effect == Delete || c.Effect == Retire
	return removes && !settingKinds[c.Ref.Kind]
}

// CutsAccess reports whether the field detaches a load balancer, removes a permission, or cuts access to the API.
func (f FieldChange) CutsAccess() bool {
	return f.Reason.Is(condition.LoadBalancerDetached, condition.PermissionRemoved) || f.CutsAPIAccess()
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
