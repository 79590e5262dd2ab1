package diff

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// changedSuffix is appended to a new value that would otherwise look like the old one.
const changedSuffix = ", changed"

// documentChanges compares two versions of a YAML file, and returns one change for each setting that differs. If the files
// cannot be parsed or differ only in formatting, it returns a single "content" change, because instances compare the files byte
// by byte.
func documentChanges(file, want, have string) []FieldChange {
	if want == have {
		return nil
	}

	differ := documentDiff{file: file}
	wantDocument, wantOK := yamldoc.Parse(want)
	haveDocument, haveOK := yamldoc.Parse(have)
	if wantOK && haveOK {
		differ.isSecret = isSecretObject(wantDocument) || isSecretObject(haveDocument)
		for _, edit := range (manifest.Edit{Old: haveDocument, New: wantDocument}).Leaves(yamldoc.NamedChildren) {
			if !yamldoc.EqualAsText(edit.New, edit.Old) {
				differ.addChange(edit.Path, edit.New, edit.Old)
			}
		}
		if len(differ.changes) == 0 && strings.HasSuffix(file, "/control/etcd-cluster-spec") {
			return nil // etcd-manager reformats this file whenever it creates or restores a cluster
		}
	}

	if len(differ.changes) == 0 {
		return []FieldChange{{Path: "content", Have: formatLength(have), Want: formatLength(want), Effect: InPlace}}
	}
	if significant := slices.DeleteFunc(slices.Clone(differ.changes), isGenerationOrHash); len(significant) > 0 {
		return significant
	}
	return differ.changes
}

func isSecretObject(document any) bool {
	return strings.HasPrefix(yamldoc.ItemName(document), "Secret ")
}

// isGenerationOrHash reports whether a setting is a generation counter or a hash, which only changes because other settings did.
func isGenerationOrHash(c FieldChange) bool {
	return c.Setting == "metadata.generation" || strings.HasSuffix(c.Setting, ".manifestHash")
}

func formatLength(text string) string { return fmt.Sprintf("%d bytes", len(text)) }

// usersAddon is the addon in which kops installs the Kubernetes objects among the manifests.
const usersAddon = "cluster-addons.kops.k8s.io"

// A documentDiff collects the differences between two versions of one file.
type documentDiff struct {
	file    string
	changes []FieldChange
	// isSecret is set if the file is a single Kubernetes Secret. In a file with several documents, each path includes the kind
	// instead.
	isSecret bool
}

// addChange records that the setting at keyPath differs, with both values formatted for display. Duplicates are dropped.
func (d *documentDiff) addChange(keyPath []string, want, have any) {
	if slices.Contains(keyPath, "args") {
		want, have = withoutCommonArgs(want, have)
	}

	displayPath := keyPath
	switch {
	case d.isSecret:
		displayPath = []string{"Secret"} // every value at this path is hidden
	case len(keyPath) > 0 && keyPath[0] == "Assets":
		want, have = listAssetNames(want), listAssetNames(have)
	case !strings.Contains(d.file, usersAddon):
		// kops makes the arguments and the ConfigMaps of its own addons from fields that the plan shows anyway.
		displayPath = slices.DeleteFunc(slices.Clone(keyPath), func(key string) bool { return key == "args" || key == "data" })
	}
	change := FieldChange{
		Setting: strings.Join(keyPath, "."),
		Have:    redact.Summary(displayPath, have),
		Want:    redact.Summary(displayPath, want),
		Effect:  InPlace,
	}
	change.Topic, change.Path = labelSetting(d.file, change.Setting)

	// Values that are hidden or only counted can look the same although they differ.
	if change.Have == change.Want && change.Have != "" {
		change.Want += changedSuffix
	}

	change = withoutImageDigests(change)
	if len(keyPath) > 0 && keyPath[len(keyPath)-1] == "image" {
		change = withImageTagLabel(d.file, change)
	}

	isDuplicate := slices.ContainsFunc(d.changes, func(f FieldChange) bool {
		return f.Path == change.Path && f.Have == change.Have && f.Want == change.Want
	})
	if !isDuplicate {
		d.changes = append(d.changes, change)
	}
}

// listAssetNames reduces nodeup's list of downloads, each HASH@URL, to HASH@FILE. The address of a mirror may hold a secret.
func listAssetNames(assets any) (names []any) {
	for _, asset := range yamldoc.AsList(assets) {
		hash, address, _ := strings.Cut(fmt.Sprint(asset), "@")
		address, _, _ = strings.Cut(address, "?")
		names = append(names, hash+"@"+path.Base(address))
	}
	return names
}

// withoutCommonArgs reduces two lists of command-line arguments to those that differ. Other values are returned unchanged.
func withoutCommonArgs(want, have any) (onlyWant, onlyHave any) {
	wantItems, _ := want.([]any)
	haveItems, _ := have.([]any)
	if len(wantItems) == 0 || len(haveItems) == 0 {
		return want, have
	}

	// A secret is recognized by its flag, which both lists may have in common.
	if redact.MentionsSecret(fmt.Sprint(wantItems, haveItems)) {
		return want, have
	}
	return yamldoc.Subtract(wantItems, haveItems), yamldoc.Subtract(haveItems, wantItems)
}

// bootChanges returns a summary of the differences in the files that a group's instances boot from, or one placeholder change if
// their desired content is not known yet.
func bootChanges(want, have topology.AutoScalingGroup) []FieldChange {
	if want.BootFilesPending != "" {
		return []FieldChange{{
			Path:   "bootFiles",
			Have:   "as they are",
			Want:   "not known yet: " + want.BootFilesPending,
			Effect: InPlace,
		}}
	}
	return summarizeChanges(fileChanges(want.BootFiles, have.BootFiles))
}

// fileChanges compares each file in want with the file of the same path in have. Files that are only in have are ignored.
func fileChanges(want, have []topology.BootFile) []FieldChange {
	var all []FieldChange
	for _, file := range want {
		i := slices.IndexFunc(have, func(f topology.BootFile) bool { return f.Path == file.Path })
		if i < 0 {
			all = append(all, FieldChange{Path: path.Base(file.Path), Want: "made", Effect: InPlace})
			continue
		}
		all = append(all, documentChanges(file.Path, file.Content, have[i].Content)...)
	}
	return all
}

// imageDigestPattern matches the digest of a container image.
var imageDigestPattern = regexp.MustCompile(`@sha256:[0-9a-f]{64}`)

// withoutImageDigests removes the image digests from both values, unless nothing else in them differs.
func withoutImageDigests(change FieldChange) FieldChange {
	have := imageDigestPattern.ReplaceAllString(change.Have, "")
	want := imageDigestPattern.ReplaceAllString(change.Want, "")
	if have != want {
		change.Have = have
		change.Want = want
	}
	return change
}

// withImageTagLabel rewrites a change to a new tag of the same container image, so that it shows the component and the two
// versions instead of the full image names. Other image changes are left alone.
func withImageTagLabel(file string, change FieldChange) FieldChange {
	repository, from, _ := strings.Cut(path.Base(change.Have), ":")
	wantRepository, to, tagged := strings.Cut(path.Base(change.Want), ":")
	if !tagged || repository != wantRepository || from == to {
		return change
	}

	topic, component := fileTopic(file)
	if component != repository {
		component += " " + repository
	}
	change.Topic = cmp.Or(topic, repository)
	change.Path = printable.Line(topic + " " + component)
	change.Have = strings.TrimPrefix(from, "v")
	change.Want = strings.TrimPrefix(to, "v")
	return change
}

const kubernetesTopic = "Kubernetes"

// A settingLabel is the name by which users know the settings below a path, in the files that kops writes.
type settingLabel struct {
	path string
	name string
}

// settingLabels are in the order in which changes are listed.
var settingLabels = []settingLabel{
	{"KubernetesVersion", kubernetesTopic},
	{"spec.kubernetesVersion", kubernetesTopic},
	{"KubeletConfig", "kubelet"},
	{"spec.kubelet", "kubelet"},
	{"APIServerConfig.KubeAPIServer", "API server"},
	{"spec.kubeAPIServer", "API server"},
	{"ControlPlaneConfig.KubeControllerManager", "controller manager"},
	{"spec.kubeControllerManager", "controller manager"},
	{"ControlPlaneConfig.KubeScheduler", "scheduler"},
	{"spec.kubeScheduler", "scheduler"},
	{"KubeProxy", "kube-proxy"},
	{"spec.kubeProxy", "kube-proxy"},
	{"containerdConfig.version", "containerd"},
	{"containerdConfig", "containerd"},
	{"spec.containerd.version", "containerd"},
	{"spec.containerd", "containerd"},
	{"spec.etcdClusters", "etcd"},
	{"spec.addons", "addon"},
	{"memberCount", "etcd members"},
	{"etcdVersion", "etcd"},
}

// labelSetting returns the component that a setting configures, and the label under which the setting is displayed.
func labelSetting(file, setting string) (topic, label string) {
	for _, known := range settingLabels {
		if setting == known.path {
			return known.name, known.name
		}
		if rest, below := strings.CutPrefix(setting, known.path+"."); below {
			return known.name, known.name + " " + rest
		}
	}

	topic, component := fileTopic(file)
	return topic, cmp.Or(printable.Line(topic+" "+component+" "+setting), "content")
}

// fileTopic derives from the path of a state store file what it configures, such as ("addon", "coredns") or ("etcd", "main").
// Both results are empty for other files.
func fileTopic(file string) (topic, component string) {
	folder, name := path.Split(file)
	switch {
	case file == "kops-version.txt":
		return "kops", ""
	case strings.HasPrefix(file, "addons/") && folder != "addons/":
		addon, _, _ := strings.Cut(path.Base(folder), ".addons.k8s.io")
		return "addon", addon
	case folder == "manifests/etcd/":
		etcd, _, _ := strings.Cut(name, "-")
		return "etcd", etcd
	}
	return "", ""
}

// maxListedChanges is how many differences are listed for a file, or for all files that a group's instances boot from. The rest
// are only counted.
const maxListedChanges = 6

// derivedSettingPattern matches the settings that change as a consequence of others. They are only listed if nothing else is.
var derivedSettingPattern = regexp.MustCompile(`^(Assets\b|spec\.addons\..*\.manifestHash$|channelsManifest$)`)

// summarizeChanges returns the most important changes, up to maxListedChanges, followed by a count of the rest. It leaves out
// derived settings and values that merely repeat the new Kubernetes version, unless nothing else would remain.
func summarizeChanges(changes []FieldChange) []FieldChange {
	var version FieldChange
	if i := slices.IndexFunc(changes, func(f FieldChange) bool { return f.Topic == kubernetesTopic }); i >= 0 {
		version = changes[i]
	}
	repeatsVersion := func(f FieldChange) bool {
		if version.Have == "" || f.Topic == kubernetesTopic {
			return false
		}
		return strings.ReplaceAll(f.Have, version.Have, version.Want) == f.Want
	}

	listed := slices.DeleteFunc(slices.Clone(changes), func(f FieldChange) bool {
		return f.Effect == InPlace && (derivedSettingPattern.MatchString(f.Setting) || repeatsVersion(f))
	})
	if len(listed) == 0 {
		listed = slices.Clone(changes)
	}

	slices.SortStableFunc(listed, func(a, b FieldChange) int { return displayRank(a) - displayRank(b) })
	if more := len(listed) - maxListedChanges; more > 0 {
		listed = append(listed[:maxListedChanges], FieldChange{Path: printable.AndMore(more), Effect: InPlace})
	}
	return listed
}

// displayRank orders changes for display: forbidden ones first, then by their position in settingLabels, then all others.
func displayRank(f FieldChange) int {
	if f.Effect == Forbid {
		return -1
	}
	at := slices.IndexFunc(settingLabels, func(label settingLabel) bool { return f.Topic == label.name })
	if at < 0 {
		return len(settingLabels)
	}
	return at
}
