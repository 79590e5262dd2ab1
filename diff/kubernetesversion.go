package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkVersionSkew returns the reason why API servers cannot go from Kubernetes version have to want, or the zero condition.
// API servers must not skip a minor version, and an older minor version cannot read what a newer one wrote to etcd (see
// "Version Skew Policy" in the Kubernetes documentation). Patch versions may go up or down. Workers need no check, because they
// follow the control plane.
func checkVersionSkew(want, have string) condition.Condition {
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

// allowUnlaunchedRevert lifts the ban on a Kubernetes downgrade if unlaunched is set, which means that no API server was ever
// launched with the newer version.
func (c *Change) allowUnlaunchedRevert(unlaunched bool) {
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Reason.Is(condition.KubernetesDowngrade) })
	if !unlaunched || i < 0 {
		return
	}

	c.Fields[i].Effect = InPlace
	c.Fields[i].Reason = condition.Condition{}
	c.recomputeEffect()
}

// refuseVersionSkips forbids replacing a group's API servers if, for one of its instances, the desired Kubernetes version would
// skip a minor version or be a downgrade. Comparing the groups is not enough: the group may have gone through several upgrades
// while its instances were never replaced.
func (c *Change) refuseVersionSkips(instances []topology.Instance) {
	group, ok := c.Want.(topology.AutoScalingGroup)
	field := c.field(InstancesField)
	if !ok || field == nil {
		return
	}
	if !servesAPI(group) || c.Effect == Forbid {
		return
	}

	for _, instance := range instances {
		belongsToGroup := instance.Group == group.Ref() || instance.Detached == group.Ref()
		if instance.IsGone() || !belongsToGroup {
			continue
		}

		if reason := checkVersionSkew(group.KubernetesVersion, instance.KubernetesVersion); reason.IsSet() {
			field.forbid(reason.Prefix("instance " + instance.ID + " still runs " + instance.KubernetesVersion + ": "))
			c.updateEffect()
			return
		}
	}
}

func servesAPI(g topology.AutoScalingGroup) bool {
	return g.Role == topology.ControlPlane || g.Role == topology.APIServer
}
