package history

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// exampleDir has the repository that histories edit.
const exampleDir = "../../examples/company/"

// A document is a kops manifest.
type document struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string
	Metadata   struct {
		Name        string
		Labels      map[string]string `yaml:",omitempty"`
		Annotations map[string]string `yaml:",omitempty"`
	}
	Spec fields
}

type fields = map[string]any

func manifestPath(cluster string) string {
	if cluster == stagingName {
		return "clusters/staging/" + cluster + "/cluster.yaml"
	}
	return "clusters/prod/" + cluster + "/cluster.yaml"
}

// readExample decodes the YAML documents of a file of the example. It panics on an error.
func readExample[T any](path string) (documents []T) {
	content, err := os.ReadFile(exampleDir + path)
	if err != nil {
		panic(err)
	}

	for text := range strings.SplitSeq(string(content), "\n---\n") {
		var decoded T
		if err := yaml.Unmarshal([]byte(text), &decoded); err != nil {
			panic(fmt.Errorf("decode %s: %w", path, err))
		}
		documents = append(documents, decoded)
	}
	return documents
}

func encodeYAML(value any) string {
	text, err := yaml.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// findGroup returns a copy of a group's manifest. A group that the example lacks is a copy of its main workers.
func findGroup(documents []document, name string) document {
	at := slices.IndexFunc(documents, func(d document) bool { return d.Metadata.Name == name })
	if at < 0 {
		at = slices.IndexFunc(documents, func(d document) bool { return d.Metadata.Name == "nodes" })
	}

	found := documents[at]
	found.Metadata.Name = name
	found.Spec = maps.Clone(found.Spec)
	return found
}

var prodDocuments = readExample[document](manifestPath(prodName))

// exampleGroup returns a group with the sizes and the zones that it has in the example.
func exampleGroup(name string) groupSpec {
	example := findGroup(prodDocuments, name).Spec
	g := newGroupSpec(example["minSize"].(int), example["maxSize"].(int))
	g.OneZone = false
	return g
}

// manifest returns the example's manifests of a cluster, with the spec's edits.
func (s spec) manifest(cluster string) string {
	documents := readExample[document](manifestPath(cluster))

	texts := []string{encodeYAML(s.editCluster(documents[0]))}
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		texts = append(texts, encodeYAML(s.editGroup(findGroup(documents, name))))
	}
	return strings.Join(texts, "---\n")
}

func (s spec) editCluster(d document) document {
	d.Metadata.Annotations = map[string]string{}
	for key, value := range s.Annotations {
		d.Metadata.Annotations["quorate.dev/"+key] = value
	}
	if s.Typo {
		d.Metadata.Annotations["quorate.dev/ready-within"] = "soon"
	}

	d.Spec["kubernetesVersion"] = s.Cluster.Version
	d.Spec["sshKeyName"] = s.Cluster.KeyName
	d.Spec["nodeTerminationHandler"] = fields{"enabled": false} // the world has no model of it
	if s.CostCenter != "" {
		d.Spec["cloudLabels"] = fields{costCenterKey: s.CostCenter}
	}
	if s.Denies {
		d.Spec["additionalPolicies"] = fields{"node": denyStatements}
	}
	if s.Karpenter {
		d.Spec["karpenter"] = fields{"enabled": true}
	}

	for _, etcd := range d.Spec["etcdClusters"].([]any) {
		for _, member := range etcd.(fields)["etcdMembers"].([]any) {
			member.(fields)["volumeSize"] = s.Cluster.VolumeGiB
		}
	}
	return d
}

func (s spec) editGroup(d document) document {
	name := d.Metadata.Name
	g := s.Groups[name]

	d.Spec["image"] = g.Node.imageName()
	d.Spec["machineType"] = g.Node.Type
	d.Spec["rootVolumeSize"] = g.Node.RootGiB
	d.Spec["kubelet"] = fields{"maxPods": g.Node.MaxPods}
	d.Spec["minSize"] = g.Min
	d.Spec["maxSize"] = g.Max
	if s.ArmType && name == "cp-c" {
		d.Spec["machineType"] = "m6g.large"
	}
	if !isPool(name) {
		d.Spec["cloudLabels"] = g.Tags.toMap("")
		d.Spec["nodeLabels"] = g.Labels.toMap("")
	}
	if isControlPlane(name) {
		d.Spec["rollingUpdate"] = fields{"drainAndTerminate": !g.Held}
		return d
	}

	d.Spec["rollingUpdate"] = fields{"maxSurge": s.Surge, "maxUnavailable": s.Unavailable, "drainAndTerminate": !g.Held}
	if s.SlowStart {
		d.Spec["rollingUpdate"] = fields{"drainAndTerminate": !g.Held}
	}
	d.Spec["capacityRebalance"] = g.Rebalance
	if _, zone, isZonal := strings.Cut(name, "-"); isZonal {
		at := slices.Index(zones, zone)
		d.Spec["subnets"] = d.Spec["subnets"].([]any)[at : at+1]
	} else if g.OneZone {
		d.Spec["subnets"] = d.Spec["subnets"].([]any)[:1]
	}
	if isDedicated(name) {
		d.Spec["taints"] = []string{dedicatedTaint}
	}
	if isPool(name) {
		d.Spec["manager"] = "Karpenter"
		d.Spec["image"] = poolImage
	}

	// A new type replaces the whole list, so that Auto Scaling cannot fall back from a bad type to a good one.
	if mixed, isMixed := d.Spec["mixedInstancesPolicy"].(fields); isMixed && g.Node.Type != goodTypes[0] {
		mixed["instances"] = []string{g.Node.Type}
	}
	return d
}

// readRules returns the example's quorate.yaml, and the environment prod in it.
func readRules() (file, prod fields) {
	file = readExample[fields]("quorate.yaml")[0]
	return file, file["environments"].([]any)[1].(fields)
}

func exampleSoak() time.Duration {
	_, prod := readRules()
	soak, err := time.ParseDuration(prod["soak"].(string))
	if err != nil {
		panic(err)
	}
	return soak
}

// berlinWinter is the example's time zone at [playTime].
var berlinWinter = time.FixedZone("CET", 60*60)

// rules returns the example's quorate.yaml with the policy's edits. The zero policy has no rules.
func (p policy) rules() string {
	file, prod := readRules()
	if p == (policy{}) {
		return encodeYAML(fields{"apiVersion": file["apiVersion"], "kind": file["kind"]})
	}

	for _, environment := range file["environments"].([]any) {
		if !p.Approvals {
			delete(environment.(fields), "approvals")
		}
	}

	window := prod["windows"].([]any)[0].(fields)
	window["from"] = p.Opens.In(berlinWinter).Format("15:04")
	window["to"] = p.Closes.In(berlinWinter).Format("15:04")

	prod["soak"] = p.Soak.String()
	if p.Frozen {
		prod["freezes"] = []fields{{"from": "2026-01-01", "to": "2036-01-01", "reason": "audit"}}
	}
	return encodeYAML(file)
}
