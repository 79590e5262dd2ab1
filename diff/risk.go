package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Risk is the class of what a change can do to those who use the cluster. They are
// ordered: a plan has the risk of its riskiest change.
type Risk int

// The risks.
const (
	// RiskNothing changes nothing.
	RiskNothing Risk = iota
	// RiskMetadata changes tags, which nothing runs by.
	RiskMetadata
	// RiskInPlace makes something, or changes what is there without touching an instance.
	RiskInPlace
	// RiskRolling replaces instances that carry no etcd member.
	RiskRolling
	// RiskQuorum takes etcd members out, adds them, or removes them.
	RiskQuorum
	// RiskDestructive takes away what holds state, instances or addresses, or cuts access; see [FieldChange.CutsAccess].
	RiskDestructive
	// RiskSecurity is that of a plan with a [SecurityFinding]. It stands beside the order of the others: [Plan.Risks] has it,
	// and [Plan.Risk] never returns it.
	RiskSecurity
)

var riskNames = []string{"nothing", "metadata", "in place", "rolling", "quorum-affecting", "destructive", "security"}

func (r Risk) String() string { return riskNames[r] }

// MarshalText writes the risk's name.
func (r Risk) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (r *Risk) UnmarshalText(text []byte) (err error) {
	*r, err = ParseRisk(string(text))
	return err
}

// ParseRisk reads a risk's name.
func ParseRisk(name string) (Risk, error) {
	if i := slices.Index(riskNames, name); i >= 0 {
		return Risk(i), nil
	}
	return 0, fmt.Errorf("no risk is named %q; they are %s", name, strings.Join(riskNames, ", "))
}

// Risk is that of the most disruptive change. A plan that only has security findings counts as in place.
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

// RiskLabel is the risk as a status line shows it: "rolling", or "security, rolling".
func (p Plan) RiskLabel() string {
	if len(p.Security) > 0 {
		return RiskSecurity.String() + ", " + p.Risk().String()
	}
	return p.Risk().String()
}

// Relax adds the groups whose settings allow more than the approved ones. That changes nothing in AWS, but has the risk of a
// roll of the group: the next repair goes by it. A group without approved settings is new, or was never recorded.
func (p *Plan) Relax(want topology.Topology, rolling, approved map[topology.Ref]topology.RollingUpdate) {
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if earlier, recorded := approved[group.Ref()]; recorded && rolling[group.Ref()].Relaxes(earlier, group.Max) {
			p.relaxed = append(p.relaxed, group)
			p.Notes = append(p.Notes, Note{Ref: group.Ref(), Text: "its rollingUpdate or annotations allow more than before, which needs the approval of a roll"})
		}
	}
}

// Relaxes reports whether [Plan.Relax] found a group.
func (p Plan) Relaxes() bool { return len(p.relaxed) > 0 }

// Risks counts the changes by risk, with the rollouts that addons will cause, and the relaxed groups that do not roll.
func (p Plan) Risks() map[Risk]int {
	p = p.WithAddonRolls()
	running := p.running()
	counts := map[Risk]int{}
	for _, c := range p.Changes {
		counts[max(c.risk(running), p.scalesIn(c))]++
		if c.Member != nil { // it is destructive, and a rule for changes that affect quorum applies as well
			counts[RiskQuorum]++
		}
	}
	if p.Stops() { // every workload goes down, so a rule for any of the three highest risks applies
		counts[RiskDestructive]++
	}
	if slices.ContainsFunc(p.Changes, Change.Restores) { // all etcd members and all workers are replaced, too
		counts[RiskQuorum]++
		counts[RiskRolling]++
	}
	if len(p.Security) > 0 {
		counts[RiskSecurity] = len(p.Security)
	}
	for _, group := range p.relaxed {
		if p.Change(group.Ref()).Effect != Roll {
			counts[Change{Effect: Roll, Want: group}.risk(running)]++
		}
	}
	return counts
}

// Risks lists all there are, the least first.
func Risks() []Risk {
	return []Risk{RiskNothing, RiskMetadata, RiskInPlace, RiskRolling, RiskQuorum, RiskDestructive, RiskSecurity}
}

// RiskOf is the risk of one change of the plan.
func (p Plan) RiskOf(c Change) Risk { return max(c.risk(p.running()), p.scalesIn(c), p.addonRisk(c)) }

// scalesIn is the risk of a schedule, a scaling policy or a shorter lifetime for a group that exists: AWS may end its instances by them.
func (p Plan) scalesIn(c Change) Risk {
	var group topology.Ref
	switch want := c.Want.(type) {
	case topology.ScheduledAction:
		group = want.Group
	case topology.ScalingPolicy:
		group = want.Group
	case topology.AutoScalingGroup:
		have, _ := c.Have.(topology.AutoScalingGroup)
		if from, to := have.MaxInstanceLifetime, want.MaxInstanceLifetime; to > 0 && (from == 0 || to < from) {
			group = c.Ref
		}
	}
	if group.IsZero() || c.Effect == Forbid || p.Change(group).Effect == Create {
		return RiskNothing
	}
	return RiskRolling
}

// running reports that there is a control plane already. Another member changes the tags of the volumes that
// there are: each lists them all. A volume that is made where no group is made is one that was lost.
func (p Plan) running() bool {
	made := map[string]bool{} // zones
	for _, c := range p.Changes {
		if group, ok := c.Want.(topology.AutoScalingGroup); ok && c.Effect == Create && controlPlane(group) {
			for _, zone := range group.Zones {
				made[zone] = true
			}
		}
	}
	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		volume, ok := c.Want.(topology.Volume)
		lost := ok && c.Effect == Create && etcdVolume(volume) && !made[volume.Zone]
		return lost || CarriesMember(c.Have)
	})
}

// CarriesMember reports whether a resource carries a member of etcd.
func CarriesMember(r topology.Resource) bool { return controlPlane(r) || etcdVolume(r) }

func etcdVolume(r topology.Resource) bool {
	volume, ok := r.(topology.Volume)
	return ok && volume.EtcdCluster != ""
}

// Destroys reports whether the change takes away what users would miss: what holds state, instances or
// addresses, be it made anew or not.
func (c Change) Destroys() bool { return c.Effect >= Replace && c.risk(false) == RiskDestructive }

// CutsAccess reports whether the field detaches a load balancer, removes a permission, or cuts access to the API.
func (f FieldChange) CutsAccess() bool {
	return f.Reason.Code == condition.LoadBalancerDetached || f.Reason.Code == condition.PermissionRemoved || f.CutsAPIAccess()
}

// risk of one change; running says that there is a control plane already.
func (c Change) risk(running bool) Risk {
	switch stops := c.Stops() && c.Effect != Delete; {
	case stops && controlPlane(c.Have):
		return RiskQuorum
	case stops, c.MovesKarpenter():
		return RiskRolling
	}
	if c.Effect != Forbid && slices.ContainsFunc(c.Fields, FieldChange.CutsAccess) {
		return RiskDestructive
	}
	switch c.Effect {
	case None, Forbid:
		return RiskNothing // a forbidden change is not made
	case Create:
		if running && CarriesMember(c.Want) {
			return RiskQuorum
		}
		return RiskInPlace
	case InPlace:
		if len(c.Fields) > 0 && !slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return !strings.HasPrefix(f.Path, "tags[") }) {
			return RiskMetadata
		}
		return RiskInPlace
	case Roll:
		if controlPlane(c.Want) {
			return RiskQuorum
		}
		return RiskRolling
	case Delete, Replace:
		if settings[c.Ref.Kind] {
			return RiskInPlace
		}
	case Retire:
	}
	return RiskDestructive
}

func controlPlane(r topology.Resource) bool {
	group, ok := r.(topology.AutoScalingGroup)
	return ok && group.Role == topology.ControlPlane
}

// settings are the kinds that AWS keeps as resources and users think of as settings of
// another one: taking one away loses nothing that putting it back would not bring back.
var settings = map[topology.Kind]bool{
	topology.KindSecurityGroupRule: true,
	topology.KindEventRule:         true,
	topology.KindLifecycleHook:     true,
	topology.KindScalingPolicy:     true,
	topology.KindScheduledAction:   true,
	topology.KindAlarm:             true,
	topology.KindZoneAssociation:   true,
	topology.KindStoreFile:         true,
}
