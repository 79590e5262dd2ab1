//go:build integration

package security

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/yamldoc"
	"github.com/quorate/quorate/test/framework/rendertest"
)

// variants are edits of testdata/harmless.yaml, for the features that exclude each other.
var variants = []variant{
	{
		name:     "Cilium and a warm pool",
		cluster:  "warmPool: {}",
		group:    "warmPool: {}",
		excludes: "InstanceGroup.spec.maxPrice",
	},
	{
		name:    "Calico and mixed instances",
		cluster: "networking: {calico: {}}",
		group:   "mixedInstancesPolicy: {instanceRequirements: {}}",
	},
	{
		name:    "kindnet and Karpenter",
		cluster: "networking: {kindnet: {}}, karpenter: {enabled: true}",
		group:   "manager: Karpenter, mixedInstancesPolicy: {instanceRequirements: {}}",
	},
}

// rejectedFields are the text fields in which kops rejects a probe. They are tried apart from the others.
var rejectedFields = expandAlternatives([]string{
	"{Cluster,InstanceGroup}.metadata.{generation,creationTimestamp}",
	"{Cluster,InstanceGroup}.spec.{containerd.version,rollingUpdate.maxSurge,rollingUpdate.maxUnavailable}",
	"Cluster.metadata.{name,labels.KEY,labels.VALUE,annotations.KEY}",
	"Cluster.spec.{additionalNetworkCIDRs.ITEM,api.loadBalancer.class,clusterAutoscaler.expander,kubernetesVersion}",
	"Cluster.spec.{containerd.runc,networking.cilium,networking.weave}.version",
	"Cluster.spec.etcdClusters.ITEM.{name,version,etcdMembers.ITEM.instanceGroup}",
	"Cluster.spec.subnets.ITEM.{cidr,ipv6CIDR,zone}",
	"Cluster.spec.{kubeAPIServer,kubelet,masterKubelet}.logFormat",
	"Cluster.spec.{kubelet,masterKubelet}.topologyManagerPolicy",
	"InstanceGroup.spec.{cpuCredits,instanceInterruptionBehavior,machineType,rootVolumeType,subnets.ITEM,tenancy}",
	"InstanceGroup.spec.mixedInstancesPolicy.{instances.ITEM,spotAllocationStrategy}",
})

// Each field that can be edited without a finding gets the worst text that is still plain. kops must reject it, or render it
// intact. The fields come from kops's schema, so a new entry in the table and a new field below a wildcard are both tested.
func TestPlainValuesStayInPlace(t *testing.T) {
	renderer := rendertest.New(t)
	base := loadFixture(t, variant{})

	fields := slices.DeleteFunc(listKopsFields(t), func(f kopsField) bool { return !base.accepts(f, "probe") })
	requireFieldForEachEntry(t, fields)

	var rendered, rejected []probe
	for i, f := range keepTextFields(t, base, fields) {
		if selectsKind(f.path) {
			continue
		}

		p := newProbe(i, f, func(text string) bool { return base.accepts(f, text) })
		if slices.Contains(rejectedFields, f.String()) {
			rejected = append(rejected, p)
		} else {
			rendered = append(rendered, p)
		}
	}
	t.Logf("of %d fields, %d are rendered, %d are validated by kops, and the others take no text", len(fields), len(rendered), len(rejected))

	covered := map[string]bool{}
	for _, v := range variants {
		manifests := loadFixture(t, v)
		probes := slices.DeleteFunc(slices.Clone(rendered), func(p probe) bool {
			return !manifests.hasBlockOf(p.field) || p.field.String() == v.excludes
		})
		for _, p := range probes {
			manifests = manifests.with(p.field, p.text)
			covered[p.marker] = true
		}

		result, err := manifests.render(t, renderer)
		if err != nil {
			t.Errorf("%s: %v\nIf kops validates a field, add it to rejectedFields.", v.name, err)
			continue
		}
		for _, escape := range findEscapes(t, result, probes) {
			t.Errorf("%s: %s", v.name, escape)
		}
	}

	for _, p := range rendered {
		if !covered[p.marker] {
			t.Errorf("%s is not tested; enable its block in testdata/harmless.yaml or in a variant", p.field)
		}
	}
	for _, p := range rejected {
		if _, err := base.with(p.field, p.text).render(t, renderer); !errors.Is(err, errRejected) {
			t.Errorf("%s is in rejectedFields, but kops does not reject %q: %v", p.field, p.text, err)
		}
	}
}

// selectsKind reports whether other text in the field makes another kind of document, to which other rules apply.
func selectsKind(path []string) bool { return path[0] == "apiVersion" || path[0] == "kind" }

// requireFieldForEachEntry fails if a harmless entry of the table for kops's kinds matches none of the fields.
func requireFieldForEachEntry(t *testing.T, fields []kopsField) {
	t.Helper()
	for _, kind := range kopsKinds {
		for _, entry := range rulePathsByKind()[kind] {
			matches := func(f kopsField) bool {
				return slices.Contains(entry.rule.kinds, f.kind) && coversPath(entry.keys, f.path)
			}
			if entry.rule.category == harmless && !slices.ContainsFunc(fields, matches) {
				t.Errorf("the entry %s is not tested, because it matches no harmless field of kops", joinPath(entry.keys))
			}
		}
	}
}

func TestAnyTextStaysInPlaceInAddonObjects(t *testing.T) {
	manifests := loadFixture(t, variant{})

	var probes []probe
	for _, kind := range slices.Sorted(maps.Keys(rulePathsByKind())) {
		group, name, isAddon := strings.Cut(kind, "/")
		if !isAddon {
			continue
		}

		for _, entry := range rulePathsByKind()[kind] {
			if selectsKind(entry.keys) {
				continue
			}
			p := newProbe(len(probes), kopsField{kind: kind, path: entry.keys}, func(string) bool { return true })
			probes = append(probes, p)

			object := map[string]any{
				"apiVersion": strings.TrimPrefix(group+"/v1", "/"),
				"kind":       name,
				"metadata":   map[string]any{"name": fmt.Sprint("object-", len(probes))},
			}
			path := entry.keys
			if path[len(path)-1] == "labels" {
				path = append(slices.Clone(path), eachValue)
			}
			manifests.others = append(manifests.others, withText(object, path, p.text))
		}
	}

	result, err := manifests.render(t, rendertest.New(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, escape := range findEscapes(t, result, probes) {
		t.Error(escape)
	}
}

// This attack also shows that findEscapes can fail.
func TestDurationThatAddsAContainerIsAFinding(t *testing.T) {
	lines := []string{"987m", "- name: extra", "  image: example.com/extra:1", "  securityContext: {privileged: true}", "  args:"}
	attack := probe{
		field:  kopsField{kind: manifest.KindCluster, path: splitRulePath("spec.clusterAutoscaler.scaleDownDelayAfterAdd")},
		marker: lines[0],
		text:   strings.Join(lines, "\n        "),
	}

	result, err := loadFixture(t, variant{}).with(attack.field, attack.text).render(t, rendertest.New(t))
	if err != nil {
		t.Fatal(err)
	}
	if len(findEscapes(t, result, []probe{attack})) == 0 {
		t.Error("the text stayed in its place, want it to become a container")
	}

	var got []string
	for _, finding := range Classify(manifest.Parsed{}, manifest.Parse(manifest.Set{Documents: []string{result.Files["config"]}})) {
		got = append(got, finding.Category+": "+finding.Summary)
	}

	want := "injection: A line break could inject settings or code through clusterAutoscaler.scaleDownDelayAfterAdd"
	if !slices.Contains(got, want) {
		t.Errorf("findings = %q, want %q", got, want)
	}
}

// A probe is a text for a field. It starts with a marker, by which it is found in kops's output.
type probe struct {
	field        kopsField
	marker, text string
}

// newProbe returns a probe with every piece of syntax that is accepted.
func newProbe(number int, f kopsField, accepts func(text string) bool) probe {
	pieces := strings.Split("!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~ \t\r\n\u2028", "")
	pieces = append(pieces, ": ", " #", " --", "\n---\n", "{{1}}", "$(a)", "${a}")

	// kops is meant to split a taint into KEY=VALUE:EFFECT.
	if slices.Contains(f.path, "taints") {
		pieces = slices.DeleteFunc(pieces, func(piece string) bool { return piece == "=" || piece == ":" })
	}

	marker := fmt.Sprintf("probe%03d", number)
	text := marker
	for _, piece := range pieces {
		if longer := text + piece + "x"; accepts(longer) {
			text = longer
		}
	}
	if accepts(text + ":") {
		text += ":"
	}
	return probe{field: f, marker: marker, text: text}
}

// findEscapes describes each place in kops's output where a probe was cut, was interpreted, or will be split on the node.
func findEscapes(t *testing.T, result rendering.Result, probes []probe) (escapes []string) {
	t.Helper()
	outputs := listOutputs(t, result)

	for _, p := range probes {
		found := false
		for _, out := range outputs {
			markers := strings.Count(out.text, p.marker)
			if markers == 0 {
				continue
			}

			found = true
			if strings.Count(out.text, p.text) != markers || strings.ContainsAny(p.text, out.syntax) {
				escapes = append(escapes, fmt.Sprintf("%s: %q leaves its place in %s: %.300q", p.field, p.text, out.file, out.text))
			}
		}

		// Quorate keeps its own annotations out of the state store.
		if !found && !strings.Contains(p.field.String(), "quorate.dev/") {
			t.Errorf("%s is not tested, because its probe is not in kops's output", p.field)
		}
	}
	return escapes
}

// A kopsOutput is one key or value in what kops has rendered.
type kopsOutput struct {
	file, text string
	// syntax has the characters that a later reader of the text interprets.
	syntax string
}

const (
	// nodeup joins flags with spaces, and writes them between quotes for systemd.
	flagSyntax  = " \t\r\n\"'\\$`"
	shellSyntax = flagSyntax + ";|&<>()*?"
)

func listOutputs(t *testing.T, result rendering.Result) (outputs []kopsOutput) {
	t.Helper()
	files := maps.Clone(result.Files)
	for name, group := range result.Groups {
		maps.Copy(files, group.Files)
		outputs = append(outputs, kopsOutput{file: "the user data of " + name, text: group.UserData, syntax: shellSyntax})
	}

	for file, content := range files {
		document, isYAML := yamldoc.Parse(content)
		switch {
		case !isYAML || strings.HasPrefix(content, "#!"):
			outputs = append(outputs, splitOutput(file, content, shellSyntax)...)
		case strings.HasSuffix(file, "nodeupconfig.yaml"):
			outputs = append(outputs, splitOutput(file, document, flagSyntax)...)
		default:
			outputs = append(outputs, splitOutput(file, document, "")...)
		}
	}

	resources, _ := yamldoc.Parse(encodeJSON(t, result.Topology))
	return append(outputs, splitOutput("the AWS resources", resources, "")...)
}

// splitOutput returns all keys and values in a value of [yamldoc.Parse].
func splitOutput(file string, value any, syntax string) (outputs []kopsOutput) {
	switch value := value.(type) {
	case string:
		return []kopsOutput{{file: file, text: value, syntax: syntax}}
	case []any:
		for _, item := range value {
			outputs = append(outputs, splitOutput(file, item, syntax)...)
		}
	case map[string]any:
		if strings.Contains(fmt.Sprint(value["command"]), "sh -") { // a container that runs a script
			syntax = shellSyntax
		}
		for key, child := range value {
			outputs = append(outputs, splitOutput(file, []any{key, child}, syntax)...)
		}
	}
	return outputs
}
