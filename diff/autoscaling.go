package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var autoScalingGroupFields = []fieldComparator{
	compareFields(Roll, "launchTemplate", "template"),
	// Boot files, the state store files that instances read at boot, are corrected without replacing instances. If the template
	// changes too, they are written during the group's rolling update.
	compareWith(bootFilesChange),
	// A new mixed instances policy applies only to instances that are launched later; see LostSetting. The exception is a new
	// share of on-demand instances; see nodes.CheckSpotShare.
	compareFields(InPlace, "mixed"),
	// Scheduled actions may decide min and max; see planner/scheduledaction.go. The desired capacity is never compared.
	compareFields(InPlace, "min", "max"),
	compareWith(subnetChange),
	classifyField("targetGroups", classifyDetachments),
	compareWith(classicAttachmentChange),
	compareFields(InPlace, "metrics", "protectFromScaleIn", "suspendedProcesses", "maxInstanceLifetime", "capacityRebalance",
		"balancerHealth"),
	compareWith(warmPoolChange),
	exactTags,
}

// OldTemplateCannotJoin reports whether nodes launched from the group's current template can no longer join once the control
// plane has rolled. That happens when the primary key pair of the cluster CA changes, or that of Cilium's etcd, and for
// [Change.DropsControllerAddress].
func (c Change) OldTemplateCannotJoin() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if !want.Role.JoinsThroughController() || !c.ChangesTemplateVersion() {
		return false
	}

	return c.DropsControllerAddress || topology.HasNewSigner(have.BootFiles, want.BootFiles)
}

// OldNodesCannotJoin is [Change.OldTemplateCannotJoin], or the same for the addon from which Karpenter launches nodes.
func (c Change) OldNodesCannotJoin() bool {
	if !c.ReplacesKarpenterNodes() {
		return c.OldTemplateCannotJoin()
	}

	want, _ := c.Want.(topology.StoreFile)
	have, _ := c.Have.(topology.StoreFile)
	return dropsAddress(want.Bootstrap(), have.Bootstrap()) || topology.HasNewSigner(have.Files(), want.Files())
}

// dropsControllerAddress returns [Change.DropsControllerAddress].
func (in Input) dropsControllerAddress(c Change) bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if !want.Role.JoinsThroughController() || !c.ChangesTemplateVersion() {
		return false
	}

	versions := in.TemplateVersions[have.LaunchTemplate]
	return dropsAddress(topology.BootstrapOf(in.Want, want, nil), topology.BootstrapOf(in.Have, have, versions))
}

func dropsAddress(want, have topology.Bootstrap) bool {
	return have.ExpectsAddress() && want.UserData != "" && !want.ExpectsAddress()
}

// SettingsOfTemplate returns the part of a group's change that its new template relies on: the instance types, which must suit the image,
// and the group's tags, which override those of the template. It leaves out instance types for which AWS would end an instance.
func (c Change) SettingsOfTemplate() Change {
	var parts []string
	for _, field := range c.Fields {
		isHarmlessMix := field.Path == "mixed" && !c.WithOnlyParts([]string{"mixed"}).LetsAWSTerminate()
		if field.isTag() || isHarmlessMix {
			parts = append(parts, c.PartOf(field))
		}
	}
	return c.LimitedTo(parts)
}

// classifyDetachments allows any change to a group's load balancers or target groups. If any is detached, it also returns a
// condition that names them, which marks the change as destructive.
func classifyDetachments(want, have []topology.Ref) (Effect, condition.Condition) {
	var names []string
	for _, ref := range have {
		if !slices.ContainsFunc(want, func(w topology.Ref) bool { return w.Name == ref.Name }) {
			names = append(names, ref.Name)
		}
	}
	if len(names) == 0 {
		return InPlace, condition.Condition{}
	}
	return InPlace, condition.Of(condition.LoadBalancerDetached, "balancers", strings.Join(names, ", "))
}

// balancerFields are the fields of a group that name its load balancers.
var balancerFields = []string{"targetGroups", "classicLoadBalancers"}

// ListDetachments returns the names of the references of the load balancers that the change takes from a group of workers which stays.
func (c Change) ListDetachments() (names []string) {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if want.Role != topology.Worker || !slices.ContainsFunc(balancerFields, c.Has) {
		return nil
	}

	for _, ref := range have.Balancers() {
		if !slices.ContainsFunc(want.Balancers(), func(wanted topology.Ref) bool { return wanted.Name == ref.Name }) {
			names = append(names, ref.Name)
		}
	}
	return names
}

// bootFilesChange compares the boot files of a group. If the group runs API servers, it forbids a Kubernetes version that
// violates the version skew policy.
func bootFilesChange(want, have topology.AutoScalingGroup) []FieldChange {
	changes := bootChanges(want, have)
	reason := CheckVersionSkew(want.KubernetesVersion, have.KubernetesVersion)
	if reason.IsSet() && len(changes) > 0 && want.Role.ServesAPI() {
		changes[0].Refuse(reason)
	}
	return changes
}

// subnetChange compares the subnets of a group. Workers may move between zones. A control-plane group may only move between
// subnets of its own zone, so a change of zone is forbidden here. Package diff/membership allows it if the members move too.
func subnetChange(want, have topology.AutoScalingGroup) []FieldChange {
	if want.Role == topology.ControlPlane && formatValue(want.Zones) != formatValue(have.Zones) {
		return forbidChanges(condition.Of(condition.ControlPlaneMoves), "subnets")(want, have)
	}
	return compareFields(InPlace, "subnets")(want, have)
}

// warmPoolChange compares the warm pool of a group. Every change is in place, because warm instances run no workloads.
func warmPoolChange(want, have topology.AutoScalingGroup) []FieldChange {
	if want.WarmPool == have.WarmPool {
		return nil
	}

	return []FieldChange{{
		Path:   "warmPool",
		Have:   formatWarmPool(have.WarmPool),
		Want:   formatWarmPool(want.WarmPool),
		Effect: InPlace,
	}}
}

func formatWarmPool(p topology.WarmPool) string {
	if p.IsZero() {
		return ""
	}
	return formatValue(p)
}

// CheckVersionSkew returns the reason why API servers cannot go from Kubernetes version have to want, or the zero condition.
// API servers must not skip a minor version, and an older minor version cannot read what a newer one wrote to etcd (see
// "Version Skew Policy" in the Kubernetes documentation). Patch versions may go up or down. Workers need no check, because they
// follow the control plane.
func CheckVersionSkew(want, have string) condition.Condition {
	to, toKnown := topology.MinorVersion(want)
	from, fromKnown := topology.MinorVersion(have)
	switch {
	case !toKnown || !fromKnown:
		return condition.Condition{}
	case to < from:
		return condition.Of(condition.KubernetesDowngrade, "from", have, "to", want)
	case to > from+1:
		return condition.Of(condition.KubernetesSkips, "from", have, "to", want, "count", to-from, "next", from+1)
	}
	return condition.Condition{}
}

// ShortensLifetime reports whether the change gives a group a maxInstanceLifetime, or a shorter one.
func (c Change) ShortensLifetime() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if want.MaxInstanceLifetime == 0 {
		return false
	}
	return have.MaxInstanceLifetime == 0 || want.MaxInstanceLifetime < have.MaxInstanceLifetime
}

// AZRebalance is the Auto Scaling process that terminates instances in zones that have too many, and launches others elsewhere.
const AZRebalance = "AZRebalance"

// OnlySuspendsRebalance reports whether the change adds AZRebalance to a group's suspended processes, and alters no other.
func (c Change) OnlySuspendsRebalance() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	suspended := WithRebalanceSuspended(have)
	return c.Has("suspendedProcesses") && slices.Equal(want.SuspendedProcesses, suspended.SuspendedProcesses)
}

// WithRebalanceSuspended returns the group with [AZRebalance] among its suspended processes.
func WithRebalanceSuspended(group topology.AutoScalingGroup) topology.AutoScalingGroup {
	group.SuspendedProcesses = append(slices.Clone(group.SuspendedProcesses), AZRebalance)
	slices.Sort(group.SuspendedProcesses)
	group.SuspendedProcesses = slices.Compact(group.SuspendedProcesses)
	return group
}

// RestoresTemplate reports whether the change gives a group the launch template back that its nodes already run.
func (c Change) RestoresTemplate() bool {
	template := c.Field("template")
	return c.Effect == InPlace && template != nil && template.Reason.Is(condition.TemplateRestored)
}

// TemplateChange returns the change of a launch template that takes effect in the group at once, because the group follows the
// template's newest version. It must wait for the group's turn. For any other group or resource it returns the zero Change.
func (p Plan) TemplateChange(group topology.Ref) Change {
	change := p.Change(group)
	have, _ := change.Have.(topology.AutoScalingGroup)
	getsNewVersion := change.Has("template") && !change.Has("launchTemplate")
	isUpdate := change.Effect == Roll || change.Effect == InPlace
	if !isUpdate || have.Follows == "" || !getsNewVersion {
		return Change{}
	}

	template := p.Change(have.LaunchTemplate)
	if template.Effect != InPlace {
		return Change{}
	}
	return template
}

// Instances that are already waiting on the hook keep their original timeout.
var lifecycleHookFields = []fieldComparator{
	compareFields(InPlace, "transition", "defaultResult", "heartbeat"),
}

var scalingPolicyFields = []fieldComparator{
	// AWS cannot change the type of an existing policy.
	compareFields(Replace, "type"),
	compareFields(InPlace, "metric", "target", "scaleIn", "enabled"),
}
