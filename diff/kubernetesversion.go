package diff

import (
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// stepReason says why API servers cannot go from one Kubernetes version to another, with the way out; empty if
// they can. They skip no minor version, and what a younger one has written into etcd an older one cannot read
// (Kubernetes documentation, "Version Skew Policy"). Workers follow their control-plane nodes, and patch versions go either
// way.
func stepReason(want, have string) condition.Condition {
	to, toKnown := topology.Minor(want)
	from, fromKnown := topology.Minor(have)
	switch {
	case !toKnown || !fromKnown:
		return condition.Condition{}
	case to < from:
		return condition.Of(condition.KubernetesDowngrade, "from", have, "to", want, "minor", from)
	case to > from+1:
		return condition.Of(condition.KubernetesSkips, "from", have, "to", want, "count", to-from, "next", from+1)
	}
	return condition.Condition{}
}

// allowRevert lets a group go back to an older minor version if the newer one was never launched.
func (c *Change) allowRevert(unlaunched bool) {
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Reason.Code == condition.KubernetesDowngrade })
	if !unlaunched || i < 0 {
		return
	}
	c.Fields[i].Effect = InPlace
	c.Fields[i].Reason = condition.Condition{}
	c.Effect = None
	c.Reason = condition.Condition{}
	c.settle()
}

// refuseSkips refuses to roll a group of API servers whose instances are more than a step behind: the group may
// have taken each step while its instances took none.
func (c *Change) refuseSkips(instances []topology.Instance) {
	group, ok := c.Want.(topology.AutoScalingGroup)
	i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Path == InstancesField })
	if !ok || i < 0 || !servesAPI(group) || c.Effect == Forbid {
		return
	}
	for _, m := range instances {
		if m.Gone() || m.Group != group.Ref() && m.Detached != group.Ref() {
			continue
		}
		if reason := stepReason(group.KubernetesVersion, m.KubernetesVersion); reason.Code != "" {
			c.Fields[i].Effect, c.Fields[i].Reason = Forbid, reason.Prefix("instance "+m.ID+" still runs "+m.KubernetesVersion+": ")
			c.settle()
			return
		}
	}
}

func servesAPI(g topology.AutoScalingGroup) bool {
	return g.Role == topology.ControlPlane || g.Role == topology.APIServer
}
