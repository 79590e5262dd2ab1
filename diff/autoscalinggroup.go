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
	// share of on-demand instances; see checkSpotShare.
	compareFields(InPlace, "mixed"),
	// Scheduled actions may decide min and max; see keepScheduledSizes. The desired capacity is never compared.
	compareFields(InPlace, "min", "max"),
	compareWith(subnetChange),
	classifyField("targetGroups", classifyDetachments),
	compareWith(classicAttachmentChange),
	compareFields(InPlace, "metrics", "protectFromScaleIn", "suspendedProcesses", "maxInstanceLifetime", "capacityRebalance",
		"balancerHealth"),
	compareWith(warmPoolChange),
	exactTags,
}

// OldTemplateCannotJoin reports whether workers launched from the group's current template can no longer join once the control
// plane has rolled. That happens when the primary key pair of the cluster CA changes: kops-controller rejects a node that
// expects a different one.
func (c Change) OldTemplateCannotJoin() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if want.Role != topology.Worker || !c.ChangesTemplateVersion() {
		return false
	}

	before := topology.BootKeypairID(have.BootFiles, "kubernetes-ca")
	after := topology.BootKeypairID(want.BootFiles, "kubernetes-ca")
	return before != "" && after != "" && before != after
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

// bootFilesChange compares the boot files of a group. If the group runs API servers, it forbids a Kubernetes version that
// violates the version skew policy.
func bootFilesChange(want, have topology.AutoScalingGroup) []FieldChange {
	changes := bootChanges(want, have)
	reason := checkVersionSkew(want.KubernetesVersion, have.KubernetesVersion)
	if reason.IsSet() && len(changes) > 0 && servesAPI(want) {
		changes[0].forbid(reason)
	}
	return changes
}

// subnetChange compares the subnets of a group. Workers may move between zones. A control-plane group may only move between
// subnets of its own zone, so a change of zone is forbidden here. allowVacatedGroup later allows it if the etcd members move too.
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
