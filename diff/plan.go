package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Plan is every difference between what is wanted and what AWS has, in the order
// of [topology.CompareRefs]. The order in which changes are carried out is the
// business of apply/order.
type Plan struct {
	Cluster string
	Region  string
	Changes []Change
	// Kept are resources that stay although the manifests no longer want them.
	Kept []Kept
	// Unmanaged are the items of others that the plan leaves as they are.
	Unmanaged []Unmanaged
	// Security lists the security-sensitive changes of the manifests. A plan that has any has [RiskSecurity] among its risks.
	Security []SecurityFinding
	// Warnings are about resources that differ and have a lifecycle override, and about access that Quorate may lose.
	Warnings []string
	// Instances end with the cluster; only a plan of [Teardown] has them.
	Instances []topology.Instance
	// ends has no setter, so that no other plan can take an etcd volume away.
	ends bool
	// relaxed are the groups whose rolls and repairs may do more from now on; see [Plan.Relax].
	relaxed []topology.AutoScalingGroup
	// ParallelGroups is how many worker groups may roll at once; zero is one.
	ParallelGroups int
	// LeftToOwner counts the outdated instances that stay because their groups have drainAndTerminate: false.
	LeftToOwner int
	// Blocked has a reason for each rollout that the manifests ask for and that cannot begin; see [Policy.Blocked].
	Blocked []condition.Condition
	// addonRolls follow once the addons are updated; see [Plan.WithAddonRolls].
	addonRolls []Change
	// Notes tell what is nothing to change now, and good to know.
	Notes []Note
	// UpgradeStep is nil unless the way goes through several minor versions of Kubernetes; the plan is then of this
	// one.
	UpgradeStep *UpgradeStep
}

// EndsCluster reports whether [Teardown] made the plan.
func (p Plan) EndsCluster() bool { return p.ends }

// A Note is a sentence about one resource.
type Note struct {
	Ref  topology.Ref `json:"ref"`
	Text string       `json:"text"`
}

// A Change is the difference of one resource.
type Change struct {
	Ref    topology.Ref
	Effect Effect
	// Fields differ; for Create and Delete it is empty, the whole resource differs.
	Fields []FieldChange
	// Reason says why the effect is what it is, where the fields do not tell.
	Reason condition.Condition
	// Old are the instances of a group that are to be replaced, the oldest first; those in a warm pool too. Which ones
	// these are is decided only here.
	Old []OldInstance
	// Revokes is set for the deletion of a security group rule that no node and no moving client needs.
	Revokes bool
	// Member is set for an etcd volume that is replaced.
	Member *MemberReplacement
	// Want is nil for Delete, and Have is nil for Create.
	Want, Have topology.Resource
}

// A FieldChange is one field with both its values, formatted for display.
type FieldChange struct {
	Path   string `json:"path"`
	Have   string `json:"have"`
	Want   string `json:"want"`
	Effect Effect `json:"-"`
	// Setting is the path inside a document, and Topic the component that it configures. Rules go by these: the Path of a
	// setting is only a label.
	Setting, Topic string `json:"-"`
	// Reason is there for effects that need one: why it is forbidden, and the way out.
	Reason condition.Condition `json:"-"`
}

// Kept is a resource that stays although the manifests no longer want it.
type Kept struct {
	Ref    topology.Ref `json:"ref"`
	Reason string       `json:"reason"`
}

// Refuse forbids a change until an operator has repaired something. Where the plan has no change of ref, as for a
// hosted zone that is not there, it gets one.
func (p *Plan) Refuse(ref topology.Ref, reason condition.Condition) {
	p.Changes = slices.DeleteFunc(p.Changes, func(c Change) bool { return c.Ref == ref })
	p.Changes = append(p.Changes, Change{Ref: ref, Effect: Forbid, Reason: reason})
	slices.SortFunc(p.Changes, func(a, b Change) int { return topology.CompareRefs(a.Ref, b.Ref) })
}

// Empty reports whether there is nothing to change.
func (p Plan) Empty() bool { return len(p.Changes) == 0 }

// Forbidden lists the changes that are refused. A plan that has any is not applied at all.
func (p Plan) Forbidden() []Change {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c Change) bool { return c.Effect != Forbid })
}

// Change is that of a resource; zero if it has none.
func (p Plan) Change(ref topology.Ref) Change {
	i := slices.IndexFunc(p.Changes, func(c Change) bool { return c.Ref == ref })
	if i < 0 {
		return Change{}
	}
	return p.Changes[i]
}

// Partial returns the in-place change that leads from c.Have to want, a state on the way to c.Want.
func (c Change) Partial(want topology.Resource) Change {
	// The plan may have left a difference out, such as bounds that a schedule has set.
	fields := slices.DeleteFunc(rows[c.Ref.Kind].compare(want, c.Have), func(f FieldChange) bool { return f.Effect != InPlace || !c.Has(f.Path) })
	return Change{Ref: c.Ref, Effect: InPlace, Want: want, Have: c.Have, Fields: fields}
}

// Restores reports that the change replaces the data of etcd with a backup.
func (c Change) Restores() bool { return c.Ref.Kind == topology.KindEtcdData && c.Effect == Replace }

// MovesPin reports that a group is to make its instances from another template version.
func (c Change) MovesPin() bool {
	return c.Has("template") || c.Has("launchTemplate") || c.Has("follows")
}

// Has reports whether the change touches the field of that path.
func (c Change) Has(path string) bool {
	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.Path == path })
}

// HasPrefix reports whether the change touches a field whose path begins so.
func (c Change) HasPrefix(prefix string) bool {
	return slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return strings.HasPrefix(f.Path, prefix) })
}
