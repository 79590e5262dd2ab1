package input

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// A GroupState is why a group could get its new launch template before its turn.
type GroupState int

const (
	// Serving is a group that has an instance or is about to launch one. It waits for its turn.
	Serving GroupState = iota
	// Idle is a group that launches nothing until Quorate starts it, or whose nodes all stay.
	Idle
	// Failing is a group whose current template has been seen not to launch, boot or join.
	Failing
	// Growing is a group of workers whose minSize the same commit raises. With its old template, each new node would be replaced again.
	Growing
)

// CountGrowth returns how many workers the plan adds to a group whose launch template it changes too.
func (in Cluster) CountGrowth(group topology.Ref) int {
	change := in.Plan.Change(group)
	want, _ := change.Want.(topology.AutoScalingGroup)
	if want.Role != topology.Worker || change.Effect != diff.Roll || !change.ChangesTemplateVersion() {
		return 0
	}
	return max(0, in.MinSize(want)-in.Facts.Desired[group])
}

// CountOutdatedGrowth returns how many of those launch with the old template, because version skew holds the new one back.
func (in Cluster) CountOutdatedGrowth(group topology.Ref) int {
	if !checkSkew(in, in.Plan.Change(group)).IsSet() {
		return 0
	}
	return in.CountGrowth(group)
}

// MaySwitchEarly reports whether a group has a new launch template, and may get it without waiting for its turn.
func (in Cluster) MaySwitchEarly(group topology.Ref, state GroupState) bool {
	change := in.Plan.Change(group)
	if !change.ChangesTemplateVersion() || state == Serving {
		return false
	}

	// What cannot be rolled back is only begun behind the quorum gate.
	want, _ := change.Want.(topology.AutoScalingGroup)
	beginsUpgrade := disruption.IsIrreversible(change) && !in.hasAPIServerWith(want.KubernetesVersion)
	upgradesEtcd := diff.HostsEtcdMember(want) && slices.ContainsFunc(in.Plan.Changes, disruption.ChangesEtcdVersion)
	if beginsUpgrade || upgradesEtcd {
		return false
	}

	// A halt takes the right to go first away. Any other blocker only delays the write.
	halts := in.listHalts(change)
	if state == Failing {
		return !halts.Admit(admission.Fix).IsSet()
	}

	upgradesAPI := want.Role.ServesAPI() && disruption.ChangesKubernetesVersion(change)
	return !halts.Admit(admission.WriteTemplate).IsSet() && !upgradesAPI
}

func (in Cluster) hasAPIServerWith(version string) bool {
	return slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool {
		return instance.Role.ServesAPI() && strings.TrimPrefix(instance.KubernetesVersion, "v") == version
	})
}

// LaunchedVersion returns the number of the launch template version that a group launches. live is the group in Auto Scaling.
func (in Cluster) LaunchedVersion(ref topology.Ref, live actual.Group) string {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)

	if group.Follows == topology.DefaultVersion {
		for _, number := range slices.Sorted(maps.Keys(in.Facts.TemplateVersions[group.LaunchTemplate])) {
			if in.ContentOf(ref, number) == group.Template {
				return number
			}
		}
	}
	return in.Bindings.VersionNumber(group.LaunchTemplate, live.Version)
}

// ContentOf returns the digest of a version of a group's launch template, or "" if the observation lacks that version.
func (in Cluster) ContentOf(ref topology.Ref, version string) string {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	return in.Facts.TemplateVersions[group.LaunchTemplate][version].Digest
}

// OriginalVersion returns the first of the known versions that has the same content as version, or else version itself. A rollback
// and a retry write copies, so two numbers can only be compared after this.
func (in Cluster) OriginalVersion(group topology.Ref, version string, known ...string) string {
	content := in.ContentOf(group, version)
	for _, other := range known {
		if content != "" && content == in.ContentOf(group, other) {
			return other
		}
	}
	return version
}

// NextVersion returns the number that the next version of a group's launch template will get, or "" if the template is unknown.
func (in Cluster) NextVersion(ref topology.Ref) string {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	latest, err := strconv.Atoi(in.Bindings.VersionNumber(group.LaunchTemplate, topology.LatestVersion))
	if err != nil {
		return ""
	}
	return strconv.Itoa(latest + 1)
}

// IsRolledBack reports whether a group launches the version that Quorate's rollback has written. The same content from another
// writer is drift.
func (in Cluster) IsRolledBack(ref topology.Ref) bool {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	from := in.MarksOf(ref).RolledFrom
	launched := in.Bindings.VersionNumber(group.LaunchTemplate, group.Follows)
	return from.Copy != "" && launched == from.Copy && in.ContentOf(ref, from.Version) == group.Template
}

// ListRolledBack returns the groups for which [Cluster.IsRolledBack] is true, each with the fields that were restored beside its
// template.
func (in Cluster) ListRolledBack() map[topology.Ref][]string {
	rolledBack := map[topology.Ref][]string{}
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		if !in.IsRolledBack(ref) {
			continue
		}

		rolledBack[ref] = in.MarksOf(ref).RolledFrom.RestoredFields()

		launched, _ := topology.Find[topology.LaunchTemplate](in.Have(), group.LaunchTemplate)
		wanted, _ := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
		for _, tag := range diff.SwitchTags(group, launched, wanted).Fields {
			rolledBack[ref] = append(rolledBack[ref], tag.Path)
		}
	}
	return rolledBack
}

// CommittedGroup returns a group as the manifests describe it, whatever the mode and the drift.
func (in Cluster) CommittedGroup(ref topology.Ref) topology.AutoScalingGroup {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Committed, ref)
	return group
}

// hasForeignTemplate reports whether a rolling group launches something other than its rollout has written.
func (in Cluster) hasForeignTemplate(have topology.AutoScalingGroup, from groupstatus.RollbackPoint) bool {
	// A digest names the image as the manifests do, so it can only be compared while they still ask for the same.
	isComparable := from.Digest != "" && from.Digest == in.CommittedGroup(have.Ref()).Template

	// The mark is written before the template, so the group may still have that of an earlier commit.
	wasAccepted := in.Bindings.VersionNumber(have.LaunchTemplate, have.Follows) == from.Accepted

	return isComparable && have.Template != from.Digest && !wasAccepted
}

// NeedsAcceptance reports whether a rolling group launches a template version that Auto Scaling has not checked. No node is
// taken out until it has. A version that the group names by number was checked when it was set.
func (in Cluster) NeedsAcceptance(ref topology.Ref, live actual.Group) bool {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	from := live.Marks.RolledFrom
	version := in.LaunchedVersion(ref, live)
	if group.Follows == "" || from.Accepted == version {
		return false
	}

	// Neither a rollout nor a rollback replaces a node for another client's version.
	isRollback := in.IsRolledBack(ref) || in.MarksOf(ref).IsHalted
	if in.hasForeignTemplate(group, from) && !isRollback {
		return false
	}

	isNew := from.IsSet() && from.Version != version
	hasOtherTemplate := func(instance topology.Instance) bool {
		return instance.Template != group.Template && !instance.IsGone()
	}
	return isNew || slices.ContainsFunc(in.InstancesOf(ref), hasOtherTemplate)
}

// FindLostImage returns a condition if the image in the newest version of a group's launch template has been deregistered.
func (in Cluster) FindLostImage(group topology.AutoScalingGroup) condition.Condition {
	template, _ := topology.Find[topology.LaunchTemplate](in.Have(), group.LaunchTemplate)
	imageRef := topology.Ref{Kind: topology.KindImage, Name: template.Image}
	ami := cmp.Or(in.Bindings[imageRef], template.Image)

	if image, wasRead := in.Facts.AMIs[ami]; !wasRead || image.Exists {
		return condition.Condition{}
	}
	return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", group.Tags[topology.TagGroup]).WithSubject(group.Ref())
}

// HasNewerTemplate reports whether the plan that is being applied replaces a group's template with one that may fix it. If either
// template is unknown, any other digest counts.
func (in Cluster) HasNewerTemplate(ref topology.Ref) bool {
	want, _ := topology.Find[topology.AutoScalingGroup](in.Want, ref)
	have, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	if !in.Mode.AppliesPlan() || want.Template == have.Template || want.BootFilesPending != "" {
		return false
	}

	template, _ := topology.Find[topology.LaunchTemplate](in.Want, want.LaunchTemplate)
	versions := in.Facts.TemplateVersions[want.LaunchTemplate]
	launched, wasRead := versions[in.Facts.LaunchedVersions[ref]]
	if want.Template == launched.Digest && wasRead {
		return false
	}
	if !wasRead || template.Digest() != want.Template {
		return true
	}
	return revision.MayFix(template, want.BootFiles, versions[in.MarksOf(ref).RolledFrom.Version].Content, launched.Content)
}

// IsRevert reports whether the manifests want the launch template back that a group's unfinished attempt began from.
func (in Cluster) IsRevert(group topology.Ref) bool {
	want, _ := topology.Find[topology.AutoScalingGroup](in.Proposed.Want, group)
	return want.Template != "" && want.Template == in.ContentOf(group, in.MarksOf(group).RolledFrom.Version)
}
