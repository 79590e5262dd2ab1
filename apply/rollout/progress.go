package rollout

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// DescribeProgress counts the replaced instances, and says whether etcd can spare the next control-plane node. It returns
// nothing for a rollout that has halted.
func DescribeProgress(in input.Cluster) (all []condition.Condition) {
	if in.Halt().IsSet() {
		return nil
	}

	if done, total := countUpdatedInstances(in, true); done < total {
		gate, refusal := describeGate(in)
		progress := condition.Of(condition.RollProgress, "what", "control plane", "done", done, "total", total, "gate", gate)
		if refusal.IsSet() { // waiting will not help, and the refusal says who must act
			progress = refusal.Prefix(progress.String())
		}
		all = append(all, progress)
	}

	if done, total := countUpdatedInstances(in, false); done < total {
		all = append(all, condition.Of(condition.RollProgress, "what", "workers", "done", done, "total", total, "gate", ""))
	}
	return all
}

// countUpdatedInstances counts the up-to-date instances and all instances, either of the control plane or of all other groups.
func countUpdatedInstances(in input.Cluster, controlPlane bool) (done, total int) {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if _, exists := in.Have().Get(group.Ref()); (group.Role == topology.ControlPlane) != controlPlane || !exists {
			continue
		}
		if len(in.Plan.Held[group.Ref()]) > 0 {
			continue // its instances are neither up to date nor about to be
		}

		change := in.Plan.Change(group.Ref())
		members := 0
		for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
			members++
			if !diff.ContainsInstance(change.Old, instance) {
				done++
			}
		}

		if change.Effect == diff.Roll {
			total += max(members, group.Min)
		} else {
			total += members // missing instances of a group that is not rolling are reported separately
		}
	}

	for _, pool := range topology.NodePoolsIn(in.Rolling) {
		if change := in.Plan.Change(pool); !controlPlane && change.Effect == diff.Roll {
			members := len(topology.ActiveInstances(pool, in.Instances))
			done += members - len(change.Old)
			total += members
		}
	}
	return done, total
}

// describeGate says whether etcd can spare the control-plane node that the plan replaces next, as a suffix for a message. If it
// cannot, and waiting will not help, the reason is returned as refusal and is not part of the text.
func describeGate(in input.Cluster) (text string, refusal condition.Condition) {
	next := slices.IndexFunc(in.Steps, func(s order.Step) bool { return s.Zone != "" && len(s.Change.Old) > 0 })
	if next < 0 || in.Health == nil {
		return "", refusal
	}

	verdict := quorum.CheckRemoval(*in.Health, in.Steps[next].Change.Ref)
	zone := in.Steps[next].Zone
	switch verdict.Answer {
	case quorum.Proceed:
		return "; it is safe to replace " + zone, refusal
	case quorum.Refuse:
		return "; cannot replace " + zone + ": ", verdict.Reason
	case quorum.Wait:
	}
	return fmt.Sprintf("; cannot replace %s yet: %s", zone, verdict.Reason), refusal
}
