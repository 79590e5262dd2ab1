package diff

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// maxListedChanges is how many differences are listed for a file, or for all files that a group's instances boot from. The rest
// are only counted.
const maxListedChanges = 6

// documentChanges compares two versions of a YAML file, and returns one change for each setting that differs. If the files
// cannot be parsed or differ only in formatting, it returns a single "content" change, because instances compare the files byte
// by byte.
func documentChanges(file, want, have string) []FieldChange {
	if want == have {
		return nil
	}

	differ := documentDiff{file: file}
	wantDocument, wantOK := readDocument(want)
	haveDocument, haveOK := readDocument(have)
	if wantOK && haveOK {
		differ.isSecret = isSecretObject(wantDocument) || isSecretObject(haveDocument)
		differ.diffValues(nil, wantDocument, haveDocument)
		if len(differ.changes) == 0 && strings.HasSuffix(file, "/control/etcd-cluster-spec") {
			return nil // etcd-manager reformats this file whenever it creates or restores a cluster
		}
	}

	if len(differ.changes) == 0 {
		return []FieldChange{{Path: "content", Have: formatLength(have), Want: formatLength(want), Effect: InPlace}}
	}
	if significant := slices.DeleteFunc(slices.Clone(differ.changes), isDerivedSetting); len(significant) > 0 {
		return significant
	}
	return differ.changes
}

func isSecretObject(document any) bool { return strings.HasPrefix(itemName(document), "Secret ") }

// isDerivedSetting reports whether a setting is a generation counter or a hash, which only changes because other settings did.
func isDerivedSetting(c FieldChange) bool {
	return c.Setting == "metadata.generation" || strings.HasSuffix(c.Setting, ".manifestHash")
}

func formatLength(text string) string { return fmt.Sprintf("%d bytes", len(text)) }

// readDocument parses a YAML file into maps, slices and strings, and reports whether it is valid. A file with one document
// yields that document. A file with several yields a slice of them.
func readDocument(text string) (document any, valid bool) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	var all []any
	for {
		var node yaml.Node
		if err := decoder.Decode(&node); err != nil {
			valid = errors.Is(err, io.EOF)
			break
		}
		if doc := decodeNode(&node); doc != "" {
			all = append(all, doc)
		}
	}

	if len(all) == 1 {
		return all[0], valid
	}
	return all, valid
}

// decodeNode converts a YAML node into maps, slices and strings. Scalars stay strings, so that version 1.10 does not become
// 1.1.
func decodeNode(node *yaml.Node) any {
	switch node.Kind {
	case yaml.DocumentNode:
		if len(node.Content) > 0 {
			return decodeNode(node.Content[0])
		}
	case yaml.MappingNode:
		fields := map[string]any{}
		for i := 0; i+1 < len(node.Content); i += 2 { // keys and values alternate
			key := node.Content[i].Value
			fields[key] = decodeNode(node.Content[i+1])
		}
		return fields
	case yaml.SequenceNode:
		items := []any{}
		for _, item := range node.Content {
			items = append(items, decodeNode(item))
		}
		return items
	}
	return node.Value
}

// A documentDiff collects the differences between two versions of one file.
type documentDiff struct {
	file    string
	changes []FieldChange
	// isSecret is set if the file is a single Kubernetes Secret. In a file with several documents, each path includes the kind
	// instead.
	isSecret bool
}

// diffValues recursively compares the values at keyPath, and records a change for each leaf that differs.
func (c *documentDiff) diffValues(keyPath []string, want, have any) {
	wantChildren, wantHasChildren := namedChildren(want)
	haveChildren, haveHasChildren := namedChildren(have)
	if !wantHasChildren || !haveHasChildren {
		if !equalAsText(want, have) {
			c.addChange(keyPath, want, have)
		}
		return
	}

	for _, key := range unionKeys(wantChildren, haveChildren) {
		childPath := append(slices.Clone(keyPath), key)
		c.diffValues(childPath, wantChildren[key], haveChildren[key])
	}
}

func equalAsText(want, have any) bool { return fmt.Sprint(want) == fmt.Sprint(have) }

// identityKeys are the fields that identify a list item. Items are matched by identity instead of position, so that inserting
// one does not report all later items as changed.
var identityKeys = []string{"name", "key", "path", "id", "mountPath"}

// namedChildren returns the fields of a map, or the items of a list by name. It returns false for a scalar, an empty list, or a
// list in which not every item has a unique name.
func namedChildren(value any) (map[string]any, bool) {
	if fields, ok := value.(map[string]any); ok {
		return fields, true
	}

	items, _ := value.([]any)
	named := map[string]any{}
	for _, item := range items {
		if name := itemName(item); name != "" {
			named[name] = item
		}
	}
	return named, len(items) > 0 && len(named) == len(items)
}

// itemName returns "KIND NAME" for a Kubernetes object, and otherwise the value of the first of the identityKeys, or "".
func itemName(item any) string {
	fields, _ := item.(map[string]any)
	if metadata, ok := fields["metadata"].(map[string]any); ok {
		return fmt.Sprintf("%v %v", fields["kind"], metadata["name"])
	}
	for _, key := range identityKeys {
		if name, ok := fields[key].(string); ok {
			return name
		}
	}
	return ""
}

// addChange records that the setting at keyPath differs, with both values formatted for display. Duplicates are dropped.
func (c *documentDiff) addChange(keyPath []string, want, have any) {
	wantItems, _ := want.([]any)
	haveItems, _ := have.([]any)
	isArgList := len(wantItems) > 0 && len(haveItems) > 0 && slices.Contains(keyPath, "args")
	if isArgList && !secretPattern.MatchString(fmt.Sprint(wantItems, haveItems)) {
		// Show only the command-line flags that differ.
		want = subtractItems(wantItems, haveItems)
		have = subtractItems(haveItems, wantItems)
	}

	displayPath := keyPath
	if c.isSecret {
		// This path matches secretPattern, so formatSetting hides every value.
		displayPath = []string{"Secret"}
	}
	change := FieldChange{
		Setting: strings.Join(keyPath, "."),
		Have:    formatSetting(displayPath, have),
		Want:    formatSetting(displayPath, want),
		Effect:  InPlace,
	}
	change.Topic, change.Path = c.labelSetting(change.Setting)

	// Values that are hidden or only counted can look the same although they differ.
	if change.Have == change.Want && change.Have != "" {
		change.Want += changedSuffix
	}

	haveWithoutDigest := imageDigestPattern.ReplaceAllString(change.Have, "")
	wantWithoutDigest := imageDigestPattern.ReplaceAllString(change.Want, "")
	if haveWithoutDigest != wantWithoutDigest {
		change.Have = haveWithoutDigest
		change.Want = wantWithoutDigest
	}
	if len(keyPath) > 0 && keyPath[len(keyPath)-1] == "image" {
		c.labelImageTagChange(&change)
	}

	isDuplicate := slices.ContainsFunc(c.changes, func(f FieldChange) bool {
		return f.Path == change.Path && f.Have == change.Have && f.Want == change.Want
	})
	if !isDuplicate {
		c.changes = append(c.changes, change)
	}
}

const (
	// hiddenValue stands for a value that may be a secret.
	hiddenValue = "(not shown)"
	// changedSuffix is appended to a new value that would otherwise look like the old one.
	changedSuffix = ", changed"
)

// imageDigestPattern matches the digest of a container image. Digests are only shown if nothing else in the value differs.
var imageDigestPattern = regexp.MustCompile(`@sha256:[0-9a-f]{64}`)

func subtractItems(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return equalAsText(item, other) })
	})
}

// labelImageTagChange rewrites a change to a new tag of the same container image, so that it shows the component and the two
// versions instead of the full image names. Other image changes are left alone.
func (c *documentDiff) labelImageTagChange(change *FieldChange) {
	repository, from, _ := strings.Cut(path.Base(change.Have), ":")
	wantRepository, to, tagged := strings.Cut(path.Base(change.Want), ":")
	if !tagged || repository != wantRepository || from == to {
		return
	}

	topic, component := fileTopic(c.file)
	if component != repository {
		component += " " + repository
	}
	change.Topic = cmp.Or(topic, repository)
	change.Path = printable.Line(topic + " " + component)
	change.Have = strings.TrimPrefix(from, "v")
	change.Want = strings.TrimPrefix(to, "v")
}

// secretPattern matches field names and values that may contain a secret.
var secretPattern = regexp.MustCompile(`(?i)password|passwd|token|secret|key|credential|privatematerial|user-?data|-----BEGIN|^content$`)

// formatSetting formats the value of the setting at keyPath for display. Possible secrets are hidden. For a map, or a list of
// anything but strings, only the number of entries is shown.
func formatSetting(keyPath []string, value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case map[string]any:
		return printable.Count(len(value), "setting")
	case []any:
		var texts []string
		for _, item := range value {
			text, ok := item.(string)
			if !ok {
				return printable.Count(len(value), "entry", "entries")
			}
			texts = append(texts, text)
		}
		return formatSetting(keyPath, strings.Join(texts, ", "))
	case string:
		if mayBeSecret(keyPath, value) {
			return hiddenValue
		}
		return value
	}
	return fmt.Sprint(value)
}

func mayBeSecret(keyPath []string, value string) bool {
	// These two settings say where secrets are stored, and are not secret themselves.
	if setting := strings.Join(keyPath, "."); setting == keyStoreSetting || setting == secretStoreSetting {
		return false
	}
	return secretPattern.MatchString(value) || slices.ContainsFunc(keyPath, secretPattern.MatchString)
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
func (c *documentDiff) labelSetting(setting string) (topic, label string) {
	for _, known := range settingLabels {
		if setting == known.path {
			return known.name, known.name
		}
		if rest, below := strings.CutPrefix(setting, known.path+"."); below {
			return known.name, known.name + " " + rest
		}
	}

	topic, component := fileTopic(c.file)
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
