package history

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

const (
	domain = ".example.com"
	// prodName is the cluster that every history has. The traits peer and staging add the others.
	prodName    = "prod-1" + domain
	peerName    = "prod-2" + domain
	stagingName = "staging" + domain

	regionName  = "us-east-1"
	stateBucket = "state.example.com"
	// recordsURL is the folder with Quorate's state.
	recordsURL = "s3://" + stateBucket + "/.quorate/"

	imageOwner  = "099720109477"
	imagePrefix = "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-"
)

var (
	// zones are the letters of the availability zones, and the names of their etcd members.
	zones = []string{"a", "b", "c"}
	// versions are the versions of Kubernetes that a cluster is upgraded through.
	versions = []string{"1.34.2", "1.35.4"}
)

// A spec is what histories edit in the manifests of one cluster. All else is as in examples/company.
type spec struct {
	Cluster clusterSpec
	// Groups has cp-a, cp-b and cp-c for the control plane, nodes or web for the main workers, and perhaps spot, batch and db.
	Groups map[string]groupSpec
	// CostCenter is a tag in the cloudLabels of the Cluster, unless it is empty.
	CostCenter string
	// Annotations are those of the Cluster, without the prefix quorate.dev/.
	Annotations map[string]string
	// Surge and Unavailable are the rollingUpdate settings of the workers.
	Surge, Unavailable int
	// SlowStart leaves both out of the manifests. They are then 1 and 0.
	SlowStart bool
	// Typo makes the manifests invalid. ArmType gives cp-c a type that cannot run its image, so the plan is refused.
	Typo, ArmType bool
	// Denies adds [denyStatements] to the role of the workers.
	Denies bool
	// Karpenter enables the addon. Its group is flex, or burst once it is renamed.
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
	// OneZone leaves the group only the first of its zones.
	OneZone bool
	// Tags are its cloudLabels, and Labels its nodeLabels.
	Tags, Labels userKeys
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
	typeBadTarget  = "r6i.large"  // its nodes work, and fail the health checks of the load balancers
	typeLeakyApp   = "c6i.large"  // the application's pods crash after [leakTime]
	typeLateApp    = "c6i.xlarge" // they crash after [lateTime]
	typeLateTarget = "r6i.xlarge" // its nodes fail the health checks from [lateTime] after they have joined
	typeNoCapacity = "r5.xlarge"  // EC2 cannot launch it
	typeRefused    = "r5.2xlarge" // the preflight passes, and Auto Scaling refuses the template
)

// goodTypes have no flaw.
var goodTypes = []string{"t3.medium", "m5.large", "m6i.large", "t3.large", "m5.xlarge", "m6i.xlarge"}

const (
	usualVolumeGiB = 20
	usualRootGiB   = 64
	// misreadRootGiB is a size that AWS accepts, and reads back differently.
	misreadRootGiB = 77
)

func (n nodeSpec) isGood() bool {
	return slices.Contains(goodTypes, n.Type) && n.RootGiB != misreadRootGiB
}

// newSpec returns the plain cluster: the control plane of the example, and two of its main workers in one zone.
func newSpec() spec {
	nodes := exampleGroup("nodes")
	nodes.Min = 2
	nodes.OneZone = true

	return spec{
		Cluster: clusterSpec{Version: versions[0], KeyName: "admin", VolumeGiB: usualVolumeGiB},
		Groups: map[string]groupSpec{
			"cp-a":  exampleGroup("cp-a"),
			"cp-b":  exampleGroup("cp-b"),
			"cp-c":  exampleGroup("cp-c"),
			"nodes": nodes,
		},
		CostCenter:  "1001",
		Annotations: map[string]string{},
		Surge:       1,
	}
}

func newGroupSpec(minSize, maxSize int) groupSpec {
	return groupSpec{
		Node:    nodeSpec{Type: goodTypes[0], Image: 20251001, RootGiB: usualRootGiB, MaxPods: 100},
		Min:     minSize,
		Max:     maxSize,
		OneZone: true,
		Tags:    userKeys{Team: "shop"},
		Labels:  userKeys{Team: "shop"},
	}
}

func (s spec) clone() spec {
	s.Groups = maps.Clone(s.Groups)
	s.Annotations = maps.Clone(s.Annotations)
	return s
}

func (s spec) isPaused() bool { return s.Annotations["paused"] != "" }

// parallelGroups returns how many groups of workers may drain at once.
func (s spec) parallelGroups() int {
	if s.Annotations["parallel-groups"] != "" {
		return 2
	}
	return 1
}

// isRefused reports whether Quorate must refuse the manifests.
func (s spec) isRefused() bool { return s.Typo || s.ArmType }

// without returns a copy that lacks the annotations.
func (s spec) without(annotations ...string) spec {
	s = s.clone()
	for _, key := range annotations {
		delete(s.Annotations, key)
	}
	return s
}

// withoutSizes returns a copy that lacks the sizes of the worker groups.
func (s spec) withoutSizes() spec {
	s = s.clone()
	s.edit("workers", func(g *groupSpec) {
		g.Min = 0
		g.Max = 0
	})
	return s
}

// replacesOneOf reports whether replace-volume names one of the volume IDs in the map.
func (s spec) replacesOneOf(volumes map[string]string) bool {
	return slices.Contains(slices.Collect(maps.Values(volumes)), s.Annotations["replace-volume"])
}

func (s spec) equals(other spec) bool { return reflect.DeepEqual(s, other) }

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

// zonalGroups are the workers that kops create cluster makes. A group whose name ends with a zone is in that one, and nodes is in a.
var zonalGroups = []string{"nodes", "nodes-b", "nodes-c"}

// dedicatedTaint is on the nodes of the groups for which isDedicated is true.
const dedicatedTaint = "dedicated=data:NoSchedule"

func isDedicated(group string) bool { return strings.HasPrefix(group, "data-") || group == "gpu" }

// zoneOf returns the zone of a control-plane group.
func zoneOf(group string) string { return strings.TrimPrefix(group, "cp-") }

// A policy is what histories edit in the example's quorate.yaml. It applies to prod.
type policy struct {
	Frozen bool
	// Approvals keeps those of the example. There is no Git host on which to give them, so a change that needs any is held.
	Approvals bool
	// Opens and Closes are the ends of today's window.
	Opens, Closes time.Time
	Soak          time.Duration
}

// shortSoak replaces the example's soak in most histories, because they cost what their minutes cost.
const shortSoak = 6 * time.Minute

func newPolicy() policy {
	return policy{Opens: playTime, Closes: playTime.Add(10 * time.Hour), Soak: shortSoak}
}

// isClosedAt reports whether a freeze or the window forbids changes at a moment. The zero policy never does.
func (p policy) isClosedAt(moment time.Time) bool {
	isOutside := moment.Before(p.Opens) || !moment.Before(p.Closes)
	return p.Frozen || (isOutside && !p.Closes.IsZero())
}
