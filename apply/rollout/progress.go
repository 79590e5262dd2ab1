package rollout

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// DescribeProgress counts the replaced instances, and says whether etcd can spare the next control-plane node. It returns
// nothing for a rollout that has halted.
func DescribeProgress(in input.Cluster) (all []condition.Condition) {
	if in.Halt().IsSet() {
		return nil
	}

	controlPlane, workers := countUpdatedInstances(in)

	if controlPlane.done < controlPlane.total {
		gate, refusal := describeGate(in)
		progress := condition.Of(condition.RollProgress,
			"what", "control plane",
			"done", controlPlane.done,
			"total", controlPlane.total,
			"gate", gate,
		)
		if refusal.IsSet() { // waiting will not help, and the refusal says who must act
			progress = refusal.Prefix(progress.String())
		}
		all = append(all, progress)
	}

	if workers.done < workers.total {
		all = append(all, condition.Of(condition.RollProgress,
			"what", "workers",
			"done", workers.done,
			"total", workers.total,
			"gate", "",
		))
	}
	return all
}

// An instanceCount says how many of a set of instances are up to date.
type instanceCount struct{ done, total int }

// countUpdatedInstances counts the instances of the control plane, and those of all other groups.
func countUpdatedInstances(in input.Cluster) (controlPlane, workers instanceCount) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if _, exists := in.Have().Get(group.Ref()); !exists {
			continue
		}
		if len(in.Plan.Held[group.Ref()]) > 0 {
			continue // its instances are neither up to date nor about to be
		}

		if group.Role == topology.ControlPlane {
			controlPlane.addGroup(in, group)
		} else {
			workers.addGroup(in, group)
		}
	}

	for _, pool := range topology.NodePoolsIn(in.Rolling) {
		if change := in.Plan.Change(pool); change.Effect == diff.Roll {
			members := len(topology.ActiveInstances(pool, in.Instances))
			workers.done += members - len(change.Old)
			workers.total += members
		}
	}
	return controlPlane, workers
}

func (c *instanceCount) addGroup(in input.Cluster, group topology.AutoScalingGroup) {
	change := in.Plan.Change(group.Ref())
	members := topology.ActiveInstances(group.Ref(), in.Instances)
	if change.Effect != diff.Roll { // missing instances of a group that is not rolling are reported separately
		c.done += len(members)
		c.total += len(members)
		return
	}

	// An instance that never boots has the new template too.
	nodes := in.Kubernetes.Nodes.ByInstance
	done := 0
	for _, instance := range members {
		_, hasNode := nodes[instance.ID]
		hasJoined := hasNode || len(nodes) == 0 || group.Role == topology.Bastion
		if hasJoined && !diff.ContainsInstance(change.Old, instance) {
			done++
		}
	}

	total := max(len(members)-in.CountExtra(group.Ref()), group.Min)
	c.done += min(done, total)
	c.total += total
}

// describeGate says whether etcd can spare the control-plane node that the plan replaces next, as a suffix for a message. If it
// cannot, and waiting will not help, the reason is returned as refusal and is not part of the text.
func describeGate(in input.Cluster) (text string, refusal condition.Condition) {
	i := slices.IndexFunc(in.Steps, func(step order.Step) bool { return step.Zone != "" && len(step.Change.Old) > 0 })
	if i < 0 || in.Health == nil {
		return "", condition.Condition{}
	}

	next := in.Steps[i]
	verdict := quorum.CheckRemoval(*in.Health, next.Change.Ref)
	switch verdict.Answer {
	case quorum.Proceed:
		return "; it is safe to replace " + next.Zone, condition.Condition{}
	case quorum.Refuse:
		return "; cannot replace " + next.Zone + ": ", verdict.Reason
	default:
		return fmt.Sprintf("; cannot replace %s yet: %s", next.Zone, verdict.Reason), condition.Condition{}
	}
}

// ListShortGroups returns a condition for each worker group with fewer instances in service than its desired minimum. It uses
// the plan's observation, so a group whose minimum was just raised counts as short until the next reconcile.
func ListShortGroups(in input.Cluster) []condition.Condition {
	var short []condition.Condition
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if group.Role == topology.ControlPlane {
			continue
		}

		// A surge that has yet to launch must not be left behind.
		minimum := in.MinSize(group)
		if in.CountSurge(group.Ref()) > 0 {
			minimum = in.Facts.Desired[group.Ref()]
		}

		if count := in.CountInService(group.Ref()); count < minimum {
			short = append(short, describeShortGroup(group.Ref(), count, minimum))
		}
	}
	return short
}

func describeShortGroup(group topology.Ref, count, least int) condition.Condition {
	return condition.Of(condition.GroupShort, "group", group, "name", group.Name, "count", count, "least", least).WithSubject(group)
}
