package diff

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Plan lists every difference between the desired state and AWS, sorted by [topology.CompareRefs]. Package apply/order
// decides the order in which the changes are applied.
type Plan struct {
	Cluster string
	Region  string
	Changes []Change

	// Kept lists what is no longer in the manifests but is not deleted.
	Kept []Kept
	// Unmanaged lists the items that were added outside Quorate and that the plan leaves alone.
	Unmanaged []Unmanaged
	// Security lists the security-sensitive changes in the manifests. If there are any, [Plan.Risks] includes [RiskSecurity].
	Security []security.Finding
	// Warnings are about resources that differ and have a lifecycle override, and about access that Quorate may lose.
	Warnings []string

	// Instances lists the instances that are terminated with the cluster. It is empty unless the plan deletes the whole cluster.
	Instances []topology.Instance
	// isTeardown is set only by [Teardown], which plans the deletion of the whole cluster. It has no setter, so that no other
	// plan can delete an etcd volume.
	isTeardown bool

	// relaxedGroups lists the groups whose rolling update settings are more permissive than those of the last commit that Quorate
	// accepted.
	relaxedGroups []topology.InstanceGroup
	// laterRisks are those of the [Instructions] that a plan between two commits edits.
	laterRisks []Risk
	// NeedlessPins lists the groups that Terraform or a user has pinned to a version, although $Latest has the same, desired content.
	NeedlessPins []topology.Ref
	// ParallelGroups is how many worker groups may roll at once. Zero means one, or all for which [Plan.SharesPace] is true.
	ParallelGroups int
	// SlowStarts has the worker groups whose manifests set no pace.
	SlowStarts map[topology.Ref]bool

	// Held lists, by group, the instances that would be replaced if the group did not have drainAndTerminate: false.
	// They are not in [Change.Old]. A group without such instances has no entry.
	Held map[topology.Ref][]OldInstance
	// LostSettings lists the settings that nodes keep although their group has lost them, sorted by group.
	LostSettings []LostSetting
	// LeftToKarpenter has the IDs of Karpenter's outdated instances that the plan neither replaces nor holds: Karpenter has found
	// them drifted, or they belong to no group of the manifests.
	LeftToKarpenter []string
	// Blocked has a condition for each group whose instances should be replaced, but cannot be: its image is deregistered, or
	// they are held and an upgrade needs newer ones.
	Blocked []condition.Condition
	// AddonRolls are the rolling updates that later plans will have, once this plan's addon updates have marked nodes as needing
	// an update. Read them through [Plan.WithLaterRolls].
	AddonRolls []Change `json:"-"`
	// Rotation is zero unless the plan has to do with a key rotation. KeyRolls are like AddonRolls, for keysets that are about to change.
	Rotation KeyRotation `json:"-"`
	KeyRolls []Change    `json:"-"`

	// Notes are informational messages that require no change now.
	Notes []Note
	// UpgradeStep is nil unless an upgrade spans several Kubernetes minor versions. The plan then goes only to the next minor
	// version, which UpgradeStep describes.
	UpgradeStep *UpgradeStep
}

// IsTeardown reports whether the plan deletes the whole cluster, that is, whether [Teardown] created it.
func (p Plan) IsTeardown() bool { return p.isTeardown }

// A Note is an informational message about one resource.
type Note struct {
	Ref  topology.Ref `json:"ref"`
	Text string       `json:"text"`
}

// Refuse adds a forbidden change for ref, which blocks the plan until an operator has fixed the cause. It replaces any existing
// change for ref. There need not be one, for example for a missing hosted zone.
func (p *Plan) Refuse(ref topology.Ref, reason condition.Condition) {
	p.SetChange(Change{Ref: ref, Effect: Forbid, Reason: reason})
	p.SortChanges()
}

// SetChange appends a change, and removes any other for the same resource. The caller sorts the changes afterwards.
func (p *Plan) SetChange(change Change) {
	p.Changes = slices.DeleteFunc(p.Changes, func(other Change) bool { return other.Ref == change.Ref })
	p.Changes = append(p.Changes, change)
}

// SortChanges restores the order of [Plan.Changes].
func (p *Plan) SortChanges() { slices.SortFunc(p.Changes, compareChanges) }

func compareChanges(a, b Change) int { return topology.CompareRefs(a.Ref, b.Ref) }

// Empty reports whether there is nothing to change.
func (p Plan) Empty() bool { return len(p.Changes) == 0 }

// Forbidden returns the changes that are refused. If there are any, nothing but [Plan.Growth] is applied.
func (p Plan) Forbidden() []Change {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c Change) bool { return c.Effect != Forbid })
}

// Change returns the change for a resource, or the zero Change if there is none.
func (p Plan) Change(ref topology.Ref) Change {
	i := slices.IndexFunc(p.Changes, func(c Change) bool { return c.Ref == ref })
	if i < 0 {
		return Change{}
	}
	return p.Changes[i]
}

// AddNote adds to [Plan.Notes].
func (p *Plan) AddNote(ref topology.Ref, text string) {
	p.Notes = append(p.Notes, Note{Ref: ref, Text: text})
}

// Warnf adds to [Plan.Warnings].
func (p *Plan) Warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// Kept is something that is no longer in the manifests but is not deleted.
type Kept struct {
	Ref topology.Ref `json:"ref"`
	// Part is set if only a part of the resource has left the manifests: a route, a label, or a Kubernetes object of an addon.
	Part   string `json:"part,omitempty"`
	Reason string `json:"reason"`
	// Command is the shell command that removes it. It is empty if no single command does, or if it would destroy etcd data or keys.
	Command string `json:"command,omitempty"`
	// HandedOver is set if the manifests leave the resource to someone else. It then leaves the [Inventory].
	HandedOver bool `json:"-"`

	// Access describes the access that stays with it, or is zero.
	Access security.Finding `json:"-"`
	// Route is the destination of a kept route.
	Route string `json:"-"`
}

// Name returns the name under which plans list it, such as "route-table/example.com routes[10.9.0.0/16]".
func (k Kept) Name() string { return strings.TrimSpace(k.Ref.String() + " " + k.Part) }

// PruneDisabledReason is the [Kept.Reason] of what stays only because of [Policy.KeepUnwanted].
const PruneDisabledReason = "it belongs to the cluster, and is no longer in the manifest, but quorate.dev/prune is \"false\"; " +
	"delete it by hand, or remove the annotation"

// An UpgradeStep is one step of an upgrade across several Kubernetes minor versions. API servers cannot skip a minor version,
// so each step takes all of them to the next one. The next step starts in the first reconcile that finds them all upgraded.
type UpgradeStep struct {
	// Number is the position of this step, starting at 1, and Total is the total number of steps.
	Number int `json:"number"`
	Total  int `json:"of"`
	// Version is what the API servers run at the end of the upgrade step.
	Version string `json:"version"`
	// Next lists the versions of the remaining steps. The last one is the version in the manifest.
	Next []string `json:"next,omitempty"`
}

// IsLast reports whether this is the final step. It is also true for a nil step.
func (s *UpgradeStep) IsLast() bool { return s == nil || len(s.Next) == 0 }

// UpgradeContinues reports whether further upgrade steps follow this plan, and none of them waits for a commit.
func (p Plan) UpgradeContinues() bool { return !p.UpgradeStep.IsLast() && len(p.Blocked) == 0 }

// String describes the step, such as "upgrade step 1 of 3: v1.32.13 now, then v1.33.13, v1.34.2".
func (s *UpgradeStep) String() string {
	text := fmt.Sprintf("upgrade step %d of %d: %s now", s.Number, s.Total, s.Version)
	if !s.IsLast() {
		text += ", then " + strings.Join(s.Next, ", ")
	}
	return text
}

// Digest returns a SHA-256 hash of the plan's changes, as 64 hex digits. Plans with the same changes have the same digest, in
// whatever order the changes are listed. Any other change, value or effect gives a different digest. Reasons and notes are not
// included.
func (p Plan) Digest() string {
	parts := []any{p.Cluster, p.Region, p.isTeardown}
	for _, c := range slices.SortedFunc(slices.Values(p.Changes), compareChanges) {
		want := json.RawMessage(topology.StableJSON(c.Want))
		parts = append(parts, c.Ref.String(), c.Effect, fieldDigests(c.Fields), want)
	}

	sum := sha256.New()
	encoder := json.NewEncoder(sum)
	for _, part := range parts {
		if err := encoder.Encode(part); err != nil {
			// Resources are plain values, so a value that JSON cannot encode is hashed as text.
			fmt.Fprintf(sum, "%+v\n", part)
		}
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// fieldDigests returns the path, both values and the effect of each field, sorted. The JSON of a FieldChange would omit the
// effect.
func fieldDigests(fields []FieldChange) [][4]string {
	out := [][4]string{}
	for _, f := range fields {
		out = append(out, [4]string{f.Path, f.Have, f.Want, f.Effect.String()})
	}
	slices.SortFunc(out, func(a, b [4]string) int { return slices.Compare(a[:], b[:]) })
	return out
}

// RefuseForeignRules forbids writing a rule into a security group that kops has created for another cluster. With securityGroupOverride,
// a cluster in dev could otherwise open SSH on the nodes of prod. p.Cluster must be set.
func (p *Plan) RefuseForeignRules(have topology.Topology) {
	for i, change := range p.Changes {
		rule, isWritten := change.Want.(topology.SecurityGroupRule)
		group, _ := topology.Find[topology.SecurityGroup](have, rule.Group)
		owner := group.Tags[topology.TagCluster]

		if isWritten && owner != p.Cluster && group.Tags[topology.OwnershipTag(owner)] == "owned" {
			reason := condition.Of(condition.ClaimConflict, "what", "security group "+group.Name, "owner", owner, "sharing", "")
			p.Changes[i] = Change{Ref: change.Ref, Effect: Forbid, Reason: reason}
		}
	}
}

// SharesPace reports whether a change replaces workers together with the other groups whose manifests set no pace.
func (p Plan) SharesPace(change Change) bool {
	return p.ParallelGroups == 0 && p.SlowStarts[change.Ref] && change.Effect == Roll && len(change.Surplus()) == 0
}
