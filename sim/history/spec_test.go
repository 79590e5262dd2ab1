package history

import (
	"maps"
	"slices"
	"strings"
	"text/template"
)

const (
	clusterName = "ha.example.com"
	regionName  = "us-east-1"
	stateBucket = "state.example.com"
	configBase  = "s3://" + stateBucket + "/" + clusterName

	imageOwner  = "099720109477"
	imagePrefix = "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-"
)

var (
	// zones are the letters of the availability zones, and the names of their etcd members.
	zones = []string{"a", "b", "c"}
	// versions are the versions of Kubernetes that a cluster is upgraded through.
	versions = []string{"1.34.2", "1.35.4"}
)

// A spec is what the operator has in Git. Its fields are exported for [manifestTemplate].
type spec struct {
	Cluster clusterSpec
	// Groups has cp-a, cp-b and cp-c for the control plane, nodes or web for the main workers, and perhaps batch and db.
	Groups map[string]groupSpec
	// Annotations are those of the Cluster, without the prefix quorate.dev/.
	Annotations map[string]string
	// Surge and Unavailable are the rollingUpdate settings of the workers.
	Surge, Unavailable int
	Frozen             bool
	// Karpenter enables the addon. Its group is spot, or burst once it is renamed.
	Karpenter bool
}

// A clusterSpec has the settings that can replace the nodes of several groups.
type clusterSpec struct {
	Version   string
	KeyName   string
	VolumeGiB int
}

type groupSpec struct {
	Node      nodeSpec
	Min, Max  int
	Held      bool
	Rebalance bool
}

// A nodeSpec has the settings of a group that replace its nodes.
type nodeSpec struct {
	Type    string
	Image   int // the date at the end of the image's name
	RootGiB int
	MaxPods int // changes the boot files
}

// The flaw of a launch template follows from its instance type.
const (
	typeNoBoot     = "c5.large"   // its instances run, and never join
	typeRecycled   = "c5.xlarge"  // the same, and Auto Scaling replaces each after ten minutes
	typeBadCNI     = "c5.2xlarge" // a node-critical pod crashes
	typeBadApp     = "r5.large"   // the application's pods crash
	typeNoCapacity = "r5.xlarge"  // EC2 cannot launch it
	typeRefused    = "r5.2xlarge" // the preflight passes, and Auto Scaling refuses the template
)

// goodTypes have no flaw.
var goodTypes = []string{"t3.medium", "m5.large", "m6i.large", "t3.large", "m5.xlarge", "m6i.xlarge"}

const (
	usualRootGiB = 64
	// misreadRootGiB is a size that AWS accepts, and reads back differently.
	misreadRootGiB = 77
)

func (n nodeSpec) isGood() bool {
	return slices.Contains(goodTypes, n.Type) && n.RootGiB != misreadRootGiB
}

func newSpec() spec {
	return spec{
		Cluster: clusterSpec{Version: versions[0], KeyName: "admin", VolumeGiB: 20},
		Groups: map[string]groupSpec{
			"cp-a":  newGroupSpec(1, 1),
			"cp-b":  newGroupSpec(1, 1),
			"cp-c":  newGroupSpec(1, 1),
			"nodes": newGroupSpec(2, 6),
		},
		Annotations: map[string]string{},
		Surge:       1,
	}
}

func newGroupSpec(minSize, maxSize int) groupSpec {
	return groupSpec{
		Node: nodeSpec{Type: goodTypes[0], Image: 20251001, RootGiB: usualRootGiB, MaxPods: 100},
		Min:  minSize,
		Max:  maxSize,
	}
}

func (s spec) clone() spec {
	s.Groups = maps.Clone(s.Groups)
	s.Annotations = maps.Clone(s.Annotations)
	return s
}

func (s spec) isPaused() bool { return s.Annotations["paused"] != "" }

// isStopped reports whether no planned change may start.
func (s spec) isStopped() bool { return s.isPaused() || s.Frozen }

// edit changes the groups that a target selects.
func (s spec) edit(target string, change func(*groupSpec)) {
	for name, g := range s.Groups {
		if selects(target, name) {
			change(&g)
			s.Groups[name] = g
		}
	}
}

// selects reports whether the target of a word includes a group.
func selects(target, group string) bool {
	switch target {
	case "all":
		return true
	case "cp":
		return isControlPlane(group)
	case "workers":
		return !isControlPlane(group)
	case "pool":
		return isPool(group)
	case "nodes":
		return group == "nodes" || group == "web"
	}
	return target != "" && target == group
}

func isControlPlane(group string) bool { return strings.HasPrefix(group, "cp-") }

// zoneOf returns the only zone of a group. In several zones, Auto Scaling would terminate undrained nodes to balance them.
func zoneOf(group string) string {
	if zone, found := strings.CutPrefix(group, "cp-"); found {
		return zone
	}
	return zones[0]
}

func (s spec) manifest() string {
	var text strings.Builder
	if err := manifestTemplate.Execute(&text, s); err != nil {
		panic(err)
	}
	return text.String()
}

var manifestTemplate = template.Must(template.New("cluster.yaml.tmpl").
	Funcs(template.FuncMap{"isControlPlane": isControlPlane, "isPool": isPool, "zoneOf": zoneOf}).
	ParseFiles("testdata/cluster.yaml.tmpl"))

// rules returns the file quorate.yaml.
func (s spec) rules() string {
	const header = "apiVersion: quorate.dev/v1\nkind: Rules\n"
	if !s.Frozen {
		return header
	}
	return header + `environments:
- name: prod
  paths: [clusters/**]
  timeZone: UTC
  freezes:
  - {from: 2026-01-01, to: 2036-01-01, reason: audit}
`
}
