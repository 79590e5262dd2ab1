package diff

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
)

const (
	// hiddenValue stands for a value that may be a secret.
	hiddenValue = "(not shown)"
	// changedSuffix is appended to a new value that would otherwise look like the old one.
	changedSuffix = ", changed"
)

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

	isNamedSecret := slices.ContainsFunc(keyPath, secretPattern.MatchString) || slices.ContainsFunc(keyPath, secretKeyPattern.MatchString)
	return isNamedSecret || secretPattern.MatchString(value) || redactText(value) != value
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
