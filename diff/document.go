package diff

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// mostLines is how many differences of a file, or of what a group boots from, are told one by one.
const mostLines = 6

// documentChanges tells how two versions of a file differ, as a reviewer would: by the settings in it. A file
// that says the same in another form differs all the same, for instances compare bytes.
func documentChanges(file, want, have string) []FieldChange {
	if want == have {
		return nil
	}
	c := comparison{file: file}
	w, wantRead := readDocument(want)
	h, haveRead := readDocument(have)
	if wantRead && haveRead {
		c.secret = strings.HasPrefix(nameOf(w), "Secret ") || strings.HasPrefix(nameOf(h), "Secret ")
		if c.walk(nil, w, h); len(c.found) == 0 && strings.HasSuffix(file, "/control/etcd-cluster-spec") {
			return nil // etcd-manager rewrites it with other white space whenever it creates or restores a cluster
		}
	}
	if len(c.found) == 0 {
		return []FieldChange{{Path: "content", Have: lengthOf(have), Want: lengthOf(want), Effect: InPlace}}
	}
	if told := slices.DeleteFunc(slices.Clone(c.found), follows); len(told) > 0 {
		return told
	}
	return c.found
}

// follows says whether a setting only counts or sums up what changed beside it.
func follows(c FieldChange) bool {
	return c.Setting == "metadata.generation" || strings.HasSuffix(c.Setting, ".manifestHash")
}

func lengthOf(text string) string { return fmt.Sprintf("%d bytes", len(text)) }

// readDocument reads all documents of a file into maps, lists and texts. Several are told apart by what they
// describe; one alone is itself.
func readDocument(text string) (any, bool) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	var all []any
	for {
		var node yaml.Node
		if err := decoder.Decode(&node); err != nil {
			if len(all) == 1 {
				return all[0], errors.Is(err, io.EOF)
			}
			return all, errors.Is(err, io.EOF)
		}
		if doc := plain(&node); doc != "" {
			all = append(all, doc)
		}
	}
}

// plain keeps the texts of a document as they are written: 1.10 is no number here.
func plain(node *yaml.Node) any {
	switch node.Kind {
	case yaml.DocumentNode:
		if len(node.Content) > 0 {
			return plain(node.Content[0])
		}
	case yaml.MappingNode:
		fields := map[string]any{}
		for i := 0; i+1 < len(node.Content); i += 2 {
			fields[node.Content[i].Value] = plain(node.Content[i+1])
		}
		return fields
	case yaml.SequenceNode:
		items := []any{}
		for _, item := range node.Content {
			items = append(items, plain(item))
		}
		return items
	}
	return node.Value
}

// comparison collects the differences of one file.
type comparison struct {
	file  string
	found []FieldChange
	// secret is set if the file is one Secret. Among several documents its kind is part of each path.
	secret bool
}

func (c *comparison) walk(at []string, want, have any) {
	w, wantFields := fieldsOf(want)
	h, haveFields := fieldsOf(have)
	if !wantFields || !haveFields {
		if !same(want, have) {
			c.add(at, want, have)
		}
		return
	}
	keys := maps.Clone(w)
	maps.Copy(keys, h)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		c.walk(append(slices.Clone(at), key), w[key], h[key])
	}
}

func same(want, have any) bool { return fmt.Sprint(want) == fmt.Sprint(have) }

// identities are the fields by which the items of a list are known, so that one more does not change all that
// follow.
var identities = []string{"name", "key", "path", "id", "mountPath"}

// fieldsOf are the parts of a value by name; a list has them if all its items do.
func fieldsOf(value any) (map[string]any, bool) {
	if fields, ok := value.(map[string]any); ok {
		return fields, true
	}
	items, _ := value.([]any)
	named := map[string]any{}
	for _, item := range items {
		if name := nameOf(item); name != "" {
			named[name] = item
		}
	}
	return named, len(items) > 0 && len(named) == len(items)
}

func nameOf(item any) string {
	fields, _ := item.(map[string]any)
	if metadata, ok := fields["metadata"].(map[string]any); ok {
		return fmt.Sprintf("%v %v", fields["kind"], metadata["name"])
	}
	for _, key := range identities {
		if name, ok := fields[key].(string); ok {
			return name
		}
	}
	return ""
}

func (c *comparison) add(at []string, want, have any) {
	w, _ := want.([]any)
	h, _ := have.([]any)
	if len(w) > 0 && len(h) > 0 && slices.Contains(at, "args") && !hidden.MatchString(fmt.Sprint(w, h)) {
		want, have = without(w, h), without(h, w) // of a command line, only the flags that differ
	}
	where := at
	if c.secret {
		where = []string{"Secret"}
	}
	change := FieldChange{Setting: strings.Join(at, "."), Have: told(where, have), Want: told(where, want), Effect: InPlace}
	change.Topic, change.Path = c.name(change.Setting)
	if change.Have == change.Want && change.Have != "" {
		change.Want += ", changed"
	}
	if have, want := pin.ReplaceAllString(change.Have, ""), pin.ReplaceAllString(change.Want, ""); have != want {
		change.Have = have
		change.Want = want
	}
	if len(at) > 0 && at[len(at)-1] == "image" {
		c.image(&change)
	}
	if !slices.ContainsFunc(c.found, func(f FieldChange) bool {
		return f.Path == change.Path && f.Have == change.Have && f.Want == change.Want
	}) {
		c.found = append(c.found, change)
	}
}

// pin is the digest of an image, which is told only if nothing else differs.
var pin = regexp.MustCompile(`@sha256:[0-9a-f]{64}`)

func without(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return same(item, other) })
	})
}

// image tells another version of an image by its tag.
func (c *comparison) image(change *FieldChange) {
	repository, from, _ := strings.Cut(path.Base(change.Have), ":")
	now, to, tagged := strings.Cut(path.Base(change.Want), ":")
	if !tagged || repository != now || from == to {
		return
	}
	topic, which := subject(c.file)
	if which != repository {
		which += " " + repository
	}
	change.Topic, change.Path = cmp.Or(topic, repository), printable.Line(topic+" "+which)
	change.Have = strings.TrimPrefix(from, "v")
	change.Want = strings.TrimPrefix(to, "v")
}

// hidden names what may be a secret, as a field or inside of a text.
var hidden = regexp.MustCompile(`(?i)password|passwd|token|secret|key|credential|privatematerial|user-?data|-----BEGIN|^content$`)

// told formats a value for display. What may be a secret is not shown, and of what has parts only how many.
func told(at []string, value any) string {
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
		return told(at, strings.Join(texts, ", "))
	case string:
		address := slices.Contains([]string{keyStore, secretStore}, strings.Join(at, ".")) // of secrets, and none itself
		if !address && (hidden.MatchString(value) || slices.ContainsFunc(at, hidden.MatchString)) {
			return "(not shown)"
		}
		return value
	}
	return fmt.Sprint(value)
}

const kubernetes = "Kubernetes"

// names are what users call the settings that they change most, by how their paths begin in the files that
// kops writes. A name that stands earlier is told first.
var names = []struct{ path, name string }{
	{"KubernetesVersion", kubernetes},
	{"spec.kubernetesVersion", kubernetes},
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

func (c *comparison) name(whole string) (topic, label string) {
	for _, n := range names {
		if whole == n.path {
			return n.name, n.name
		}
		if rest, below := strings.CutPrefix(whole, n.path+"."); below {
			return n.name, n.name + " " + rest
		}
	}
	topic, which := subject(c.file)
	return topic, cmp.Or(printable.Line(topic+" "+which+" "+whole), "content")
}

// subject is what a file is about, where its name tells.
func subject(file string) (topic, which string) {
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

// follow are settings that change with others: they are told only if nothing else is.
var follow = regexp.MustCompile(`^(Assets\b|spec\.addons\..*\.manifestHash$|channelsManifest$)`)

// brief tells the differences that say most, and counts the others. What only repeats another version of
// Kubernetes is no difference of its own.
func brief(changes []FieldChange) []FieldChange {
	version := slices.IndexFunc(changes, func(f FieldChange) bool { return f.Topic == kubernetes })
	repeats := func(f FieldChange) bool {
		if version < 0 || f.Topic == kubernetes || changes[version].Have == "" {
			return false
		}
		return strings.ReplaceAll(f.Have, changes[version].Have, changes[version].Want) == f.Want
	}
	told := slices.DeleteFunc(slices.Clone(changes), func(f FieldChange) bool { return f.Effect == InPlace && (follow.MatchString(f.Setting) || repeats(f)) })
	if len(told) == 0 {
		told = slices.Clone(changes)
	}
	slices.SortStableFunc(told, func(a, b FieldChange) int { return importance(a) - importance(b) })
	if more := len(told) - mostLines; more > 0 {
		told = append(told[:mostLines], FieldChange{Path: printable.More(more), Effect: InPlace})
	}
	return told
}

func importance(f FieldChange) int {
	if f.Effect == Forbid {
		return -1
	}
	at := slices.IndexFunc(names, func(n struct{ path, name string }) bool { return f.Topic == n.name })
	if at < 0 {
		return len(names)
	}
	return at
}

// bootChanges are the differences in what the instances of a group boot from.
func bootChanges(want, have topology.AutoScalingGroup) []FieldChange {
	if want.BootFilesPending != "" {
		return []FieldChange{{Path: "bootFiles", Have: "as they are", Want: "not known yet: " + want.BootFilesPending, Effect: InPlace}}
	}
	return brief(fileChanges(want.BootFiles, have.BootFiles))
}

func fileChanges(want, have []topology.BootFile) (all []FieldChange) {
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
