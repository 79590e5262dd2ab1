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

const (
	machineTypeSetting = "spec.machineType"
	imageSetting       = "spec.image"
)

// addonsFile is the state store file in which kops keeps the Kubernetes objects that are among the manifests.
var addonsFile = topology.StoreFile{Path: "clusteraddons/default"}.Ref()

// An edit is one thing that a plan does, in terms of the manifests.
type edit struct {
	// text describes it with its values, as in "change machineType of group nodes from t3.large to m5.large".
	text string
	// verb and object name its kind, as in "change machineType". An edit of whole groups has those instead of an object.
	verb, object string
	groups       []string
}

// The verbs and objects that several edits share.
const (
	changeVerb  = "change"
	resizeVerb  = "resize"
	imageObject = "the node image"
)

// editOf returns an edit that has no values to show.
func editOf(verb, object string) edit {
	return edit{text: verb + " " + object, verb: verb, object: object}
}

func (e edit) isSameKind(other edit) bool { return e.verb == other.verb && e.object == other.object }

func (e edit) describeObject() string {
	if e.object == "" {
		return formatGroupNames(e.groups)
	}
	return e.object
}

// brief returns the edit without its values.
func (e edit) brief() string {
	if e.verb == "" {
		return e.text
	}
	return e.verb + " " + e.describeObject()
}

// listEdits returns the edits of the manifests, apart from annotations. The most disruptive comes first, because a headline shows only
// the values of that one.
func (p Plan) listEdits() []edit {
	disruptive, others := lists.Partition(p.listEditedSettings(), p.replacesNodesFor)

	edits := slices.Concat(
		p.memberEdits(),
		p.versionEdits(),
		p.deletedGroupEdits(),
		p.unfinishedTypeEdits(),
		settingEdits(disruptive),
		p.imageEdits(),
		p.sshKeyEdits(),
		p.addedGroupEdits(),
		p.resizedGroupEdits(),
		settingEdits(others),
	)
	if p.anyChange(func(c diff.Change) bool { return c.Ref == addonsFile }) {
		edits = append(edits, editOf(changeVerb, "the addon objects"))
	}
	return edits
}

// An editList merges the groups that get the same change into one edit.
type editList struct {
	groups orderedGroups[editFrame, string]
}

// An editFrame is the kind of an edit, and its text before and after the names of the groups.
type editFrame struct {
	verb, object  string
	before, after string
}

// add records an edit of one group. For the Cluster, group is empty.
func (l *editList) add(frame editFrame, group string) { l.groups.add(frame, group) }

// edits returns the merged edits in the order in which they were first added.
func (l *editList) edits() []edit {
	var edits []edit
	for frame, names := range l.groups.all() {
		text := frame.before + formatGroupNames(names) + frame.after
		edits = append(edits, edit{text: text, verb: frame.verb, object: frame.object, groups: names})
	}
	return edits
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

func (p Plan) deletedGroupEdits() []edit {
	deletion := editFrame{verb: "delete", before: "delete "}

	var list editList
	for _, line := range p.Lines {
		change := line.Change
		if change.DeletesNodePool() {
			list.add(deletion, change.Ref.Name)
		} else if group, isGroup := change.Have.(topology.AutoScalingGroup); isGroup && change.Want == nil {
			list.add(deletion, groupName(group))
		}
	}
	return list.edits()
}

func (p Plan) addedGroupEdits() []edit {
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

	var edits []edit
	for size, names := range namesBySize.all() {
		if len(names) > 1 {
			size += " each"
		}
		edits = append(edits, edit{text: "add " + formatGroupNames(names) + " (" + size + ")", verb: "add", groups: names})
	}
	return edits
}

func (p Plan) resizedGroupEdits() []edit {
	var list editList
	for _, line := range p.Lines {
		change := line.Change
		if change.Ref.Kind == topology.KindAutoScalingGroup && changesSize(change) {
			want, have := groupSides(change)
			sizes := " from " + formatGroupSize(have) + " to " + countRange(want.Min, want.Max, "node")
			list.add(editFrame{verb: resizeVerb, before: "resize ", after: sizes}, groupName(want))
		}
	}
	return list.edits()
}

func changesSize(c diff.Change) bool { return c.Has("min") || c.Has("max") }

func formatGroupSize(g topology.AutoScalingGroup) string {
	if g.Min == g.Max {
		return strconv.Itoa(g.Min)
	}
	return fmt.Sprintf("%d–%d", g.Min, g.Max)
}

// unfinishedTypeEdits describes the changes of the instance type that the state store already has, and some instances do not.
func (p Plan) unfinishedTypeEdits() []edit {
	var list editList
	for _, line := range p.Lines {
		i := slices.IndexFunc(line.Change.Old, func(old diff.OldInstance) bool { return old.NewType != "" })
		if i < 0 {
			continue
		}

		group, _ := groupSides(line.Change)
		if _, isEdited := p.findSetting(groupName(group), machineTypeSetting); !isEdited {
			old := line.Change.Old[i]
			types := " from " + old.InstanceType + " to " + shortenValue(old.NewType)
			list.add(editFrame{verb: changeVerb, object: "machineType", before: "change machineType of ", after: types}, groupName(group))
		}
	}
	return list.edits()
}

// imageEdits describes the new AMIs that no edit of spec.image shows: those of quorate.dev/refresh-image and quorate.dev/follow-image,
// and those that the state store already has, and some instances do not.
func (p Plan) imageEdits() []edit {
	launched := map[topology.Ref]string{} // by launch template
	for _, line := range p.Lines {
		if image := line.Change.Field("image"); image != nil && line.Change.Ref.Kind == topology.KindLaunchTemplate {
			launched[line.Change.Ref] = image.Want
		}
	}

	var list editList
	for _, line := range p.Lines {
		group, _ := groupSides(line.Change)
		image := launched[group.LaunchTemplate]
		for _, old := range line.Change.Old {
			image = cmp.Or(image, old.NewImage)
		}
		if image == "" {
			continue
		}

		if _, isEdited := p.findSetting(groupName(group), imageSetting); !isEdited {
			after := " to " + shortenValue(path.Base(image))
			list.add(editFrame{verb: changeVerb, object: imageObject, before: "change the node image of ", after: after}, groupName(group))
		}
	}
	return list.edits()
}

// sshKeyEdits describes a new SSHCredential, which is no setting of the Cluster.
func (p Plan) sshKeyEdits() []edit {
	hasNewKey := func(c diff.Change) bool { return c.Ref.Kind == topology.KindLaunchTemplate && c.Has("keyPair") }
	if !p.anyChange(hasNewKey) {
		return nil
	}
	if _, isNamed := p.findSetting("", "spec.sshKeyName"); isNamed {
		return nil
	}
	return []edit{editOf(changeVerb, "the SSH key")}
}

// annotationEdits names the edited annotations, without those whose effect another edit describes.
func (p Plan) annotationEdits() []edit {
	var edits []edit
	for _, name := range p.EditedAnnotations {
		isDescribed := false
		switch strings.TrimPrefix(name, "quorate.dev/") {
		case "confirm", "paused": // they only say when the other edits are applied
			isDescribed = true
		case "refresh-image":
			isDescribed = len(p.imageEdits()) > 0
		case "kops-version":
			isDescribed = p.kopsVersionChange().isSet()
		case "replace-volume":
			isDescribed = p.anyChange(replacesMember)
		case "rotate-keys":
			isDescribed = p.Rotation.IsSet()
		}

		if !isDescribed {
			edits = append(edits, editOf(changeVerb, name))
		}
	}
	return edits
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

// listEditedSettings returns the changed fields of existing manifests, without those that another edit covers. Images and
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

			if setting.Path == imageSetting || setting.Path == machineTypeSetting {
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

func settingEdits(settings []diff.Setting) []edit {
	var list editList
	for _, setting := range settings {
		field := strings.TrimPrefix(setting.Path, "spec.")

		// All fields of a block, such as kubelet, are one kind.
		block, _, _ := strings.Cut(field, ".")
		frame := editFrame{verb: changeVerb, object: block}
		if setting.Path == imageSetting {
			frame.object = imageObject
		}

		if setting.Group != "" {
			field += " of "
		}
		if setting.Path == imageSetting && setting.Have != "" && setting.Want != "" {
			setting.Have, setting.Want = trimSharedWords(path.Base(setting.Have), path.Base(setting.Want))
		}

		switch {
		case setting.Want == "":
			frame.before = "remove " + field
		case setting.IsOpaque() && setting.Have == "":
			frame.before = "set " + field
		case setting.IsOpaque():
			frame.before = "change " + field
		case setting.Have == "":
			frame.before, frame.after = "set "+field, " to "+shortenValue(setting.Want)
		default:
			have, want := truncateValues(setting.Have, setting.Want, maxValueLength)
			frame.before, frame.after = "change "+field, " from "+have+" to "+want
		}
		list.add(frame, setting.Group)
	}
	return list.edits()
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

// memberEdits names the control-plane nodes that move to another zone, and counts the etcd volumes that are replaced within their zone.
func (p Plan) memberEdits() []edit {
	var edits []edit
	withinZone := 0
	for _, line := range p.Lines {
		member := line.Change.Member
		if member == nil {
			continue
		}

		if line.Change.Has("zone") {
			text := fmt.Sprintf("move the control-plane node in %s to %s", member.From.Zones[0], member.To.Zones[0])
			edits = append(edits, edit{text: text, verb: "move", object: "a control-plane node"})
		} else {
			withinZone++
		}
	}

	if withinZone > 0 {
		edits = append(edits, editOf("replace", printable.Count(withinZone, "etcd volume")))
	}
	return slices.CompactFunc(edits, func(a, b edit) bool { return a.text == b.text }) // the volumes of one node move together
}
