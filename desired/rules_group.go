package desired

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
)

var groupRules = []rule{
	{"groups have names of their own", groupNameRule},
	{"a control-plane group is one instance in one zone", controlPlaneRule},
	{"a cluster stops as a whole", stopRule},
	{"instance types are known", machineTypeRule},
	{"AWS does not end control-plane nodes", controlPlaneTerminationRule},
	{"a group has an image", imageRule},
	{"groups of Karpenter have one", karpenterRule},
	{"labels and taints are those of Kubernetes", labelRule},
	{"instances can be replaced", suspendRule},
}

// groupNameSyntax matches valid instance group names. The name is used as a path in the state store, as a node label, and in
// the name of a launch template.
var groupNameSyntax = regexp.MustCompile(`^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$`)

const maxTemplateName = 128 // EC2, CreateLaunchTemplate

// groupNameRule checks that group names are valid, unique, and short enough for a launch template.
func groupNameRule(m manifest, r *report) {
	first := map[string]kopsspec.Position{}
	for _, g := range m.groups {
		at, isDuplicate := first[g.Name()]
		switch template := m.groupRef(g).Name; {
		case !groupNameSyntax.MatchString(g.Name()):
			r.errorf(g.Source, "metadata.name",
				"%q cannot name a launch template and its nodes; use letters and digits, and -, _ or . between them",
				g.Name())
		case isDuplicate:
			r.errorf(g.Source, "metadata.name", "group %s is already described at %s:%d; rename one of them", g.Name(), at.File, at.Line)
		case len(template) > maxTemplateName && !g.UsesKarpenter():
			r.errorf(g.Source, "metadata.name",
				"the launch template of group %s would be named %s, which is %d characters, and EC2 takes %d; shorten the name of the group",
				g.Name(), template, len(template), maxTemplateName)
		}
		first[g.Name()] = cmp.Or(at, g.Source.At("metadata.name"))
	}
}

// controlPlaneRule requires each control-plane group to be one instance in one zone, because an etcd volume attaches to one
// instance and cannot leave its zone. The size may be zero if it is zero for all control-plane groups, which stops the cluster.
func controlPlaneRule(m manifest, r *report) {
	for _, g := range m.controlPlaneGroups() {
		minSize := intOrDefault(g.Spec.MinSize, 1)
		maxSize := intOrDefault(g.Spec.MaxSize, 1)
		switch {
		case m.isStopped():
		case isScaledToZero(g):
			r.errorf(g.Source, "spec.maxSize",
				"control-plane group %s is at zero while others run, so etcd would lack its members; write minSize: 1 and maxSize: 1, or stop the whole cluster: all groups at zero, with %s",
				g.Name(), AllowDowntime)
		case minSize != 1 || maxSize != 1:
			r.errorf(g.Source, "spec.maxSize",
				"control-plane group %s has size %d to %d and must be exactly one instance, because an etcd volume attaches to one; write minSize: 1 and maxSize: 1, and add groups for more control-plane nodes",
				g.Name(), minSize, maxSize)
		}

		zones := map[string]bool{}
		for _, name := range g.Spec.Subnets {
			zones[m.findSubnet(name).Zone] = true
		}
		if len(zones) != 1 {
			r.errorf(g.Source, "spec.subnets",
				"control-plane group %s has subnets in %d zones and must be in exactly one, because an etcd volume cannot leave its zone; list one",
				g.Name(), len(zones))
		}
	}
}

// controlPlaneTerminationRule reports settings that let AWS terminate control-plane nodes. maxInstanceLifetime is an error.
// Spot instances are only a warning, since kops allows them and a test cluster can afford the outage.
func controlPlaneTerminationRule(m manifest, r *report) {
	for _, g := range m.controlPlaneGroups() {
		if d, _ := time.ParseDuration(g.Spec.MaxInstanceLifetime); d != 0 {
			r.errorf(g.Source, "spec.maxInstanceLifetime",
				"AWS would terminate control-plane nodes by age, possibly all at once, without checking etcd quorum; use the annotation quorate.dev/max-instance-age, which replaces them one at a time")
		}
		if usesSpotInstances(g) {
			r.warnf(g.Source, "spec.maxPrice",
				"AWS may reclaim the control-plane node of group %s at two minutes' notice, along with those in other zones, and etcd would lose quorum. Remove maxPrice, and set onDemandAboveBase to 100",
				g.Name())
		}
	}
}

func usesSpotInstances(g kopsspec.InstanceGroup) bool {
	if policy := g.Spec.MixedInstancesPolicy; policy != nil {
		return intOrDefault(policy.OnDemandAboveBase, 100) < 100
	}
	return g.Spec.MaxPrice != ""
}

// karpenterRule warns about a Karpenter group in a cluster that does not enable Karpenter.
func karpenterRule(m manifest, r *report) {
	for _, g := range m.groups {
		if g.UsesKarpenter() && g.Role() == kopsspec.Node && !m.Spec.Karpenter.Enabled { // kops refuses it for other roles
			r.warnf(g.Source, "spec.manager",
				"Karpenter is off, so group %s gets no instances; write karpenter: {enabled: true} in the cluster",
				g.Name())
		}
	}
}

// The syntax of labels (Kubernetes documentation, "Labels and Selectors").
var (
	labelKey   = regexp.MustCompile(`^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$`)
	labelValue = regexp.MustCompile(`^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$`)
)

// labelRule checks the syntax of node labels and taints. A single invalid one keeps the kubelet from starting.
func labelRule(m manifest, r *report) {
	const syntax = "letters, digits, and -, _ or . between them, at most 63 in all"
	for _, g := range m.groups {
		for key, value := range g.Spec.NodeLabels {
			if !labelKey.MatchString(key) || !labelValue.MatchString(value) {
				r.errorf(g.Source, kopsspec.JoinYAMLPath("spec.nodeLabels", key),
					"%q: %q is not a valid label, and the kubelet would not start; key and value are %s, and the key may have a DNS name and a slash as prefix",
					key, value, syntax)
			}
		}

		for i, taint := range g.Spec.Taints {
			text, effect, _ := strings.Cut(taint, ":")
			key, value, _ := strings.Cut(text, "=")
			if !labelKey.MatchString(key) || !labelValue.MatchString(value) ||
				!slices.Contains([]string{"NoSchedule", "PreferNoSchedule", "NoExecute"}, effect) {
				r.errorf(g.Source, itemPath("spec.taints", i),
					"%q is not a taint, and the node could not register; write KEY=VALUE:NoSchedule, PreferNoSchedule or NoExecute, with a key and a value of %s",
					taint, syntax)
			}
		}
	}
}

// suspendRule warns about suspended Auto Scaling processes that prevent replacing instances.
func suspendRule(m manifest, r *report) {
	for _, g := range m.groups {
		for i, process := range g.Spec.SuspendProcesses {
			if process == "Launch" || process == "Terminate" {
				r.warnf(g.Source, itemPath("spec.suspendProcesses", i),
					"while %s is suspended no instance of group %s can be replaced, by a repair or by a rollout; resume it before the next change",
					process, g.Name())
			}
		}
	}
}

func intOrDefault(n *int, fallback int) int {
	if n == nil {
		return fallback
	}
	return *n
}
