package render

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// These limits keep a headline to about one line in a pull request comment.
const (
	maxGroupNames  = 2
	maxValueLength = 60
)

const machineTypeSetting = "spec.machineType"

// addonsFile is the state store file in which kops keeps the Kubernetes objects that are among the manifests.
var addonsFile = topology.StoreFile{Path: "clusteraddons/default"}.Ref()

// manifestPhrases returns one phrase for each edit of the manifests. The most disruptive comes first, because a headline names
// only that one.
func (p Plan) manifestPhrases() []string {
	disruptive, others := lists.Partition(p.listEditedSettings(), p.replacesNodesFor)

	phrases := slices.Concat(
		p.memberPhrases(),
		p.versionPhrases(),
		p.deletedGroupPhrases(),
		p.unfinishedTypePhrases(),
		settingPhrases(disruptive),
		p.addedGroupPhrases(),
		p.resizedGroupPhrases(),
		settingPhrases(others),
	)
	if p.anyChange(func(c diff.Change) bool { return c.Ref == addonsFile }) {
		phrases = append(phrases, "change the addon objects")
	}
	return phrases
}

// A phraseList merges the groups that get the same change into one phrase.
type phraseList struct {
	groups orderedGroups[phraseFrame, string]
}

// A phraseFrame is the text before and after the names of the groups.
type phraseFrame struct {
	before string
	after  string
}

// add records a phrase for one group. For the Cluster, group is empty.
func (l *phraseList) add(before, group, after string) {
	l.groups.add(phraseFrame{before: before, after: after}, group)
}

// phrases returns the merged phrases in the order in which they were first added.
func (l *phraseList) phrases() []string {
	var phrases []string
	for frame, names := range l.groups.all() {
		phrases = append(phrases, frame.before+formatGroupNames(names)+frame.after)
	}
	return phrases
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

func (p Plan) deletedGroupPhrases() []string {
	var list phraseList
	for _, line := range p.Lines {
		change := line.Change
		if change.DeletesNodePool() {
			list.add("delete ", change.Ref.Name, "")
		} else if group, isGroup := change.Have.(topology.AutoScalingGroup); isGroup && change.Want == nil {
			list.add("delete ", groupName(group), "")
		}
	}
	return list.phrases()
}

func (p Plan) addedGroupPhrases() []string {
	var namesBySize orderedGroups[string, string]
	for _, line := range p.Lines {
		group, isGroup := line.Change.Want.(topology.AutoScalingGroup)
		if !isGroup || line.Change.Have != nil {
			continue
		}

		size := countRange(group.Min, group.Max, "node")
		if setting, found := p.findSetting(groupName(group), machineTypeSetting); found {
			size = formatGroupSize(group) + " × " + shortenValue(setting.Want)
		}
		namesBySize.add(size, groupName(group))
	}

	var phrases []string
	for size, names := range namesBySize.all() {
		if len(names) > 1 {
			size += " each"
		}
		phrases = append(phrases, "add "+formatGroupNames(names)+" ("+size+")")
	}
	return phrases
}

func (p Plan) resizedGroupPhrases() []string {
	var list phraseList
	for _, line := range p.Lines {
		change := line.Change
		if change.Ref.Kind == topology.KindAutoScalingGroup && changesSize(change) {
			want, have := groupSides(change)
			list.add("resize ", groupName(want), " from "+formatGroupSize(have)+" to "+countRange(want.Min, want.Max, "node"))
		}
	}
	return list.phrases()
}

func changesSize(c diff.Change) bool { return c.Has("min") || c.Has("max") }

func formatGroupSize(g topology.AutoScalingGroup) string {
	if g.Min == g.Max {
		return strconv.Itoa(g.Min)
	}
	return fmt.Sprintf("%d–%d", g.Min, g.Max)
}

// unfinishedTypePhrases describes the changes of the instance type that the state store already has, and some instances do not.
func (p Plan) unfinishedTypePhrases() []string {
	var list phraseList
	for _, line := range p.Lines {
		i := slices.IndexFunc(line.Change.Old, func(old diff.OldInstance) bool { return old.NewType != "" })
		if i < 0 {
			continue
		}

		group, _ := groupSides(line.Change)
		if _, isEdited := p.findSetting(groupName(group), machineTypeSetting); !isEdited {
			old := line.Change.Old[i]
			list.add("change machineType of ", groupName(group), " from "+old.InstanceType+" to "+shortenValue(old.NewType))
		}
	}
	return list.phrases()
}

// changedSettings returns the manifest fields that differ from the state store: the Cluster's first, then by group.
func (p Plan) changedSettings() []diff.Setting {
	var settings []diff.Setting
	for _, line := range p.Lines {
		settings = append(settings, line.Change.Settings()...)
	}

	slices.SortStableFunc(settings, func(a, b diff.Setting) int { return cmp.Compare(a.Group, b.Group) })
	return settings
}

// findSetting returns a field of a group's manifest, if it changes. For the Cluster, group is empty.
func (p Plan) findSetting(group, field string) (diff.Setting, bool) {
	for _, setting := range p.changedSettings() {
		if setting.Group == group && setting.Path == field {
			return setting, true
		}
	}
	return diff.Setting{}, false
}

// listEditedSettings returns the changed fields of existing manifests, without those that another phrase covers. Images and
// instance types come first.
func (p Plan) listEditedSettings() []diff.Setting {
	var instanceSettings, others []diff.Setting
	for _, line := range p.Lines {
		if line.Change.Want == nil || line.Change.Have == nil {
			continue
		}

		for _, setting := range line.Change.Settings() {
			if p.hasOwnPhrase(setting) {
				continue
			}

			if setting.Path == "spec.image" || setting.Path == machineTypeSetting {
				instanceSettings = append(instanceSettings, setting)
			} else {
				others = append(others, setting)
			}
		}
	}
	return append(instanceSettings, others...)
}

// hasOwnPhrase reports whether the phrase for a version or a size describes the setting.
func (p Plan) hasOwnPhrase(setting diff.Setting) bool {
	switch {
	case setting.Path == kubernetesSetting:
		return true
	case isEtcdVersion(setting):
		return len(p.etcdVersionChanges()) > 0
	case setting.IsGroupSize():
		return p.resizes(setting.Group)
	}
	return false
}

// resizes reports whether the size of an InstanceGroup changes in AWS. It does not if the manifests adopt the size that it has.
func (p Plan) resizes(group string) bool {
	return p.anyChange(func(c diff.Change) bool {
		want, _ := groupSides(c)
		return groupName(want) == group && (c.Have == nil || changesSize(c))
	})
}

// replacesNodesFor reports whether nodes that a setting applies to get a new template. The setting is then taken to be the cause.
func (p Plan) replacesNodesFor(setting diff.Setting) bool {
	return p.anyChange(func(c diff.Change) bool {
		want, _ := groupSides(c)
		applies := setting.Group == "" || setting.Group == groupName(want)
		return applies && c.ChangesTemplateVersion() && !c.Relabels()
	})
}

func settingPhrases(settings []diff.Setting) []string {
	var list phraseList
	for _, setting := range settings {
		field := strings.TrimPrefix(setting.Path, "spec.")
		if setting.Group != "" {
			field += " of "
		}
		if setting.Path == "spec.image" && setting.Have != "" && setting.Want != "" {
			setting.Have, setting.Want = trimSharedWords(path.Base(setting.Have), path.Base(setting.Want))
		}

		switch {
		case setting.Want == "":
			list.add("remove "+field, setting.Group, "")
		case setting.IsOpaque() && setting.Have == "":
			list.add("set "+field, setting.Group, "")
		case setting.IsOpaque():
			list.add("change "+field, setting.Group, "")
		case setting.Have == "":
			list.add("set "+field, setting.Group, " to "+shortenValue(setting.Want))
		default:
			have, want := truncateValues(setting.Have, setting.Want, maxValueLength)
			list.add("change "+field, setting.Group, " from "+have+" to "+want)
		}
	}
	return list.phrases()
}

// trimSharedWords shortens two image names that differ only in their last word, which is usually the date of the build.
func trimSharedWords(have, want string) (shortHave, shortWant string) {
	i := strings.LastIndex(have, "-")
	hasLongPrefix := i > len("ami") // an ID such as ami-0123 stays whole
	if !hasLongPrefix || !strings.HasPrefix(want, have[:i+1]) {
		return have, want
	}
	return "…" + have[i:], "…" + want[i:]
}

func shortenValue(value string) string { return printable.Shorten(value, maxValueLength) }

// memberPhrases returns phrases for the plan's one-line description. They name the control-plane nodes that move to another zone,
// and count the etcd volumes that are replaced within their zone.
func (p Plan) memberPhrases() []string {
	var phrases []string
	withinZone := 0
	for _, line := range p.Lines {
		member := line.Change.Member
		if member == nil {
			continue
		}

		if line.Change.Has("zone") {
			phrases = append(phrases, fmt.Sprintf("move the control-plane node in %s to %s", member.From.Zones[0], member.To.Zones[0]))
		} else {
			withinZone++
		}
	}

	if withinZone > 0 {
		phrases = append(phrases, "replace "+printable.Count(withinZone, "etcd volume"))
	}
	return slices.Compact(phrases) // the volumes of one node move together
}
