package desired

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/lists"
)

// groupNameSyntax matches valid instance group names. The name is used as a path in the state store, as a node label, and in
// the name of a launch template.
var groupNameSyntax = regexp.MustCompile(`^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$`)

const maxTemplateName = 128 // EC2, CreateLaunchTemplate

// groupNameRule checks that group names are valid, unique, and short enough for a launch template.
func groupNameRule(m manifest, r *report) {
	first := map[string]kopsspec.Position{}
	for _, group := range m.groups {
		at, isDuplicate := first[group.Name()]
		if !isDuplicate {
			first[group.Name()] = group.Source.At("metadata.name")
		}

		template := m.groupRef(group).Name
		switch {
		case !groupNameSyntax.MatchString(group.Name()):
			r.errorf(group.Source, "metadata.name",
				"%q cannot name a launch template and its nodes; use letters and digits, and -, _ or . between them",
				group.Name())
		case isDuplicate:
			r.errorf(group.Source, "metadata.name",
				"group %s is already described at %s:%d; rename one of them",
				group.Name(), at.File, at.Line)
		case len(template) > maxTemplateName && !group.UsesKarpenter():
			r.errorf(group.Source, "metadata.name",
				"the launch template of group %s would be named %s, which is %d characters, and EC2 allows %d; "+
					"shorten the name of the group",
				group.Name(), template, len(template), maxTemplateName)
		}
	}
}

// controlPlaneRule requires each control-plane group to be one instance in one zone, because an etcd volume attaches to one
// instance and cannot leave its zone. The size may be zero if it is zero for all control-plane groups, which stops the cluster.
func controlPlaneRule(m manifest, r *report) {
	for _, group := range m.controlPlaneGroups() {
		if !m.isStopped() {
			checkControlPlaneSize(group, r)
		}

		zones := map[string]bool{}
		for _, name := range group.Spec.Subnets {
			zones[m.findSubnet(name).Zone] = true
		}
		if len(zones) != 1 {
			r.errorf(group.Source, "spec.subnets",
				"control-plane group %s has subnets in %d zones and must be in exactly one, "+
					"because an etcd volume cannot leave its zone; list one",
				group.Name(), len(zones))
		}
	}
}

// checkControlPlaneSize requires a control-plane group of a running cluster to have exactly one instance.
func checkControlPlaneSize(group kopsspec.InstanceGroup, r *report) {
	minSize := intOrDefault(group.Spec.MinSize, 1)
	maxSize := intOrDefault(group.Spec.MaxSize, 1)

	path := "spec.maxSize"
	if maxSize == 1 {
		path = "spec.minSize"
	}

	switch {
	case isScaledToZero(group):
		r.errorf(group.Source, path,
			"control-plane group %s is at zero while others run, so etcd would lack its members; "+
				"write minSize: 1 and maxSize: 1, or stop the whole cluster: all groups at zero, with %s",
			group.Name(), AllowDowntime)
	case minSize != 1 || maxSize != 1:
		r.errorf(group.Source, path,
			"control-plane group %s has size %d to %d and must be exactly one instance, because an etcd volume attaches to one; "+
				"write minSize: 1 and maxSize: 1, and add groups for more control-plane nodes",
			group.Name(), minSize, maxSize)
	}
}

// controlPlaneTerminationRule reports settings that let AWS terminate control-plane nodes. maxInstanceLifetime is an error.
// Spot instances are only a warning, since kops allows them and a test cluster can afford the outage.
func controlPlaneTerminationRule(m manifest, r *report) {
	for _, group := range m.controlPlaneGroups() {
		if lifetime, _ := time.ParseDuration(group.Spec.MaxInstanceLifetime); lifetime != 0 {
			r.errorf(group.Source, "spec.maxInstanceLifetime",
				"AWS would terminate control-plane nodes by age, possibly all at once, without checking etcd quorum; "+
					"use the annotation quorate.dev/max-instance-age, which replaces them one at a time")
		}
		if usesSpotInstances(group) {
			path, remedy := "spec.maxPrice", "remove maxPrice"
			if group.Spec.MixedInstancesPolicy != nil {
				path, remedy = "spec.mixedInstancesPolicy.onDemandAboveBase", "remove mixedInstancesPolicy, and any maxPrice"
			}
			r.warnf(group.Source, path,
				"AWS may reclaim the control-plane node of group %s at two minutes' notice, along with those in other zones, "+
					"and etcd would lose quorum; %s",
				group.Name(), remedy)
		}
	}
}

// usesSpotInstances reports whether the only instance of a control-plane group may be a spot instance. An on-demand base of any
// size covers it.
func usesSpotInstances(g kopsspec.InstanceGroup) bool {
	if policy := g.Spec.MixedInstancesPolicy; policy != nil {
		return policy.OnDemandBase == 0 && intOrDefault(policy.OnDemandAboveBase, 100) < 100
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
	for _, group := range m.groups {
		for key, value := range group.Spec.NodeLabels {
			if !isValidLabel(key, value) {
				r.errorf(group.Source, kopsspec.JoinYAMLPath("spec.nodeLabels", key),
					"%q: %q is not a valid label, and the kubelet would not start; "+
						"key and value are %s, and the key may have a DNS name and a slash as prefix",
					key, value, syntax)
			}
		}

		for i, taint := range group.Spec.Taints {
			if !isValidTaint(taint) {
				r.errorf(group.Source, itemPath("spec.taints", i),
					"%q is not a taint, and the node could not register; "+
						"write KEY=VALUE:NoSchedule, PreferNoSchedule or NoExecute, with a key and a value of %s",
					taint, syntax)
			}
		}
	}
}

func isValidLabel(key, value string) bool {
	return labelKey.MatchString(key) && labelValue.MatchString(value)
}

var taintEffects = []string{"NoSchedule", "PreferNoSchedule", "NoExecute"}

// isValidTaint reports whether a taint has the form KEY=VALUE:EFFECT or KEY:EFFECT.
func isValidTaint(taint string) bool {
	label, effect, _ := strings.Cut(taint, ":")
	key, value, _ := strings.Cut(label, "=")
	return isValidLabel(key, value) && slices.Contains(taintEffects, effect)
}

// scalingProcesses are the names that SuspendProcesses accepts. The last is in no reference, but a group lists it once all its
// processes are suspended.
var scalingProcesses = []string{
	"AddToLoadBalancer", "AlarmNotification", "AZRebalance", "HealthCheck", "InstanceRefresh", "Launch", "ReplaceUnhealthy",
	"ScheduledActions", "Terminate", "RemoveFromLoadBalancerLowPriority",
}

// suspendRule warns about suspended Auto Scaling processes that prevent replacing instances. It rejects a name that AWS would refuse in
// the middle of the plan, because kops accepts any.
func suspendRule(m manifest, r *report) {
	for _, group := range m.groups {
		for i, process := range group.Spec.SuspendProcesses {
			if !slices.Contains(scalingProcesses, process) {
				r.errorf(group.Source, itemPath("spec.suspendProcesses", i), "%s", unknownValueMessage("scaling process", process, scalingProcesses))
			}
			if process == "Launch" || process == "Terminate" {
				r.warnf(group.Source, itemPath("spec.suspendProcesses", i),
					"while %s is suspended no instance of group %s can be replaced, by a repair or by a rollout; "+
						"resume it before the next change",
					process, group.Name())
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

// scalingRoleRule rejects a CPU target on control-plane groups, and on groups that something else scales.
func scalingRoleRule(m manifest, r *report) {
	for _, group := range m.groups {
		if !hasCPUTarget(group) {
			continue
		}

		switch {
		case group.Role() == kopsspec.ControlPlane:
			r.errorf(group.Source, annotationPath(cpuTarget),
				"control-plane instances run etcd members, so they must not be scaled by load; remove the annotation")
		case group.UsesKarpenter():
			r.errorf(group.Source, annotationPath(cpuTarget),
				"Karpenter scales this group, which has no Auto Scaling group; remove the annotation")
		case m.isAutoscaled(group):
			r.errorf(group.Source, annotationPath(cpuTarget),
				"the cluster autoscaler scales this group too, and each would undo what the other does; "+
					"remove the annotation, or set spec.autoscale: false")
		}
	}
}

// isAutoscaled reports whether kops hands the group to the cluster autoscaler that it installs.
func (m manifest) isAutoscaled(group kopsspec.InstanceGroup) bool {
	optsOut := group.Spec.Autoscale != nil && !*group.Spec.Autoscale
	return m.Spec.ClusterAutoscaler.Enabled && group.Role() == kopsspec.Node && !optsOut
}

// scalingRangeRule warns if a group has a CPU target but cannot scale: minSize equals maxSize.
func scalingRangeRule(m manifest, r *report) {
	for _, group := range m.groups {
		if !hasCPUTarget(group) {
			continue
		}

		// These are kops's defaults.
		defaultSize := 2
		if group.Role() == kopsspec.Bastion || group.Role() == kopsspec.ControlPlane {
			defaultSize = 1
		}

		minSize := intOrDefault(group.Spec.MinSize, defaultSize)
		maxSize := intOrDefault(group.Spec.MaxSize, defaultSize)
		if minSize == maxSize {
			r.warnf(group.Source, annotationPath(cpuTarget),
				"minSize and maxSize are both %d, so the group cannot scale on CPU; raise maxSize",
				maxSize)
		}
	}
}

// AllowDowntime is the annotation that must be "true" before a cluster can be stopped, that is, have its control plane scaled to
// zero.
const AllowDowntime = annotationPrefix + allowDowntime

func isScaledToZero(g kopsspec.InstanceGroup) bool {
	return intOrDefault(g.Spec.MinSize, 1) == 0 && intOrDefault(g.Spec.MaxSize, 1) == 0
}

// isStopped reports whether every control-plane group is scaled to zero. stopRule checks the other conditions of a stop.
func (m manifest) isStopped() bool {
	groups := m.controlPlaneGroups()
	return len(groups) > 0 && lists.Every(groups, isScaledToZero)
}

// allowsDowntime reports whether g is a control-plane group with quorate.dev/allow-downtime on itself or on the Cluster.
func (m manifest) allowsDowntime(g kopsspec.InstanceGroup) bool {
	if g.Role() != kopsspec.ControlPlane {
		return false
	}
	return m.Metadata.Annotations[AllowDowntime] == "true" || g.Metadata.Annotations[AllowDowntime] == "true"
}

// findGroupWithoutAllowDowntime returns the first control-plane group to which quorate.dev/allow-downtime does not apply.
func (m manifest) findGroupWithoutAllowDowntime() (kopsspec.InstanceGroup, bool) {
	for _, group := range m.controlPlaneGroups() {
		if !m.allowsDowntime(group) {
			return group, true
		}
	}
	return kopsspec.InstanceGroup{}, false
}

// stopRule checks a cluster whose control plane is scaled to zero. It needs quorate.dev/allow-downtime, and its worker and API
// server groups must have minSize 0. Bastions may keep running.
func stopRule(m manifest, r *report) {
	if !m.isStopped() {
		return
	}

	if group, found := m.findGroupWithoutAllowDowntime(); found {
		r.errorf(group.Source, "spec.maxSize",
			`set %s: "true" on the Cluster to stop it: all control-plane groups are at zero, which takes the API and etcd down`,
			AllowDowntime)
	}

	for _, group := range m.groups {
		isNode := group.Role() == kopsspec.Node || group.Role() == kopsspec.APIServer
		if isNode && !group.UsesKarpenter() && intOrDefault(group.Spec.MinSize, 1) != 0 {
			r.errorf(group.Source, "spec.minSize",
				"the control plane is at zero, and group %s cannot run without it; write minSize: 0 and maxSize: 0",
				group.Name())
		}
	}
}

// StopsWithoutAllowDowntime reports whether the files have a cluster whose control plane is at zero, and that lacks
// [AllowDowntime].
func StopsWithoutAllowDowntime(files []File) bool {
	for _, m := range assembleManifests("", files, nil, &report{}) {
		if _, found := m.findGroupWithoutAllowDowntime(); found && m.isStopped() {
			return true
		}
	}
	return false
}
