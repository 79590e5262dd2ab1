package render

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// These limits keep a headline to about two lines in a pull request comment.
const (
	maxPhrases     = 3
	maxGroupNames  = 2
	maxValueLength = 60
)

// addonsFile is the state store file in which kops keeps the Kubernetes objects that are among the manifests.
var addonsFile = topology.StoreFile{Path: "clusteraddons/default"}.Ref()

// Headline describes the change in terms of the manifests, such as "upgrade Kubernetes 1.34.8 → 1.35.5". The result is a single
// printable line.
func (p Plan) Headline() string {
	switch {
	case len(p.Lines) == 0 && len(p.Security) > 0:
		return "change security settings"
	case len(p.Lines) == 0:
		return "no changes"
	case p.DeletesCluster:
		return "delete the cluster"
	case p.anyChange(diff.Change.RestoresEtcd):
		return "restore etcd from " + p.Lines[0].Change.Fields[0].Want
	case p.anyChange(diff.Change.Stops):
		return "stop the cluster"
	case p.createsCluster():
		return "create the cluster" + p.describeNewCluster()
	case p.anyChange(startsControlPlane):
		return "start the cluster"
	}

	phrases := slices.Concat(p.memberPhrases(), p.versionPhrases(), p.unfinishedTypePhrases(), p.groupPhrases(), p.settingPhrases())
	if p.anyChange(func(c diff.Change) bool { return c.Ref == addonsFile }) {
		phrases = append(phrases, "change the addon objects")
	}
	if len(phrases) == 0 {
		phrases = p.resourcePhrases()
	}
	return printable.Line(cmp.Or(printable.JoinFirst(phrases, maxPhrases, "; "), "the manifests cannot be applied"))
}

func (p Plan) anyChange(matches func(diff.Change) bool) bool {
	return slices.ContainsFunc(p.Lines, func(l Line) bool { return matches(l.Change) })
}

// groupSides returns the desired and the actual Auto Scaling group of a change. A side is zero if it is absent or is not a
// group.
func groupSides(c diff.Change) (want, have topology.AutoScalingGroup) {
	want, _ = c.Want.(topology.AutoScalingGroup)
	have, _ = c.Have.(topology.AutoScalingGroup)
	return want, have
}

// groupName returns the name of the kops InstanceGroup, or the AWS name if the group has no tag with it.
func groupName(g topology.AutoScalingGroup) string { return cmp.Or(g.Tags[topology.TagGroup], g.Name) }

func startsControlPlane(c diff.Change) bool {
	want, have := groupSides(c)
	return have.Role == topology.ControlPlane && have.Max == 0 && want.Max > 0
}

// createsCluster reports whether the plan creates etcd volumes and control-plane groups, and changes no existing ones. Adding a
// control-plane node does not count, because that changes the tags of the existing etcd volumes.
func (p Plan) createsCluster() bool {
	if p.anyChange(func(c diff.Change) bool { return diff.HostsEtcdMember(c.Have) }) {
		return false
	}

	createsMemberResource := func(kind topology.Kind) bool {
		return p.anyChange(func(c diff.Change) bool {
			return c.Effect == diff.Create && c.Ref.Kind == kind && diff.HostsEtcdMember(c.Want)
		})
	}
	return createsMemberResource(topology.KindVolume) && createsMemberResource(topology.KindAutoScalingGroup)
}

// describeNewCluster returns the end of the headline for a new cluster, such as " with 3 control-plane nodes and 2–5 workers".
func (p Plan) describeNewCluster() string {
	var version string
	var controlPlane, minWorkers, maxWorkers int
	for _, l := range p.Lines {
		if want, _ := groupSides(l.Change); want.Role == topology.ControlPlane {
			version = cmp.Or(want.KubernetesVersion, version)
			controlPlane += want.Min
		} else if want.Role == topology.Worker {
			minWorkers += want.Min
			maxWorkers += want.Max
		}
	}

	workers := printable.Count(maxWorkers, "worker")
	if minWorkers != maxWorkers {
		workers = fmt.Sprintf("%d–%d workers", minWorkers, maxWorkers)
	}
	text := " with " + printable.Count(controlPlane, "control-plane node") + " and " + workers
	if version != "" {
		text += ", on Kubernetes " + printable.Line(version)
	}
	return text
}

func (p Plan) changedSettings() (all []diff.Setting) {
	for _, l := range p.Lines {
		all = append(all, l.Change.Settings()...)
	}
	slices.SortStableFunc(all, func(a, b diff.Setting) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

const kubernetesSetting = "spec.kubernetesVersion"

// versionPhrases returns the headline phrases for a change of the Kubernetes version and of the kops version.
func (p Plan) versionPhrases() (phrases []string) {
	var from, to string
	for _, line := range p.Lines {
		change := line.Change
		isKopsVersionFile := change.Ref.Kind == topology.KindStoreFile && change.Ref.Name == topology.KopsVersionFile
		if isKopsVersionFile && change.Have != nil && change.Want != nil {
			phrases = versionPhrase("kops", change.Have.(topology.StoreFile).Content, change.Want.(topology.StoreFile).Content)
		}

		// In the middle of an upgrade, only the nodes still have the old version.
		want, have := groupSides(change)
		versions := []string{have.KubernetesVersion}
		for _, instance := range change.Old {
			versions = append(versions, instance.KubernetesVersion)
		}
		for _, version := range versions {
			if version != "" && want.KubernetesVersion != "" && version != want.KubernetesVersion {
				from = version
				to = want.KubernetesVersion
			}
		}
	}

	for _, setting := range p.changedSettings() {
		if setting.Path == kubernetesSetting && setting.Have != "" {
			from = setting.Have
			to = setting.Want
		}
	}
	if step := p.Rollout.UpgradeStep; !step.IsLast() {
		to = step.Next[len(step.Next)-1]
	}

	return append(versionPhrase("Kubernetes", from, to), phrases...)
}

func versionPhrase(what, from, to string) []string {
	from = strings.TrimPrefix(strings.TrimSpace(from), "v")
	to = strings.TrimPrefix(strings.TrimSpace(to), "v")
	if from == "" || to == "" || from == to {
		return nil
	}

	verb := "upgrade"
	if semver.Compare("v"+to, "v"+from) < 0 {
		verb = "downgrade"
	}
	return []string{fmt.Sprintf("%s %s %s → %s", verb, what, shortenValue(from), shortenValue(to))}
}

func shortenValue(value string) string { return printable.Shorten(value, maxValueLength) }

// A phraseList merges the groups that get the same change into one phrase. In each format, a NUL byte is the placeholder for
// the group names.
type phraseList struct {
	formats []string
	groups  map[string][]string
}

// add records a phrase for one group. before and after are the text around the group's name. For the Cluster, group is empty.
func (l *phraseList) add(before, group, after string) {
	format := before + "\x00" + after
	if l.groups == nil {
		l.groups = map[string][]string{}
	}
	if l.groups[format] == nil {
		l.formats = append(l.formats, format)
	}
	l.groups[format] = append(l.groups[format], group)
}

// phrases returns the merged phrases in the order in which they were first added.
func (l *phraseList) phrases() (all []string) {
	for _, format := range l.formats {
		all = append(all, strings.Replace(format, "\x00", formatGroupNames(l.groups[format]), 1))
	}
	return all
}

func formatGroupNames(names []string) string {
	switch {
	case names[0] == "":
		return ""
	case len(names) == 1:
		return "group " + names[0]
	case len(names) > maxGroupNames:
		return printable.Count(len(names), "group")
	}
	return "groups " + strings.Join(names, " and ")
}

// groupPhrases returns the headline phrases for groups that are added, deleted or resized.
func (p Plan) groupPhrases() []string {
	var list phraseList
	machineTypes := map[string]string{}
	for _, setting := range p.changedSettings() {
		if setting.Path == "spec.machineType" {
			machineTypes[setting.Group] = " × " + shortenValue(setting.Want)
		}
	}

	for _, line := range p.Lines {
		switch want, have := groupSides(line.Change); {
		case line.Change.DeletesNodePool():
			list.add("delete ", line.Change.Ref.Name, "")
		case line.Change.Ref.Kind != topology.KindAutoScalingGroup:
		case line.Change.Want != nil && line.Change.Have == nil:
			list.add("add ", groupName(want), " ("+formatGroupSize(want)+machineTypes[groupName(want)]+")")
		case line.Change.Want == nil && line.Change.Have != nil:
			list.add("delete ", groupName(have), "")
		case line.Change.Has("min") || line.Change.Has("max"):
			list.add("resize ", groupName(want), " from "+formatGroupSize(have)+" to "+formatGroupSize(want)+" nodes")
		}
	}
	return list.phrases()
}

func formatGroupSize(g topology.AutoScalingGroup) string {
	if g.Min == g.Max {
		return fmt.Sprint(g.Min)
	}
	return fmt.Sprintf("%d–%d", g.Min, g.Max)
}

// settingPhrases returns the headline phrases for the changed manifest fields that no other phrase covers.
func (p Plan) settingPhrases() []string {
	var list phraseList
	for _, line := range p.Lines {
		if line.Change.Want == nil || line.Change.Have == nil {
			continue
		}

		for _, setting := range line.Change.Settings() {
			field := strings.TrimPrefix(setting.Path, "spec.")
			of := ""
			if setting.Group != "" {
				of = " of "
			}
			if setting.Path == "spec.image" {
				setting.Have, setting.Want = trimSharedWords(path.Base(setting.Have), path.Base(setting.Want))
			}

			switch {
			case setting.Path == kubernetesSetting, setting.IsGroupSize() && p.resizes(setting.Group):
			case setting.Want == "":
				list.add("remove "+field+of, setting.Group, "")
			case setting.Have == "":
				list.add("set "+field+of, setting.Group, " to "+shortenValue(setting.Want))
			default:
				list.add("change "+field+of, setting.Group, " from "+shortenValue(setting.Have)+" to "+shortenValue(setting.Want))
			}
		}
	}
	return list.phrases()
}

// resizes reports whether the size of an InstanceGroup changes in AWS. It does not if the manifests adopt the size that it has.
func (p Plan) resizes(group string) bool {
	return p.anyChange(func(c diff.Change) bool {
		want, _ := groupSides(c)
		return groupName(want) == group && (c.Have == nil || c.Has("min") || c.Has("max"))
	})
}

// trimSharedWords shortens two image names that differ only in their last word, which is usually the date of the build.
func trimSharedWords(a, b string) (string, string) {
	if i := strings.LastIndex(a, "-"); i > len("ami") && strings.HasPrefix(b, a[:i+1]) {
		return "…" + a[i:], "…" + b[i:]
	}
	return a, b
}

var effectVerbs = map[diff.Effect]string{
	diff.Create:  "create",
	diff.InPlace: "update",
	diff.Replace: "replace",
	diff.Delete:  "delete",
	diff.Retire:  "delete",
}

// describeRoll returns the beginning of the phrase for a group that rolls.
func (p Plan) describeRoll(c diff.Change) string {
	isHeld := slices.ContainsFunc(p.Rollout.Stages, func(s Stage) bool { return s.Group == c.Ref && s.Held > 0 })
	if isHeld {
		return "hold the nodes of "
	}
	return "replace the nodes of "
}

// resourcePhrases returns headline phrases that name AWS resources. They are for a plan that edits no manifest field, such as
// one caused by annotations, addons or drift.
func (p Plan) resourcePhrases() []string {
	var rolls phraseList
	var order []string
	names := map[string][]string{}
	for _, line := range p.Lines {
		change := line.Change
		switch change.Effect {
		case diff.Roll:
			want, _ := groupSides(change)
			rolls.add(p.describeRoll(change), cmp.Or(groupName(want), change.Ref.Name), "")
		case diff.Forbid:
		default:
			key := effectVerbs[change.Effect] + " " + string(change.Ref.Kind)
			if names[key] == nil {
				order = append(order, key)
			}
			names[key] = append(names[key], change.Ref.Name)
		}
	}

	phrases := rolls.phrases()
	for _, key := range order {
		verb, kind, _ := strings.Cut(key, " ")
		if len(names[key]) > 1 {
			phrases = append(phrases, fmt.Sprintf("%s %d × %s", verb, len(names[key]), kind))
		} else {
			phrases = append(phrases, key+" "+shortenValue(names[key][0]))
		}
	}
	return phrases
}

// unfinishedTypePhrases describes the changes of the instance type that the state store already has, and some instances do not.
func (p Plan) unfinishedTypePhrases() []string {
	var list phraseList
	settings := p.changedSettings()
	for _, line := range p.Lines {
		want, _ := groupSides(line.Change)
		isEdited := slices.ContainsFunc(settings, func(s diff.Setting) bool {
			return s.Group == groupName(want) && s.Path == "spec.machineType"
		})
		i := slices.IndexFunc(line.Change.Old, func(m diff.OldInstance) bool { return m.NewType != "" })
		if i >= 0 && !isEdited {
			old := line.Change.Old[i]
			list.add("change machineType of ", groupName(want), " from "+old.InstanceType+" to "+shortenValue(old.NewType))
		}
	}
	return list.phrases()
}
