package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

var autoScalingGroupFields = []field{
	on(Roll, "launchTemplate", "template"),
	// They are put right without an instance being replaced; with another template they are written at the
	// group's turn.
	by(bootFilesChange),
	// Instances that run stay what they are; those that come next follow the policy. But see refuseSpotShare.
	on(InPlace, "mixed"),
	// The bounds are not compared while a schedule sets them: see setBySchedule.
	// The desired capacity within them never is: it is no field.
	on(InPlace, "min", "max"),
	by(subnetChange),
	judged("targetGroups", classifyDetachments),
	by(classicChange),
	on(InPlace, "metrics", "protectFromScaleIn", "suspendedProcesses", "maxInstanceLifetime", "capacityRebalance", "balancerHealth"),
	by(warmPoolChange),
	exactTags,
}

// OldTemplateCannotJoin reports that no worker of the group's present template can join once the control plane has rolled.
// kops-controller refuses a node that expects another primary key pair of the cluster's CA.
func (c Change) OldTemplateCannotJoin() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if want.Role != topology.Worker || !c.MovesPin() {
		return false
	}
	before := topology.BootKeypairID(have.BootFiles, "kubernetes-ca")
	after := topology.BootKeypairID(want.BootFiles, "kubernetes-ca")
	return before != "" && after != "" && before != after
}

// classifyDetachments gives a reason to a change that takes a group's instances out of a load balancer.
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

// bootFilesChange refuses a version of Kubernetes that API servers cannot go to.
func bootFilesChange(want, have topology.AutoScalingGroup) []FieldChange {
	changes := bootChanges(want, have)
	if reason := stepReason(want.KubernetesVersion, have.KubernetesVersion); reason.Code != "" && len(changes) > 0 && servesAPI(want) {
		changes[0].Effect, changes[0].Reason = Forbid, reason
	}
	return changes
}

// subnetChange lets workers move between zones, and a control-plane group only
// between subnets of its own zone, unless its members move: see allowVacatedGroup.
func subnetChange(want, have topology.AutoScalingGroup) []FieldChange {
	if want.Role == topology.ControlPlane && text(want.Zones) != text(have.Zones) {
		return forbid(condition.Of(condition.ControlPlaneMoves), "subnets")(want, have)
	}
	return on(InPlace, "subnets")(want, have)
}

// warmPoolChange makes, changes and removes pools in place: what waits there runs nothing.
func warmPoolChange(want, have topology.AutoScalingGroup) []FieldChange {
	w := want.WarmPool
	h := have.WarmPool
	if w == h {
		return nil
	}
	return []FieldChange{{Path: "warmPool", Have: poolText(h), Want: poolText(w), Effect: InPlace}}
}

func poolText(p topology.WarmPool) string {
	if p.IsZero() {
		return ""
	}
	return text(p)
}
