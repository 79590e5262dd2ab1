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

// These keep a headline to about two lines of a pull request.
const (
	maxPhrases     = 3
	maxGroupNames  = 2
	maxValueLength = 60
)

// addonsFile is where kops stores the Kubernetes objects among the manifests.
var addonsFile = topology.StoreFile{Path: "clusteraddons/default"}.Ref()

// Headline names the change in the terms of the manifests, such as "upgrade Kubernetes 1.34.8 → 1.35.5". It is one printable line.
func (p Plan) Headline() string {
	switch {
	case len(p.Lines) == 0 && len(p.Security) > 0:
		return "change security settings"
	case len(p.Lines) == 0:
		return "no changes"
	case p.DeletesCluster:
		return "delete the cluster"
	case p.anyChange(diff.Change.Restores):
		return "restore etcd from " + p.Lines[0].Change.Fields[0].Want
	case p.anyChange(diff.Change.Stops):
		return "stop the cluster"
	case p.createsCluster():
		return "create the cluster" + p.describeNewCluster()
	case p.anyChange(startsControlPlane):
		return "start the cluster"
	}
	phrases := slices.Concat(p.memberPhrases(), p.versionPhrases(), p.groupPhrases(), p.settingPhrases())
	if p.anyChange(func(c diff.Change) bool { return c.Ref == addonsFile }) {
		phrases = append(phrases, "change the addon objects")
	}
	if len(phrases) == 0 {
		phrases = p.resourcePhrases()
	}
	return printable.Line(cmp.Or(printable.Some(phrases, maxPhrases, "; "), "the manifests cannot be applied"))
}

func (p Plan) anyChange(matches func(diff.Change) bool) bool {
	return slices.ContainsFunc(p.Lines, func(l Line) bool { return matches(l.Change) })
}

// groupsOf returns zero values where the change is of no group, or has no such side.
func groupsOf(c diff.Change) (want, have topology.AutoScalingGroup) {
	want, _ = c.Want.(topology.AutoScalingGroup)
	have, _ = c.Have.(topology.AutoScalingGroup)
	return want, have
}

// groupName is the name of the InstanceGroup.
func groupName(g topology.AutoScalingGroup) string { return cmp.Or(g.Tags[topology.TagGroup], g.Name) }

func startsControlPlane(c diff.Change) bool {
	want, have := groupsOf(c)
	return have.Role == topology.ControlPlane && have.Max == 0 && want.Max > 0
}

// createsCluster is false if a control-plane node is added: that changes the tags of the existing etcd volumes.
func (p Plan) createsCluster() bool {
	return !p.anyChange(func(c diff.Change) bool { return diff.CarriesMember(c.Have) }) && p.anyChange(func(c diff.Change) bool {
		return c.Effect == diff.Create && c.Ref.Kind == topology.KindVolume && diff.CarriesMember(c.Want)
	}) && p.anyChange(func(c diff.Change) bool {
		return c.Effect == diff.Create && c.Ref.Kind == topology.KindAutoScalingGroup && diff.CarriesMember(c.Want)
	})
}

func (p Plan) describeNewCluster() string {
	var version string
	var controlPlane, least, most int
	for _, l := range p.Lines {
		if want, _ := groupsOf(l.Change); want.Role == topology.ControlPlane {
			version = cmp.Or(want.KubernetesVersion, version)
			controlPlane = controlPlane + want.Min
		} else if want.Role == topology.Worker {
			least = least + want.Min
			most = most + want.Max
		}
	}
	workers := printable.Count(most, "worker")
	if least != most {
		workers = fmt.Sprintf("%d–%d workers", least, most)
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

func (p Plan) versionPhrases() (phrases []string) {
	var from, to string
	for _, l := range p.Lines {
		c := l.Change
		if c.Ref.Kind == topology.KindStoreFile && c.Ref.Name == topology.KopsVersionFile && c.Have != nil && c.Want != nil {
			phrases = versionPhrase("kops", c.Have.(topology.StoreFile).Content, c.Want.(topology.StoreFile).Content)
		}
		// In the middle of an upgrade, only the nodes still have the old version.
		want, have := groupsOf(c)
		versions := []string{have.KubernetesVersion}
		for _, m := range c.Old {
			versions = append(versions, m.KubernetesVersion)
		}
		for _, version := range versions {
			if version != "" && want.KubernetesVersion != "" && version != want.KubernetesVersion {
				from = version
				to = want.KubernetesVersion
			}
		}
	}
	for _, s := range p.changedSettings() {
		if s.Path == kubernetesSetting && s.Have != "" {
			from = s.Have
			to = s.Want
		}
	}
	if step := p.Rollout.UpgradeStep; !step.Last() {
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
	return []string{fmt.Sprintf("%s %s %s → %s", verb, what, shorten(from), shorten(to))}
}

func shorten(value string) string { return printable.Shorten(value, maxValueLength) }

// A phraseList joins the groups that get the same change into one phrase. A format has a NUL in the place of the groups.
type phraseList struct {
	formats []string
	groups  map[string][]string
}

// add takes the text before and after the names of the groups. For the Cluster, the group is empty.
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

func (l *phraseList) phrases() (all []string) {
	for _, format := range l.formats {
		all = append(all, strings.Replace(format, "\x00", nameGroups(l.groups[format]), 1))
	}
	return all
}

func nameGroups(names []string) string {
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

// groupPhrases are about groups that are added, deleted or resized.
func (p Plan) groupPhrases() []string {
	var list phraseList
	machineTypes := map[string]string{}
	for _, s := range p.changedSettings() {
		if s.Path == "spec.machineType" {
			machineTypes[s.Group] = " × " + shorten(s.Want)
		}
	}
	for _, l := range p.Lines {
		switch want, have := groupsOf(l.Change); {
		case l.Change.Ref.Kind != topology.KindAutoScalingGroup:
		case l.Change.Want != nil && l.Change.Have == nil:
			list.add("add ", groupName(want), " ("+sizeText(want)+machineTypes[groupName(want)]+")")
		case l.Change.Want == nil && l.Change.Have != nil:
			list.add("delete ", groupName(have), "")
		case l.Change.Has("min") || l.Change.Has("max"):
			list.add("resize ", groupName(want), " from "+sizeText(have)+" to "+sizeText(want)+" nodes")
		}
	}
	return list.phrases()
}

func sizeText(g topology.AutoScalingGroup) string {
	if g.Min == g.Max {
		return fmt.Sprint(g.Min)
	}
	return fmt.Sprintf("%d–%d", g.Min, g.Max)
}

// settingPhrases are about the fields that no other phrase covers.
func (p Plan) settingPhrases() []string {
	var list phraseList
	for _, l := range p.Lines {
		if l.Change.Want == nil || l.Change.Have == nil {
			continue
		}
		for _, s := range l.Change.Settings() {
			field := strings.TrimPrefix(s.Path, "spec.")
			of := ""
			if s.Group != "" {
				of = " of "
			}
			if s.Path == "spec.image" {
				s.Have, s.Want = trimSharedWords(path.Base(s.Have), path.Base(s.Want))
			}
			switch {
			case s.Path == kubernetesSetting || s.Path == "spec.minSize" || s.Path == "spec.maxSize":
			case s.Want == "":
				list.add("remove "+field+of, s.Group, "")
			case s.Have == "":
				list.add("set "+field+of, s.Group, " to "+shorten(s.Want))
			default:
				list.add("change "+field+of, s.Group, " from "+shorten(s.Have)+" to "+shorten(s.Want))
			}
		}
	}
	return list.phrases()
}

// trimSharedWords shortens two image names that differ only in their last word, which is usually the date of the build.
func trimSharedWords(a, b string) (string, string) {
	if i := strings.LastIndex(a, "-"); i > len("ami") && strings.HasPrefix(b, a[:i+1]) {
		return "…" + a[i:], "…" + b[i:]
	}
	return a, b
}

var verbs = map[diff.Effect]string{
	diff.Create: "create", diff.InPlace: "update", diff.Replace: "replace", diff.Delete: "delete", diff.Retire: "delete",
}

// resourcePhrases describe a plan that edits no field of the manifests: one for annotations, addons or drift.
func (p Plan) resourcePhrases() []string {
	var rolls phraseList
	var order []string
	names := map[string][]string{}
	for _, l := range p.Lines {
		c := l.Change
		if want, _ := groupsOf(c); c.Effect == diff.Roll {
			rolls.add("replace the nodes of ", groupName(want), "")
		} else if key := verbs[c.Effect] + " " + string(c.Ref.Kind); c.Effect != diff.Forbid {
			if names[key] == nil {
				order = append(order, key)
			}
			names[key] = append(names[key], c.Ref.Name)
		}
	}
	phrases := rolls.phrases()
	for _, key := range order {
		if verb, kind, _ := strings.Cut(key, " "); len(names[key]) > 1 {
			phrases = append(phrases, fmt.Sprintf("%s %d × %s", verb, len(names[key]), kind))
		} else {
			phrases = append(phrases, key+" "+shorten(names[key][0]))
		}
	}
	return phrases
}
