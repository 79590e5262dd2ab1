package rollout

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// findSharedHalt returns a halted group whose edit this one has got too, without having proved it. Otherwise it returns zero.
//
// Say three zones get a new image, and a workload crashes on it in the first. The other two have booted it, and have moved no pod. If
// they kept it, each node that they launch during the halt would be another on which the workload crashes.
func (a *assessment) findSharedHalt(group trackedGroup) topology.Ref {
	settings := a.in.Rolling[group.Ref]
	if !group.RolloutStarted || group.Halted || !settings.SlowStart || settings.Held || a.CheckPodsKnown().IsSet() {
		return topology.Ref{}
	}

	edits := listEdits(a.in, group.Ref, a.in.Facts.LaunchedVersions[group.Ref])
	for _, other := range a.plan.groups {
		halt := a.in.MarksOf(other.Ref).Halt
		isShared := func(edit string) bool { return slices.Contains(edits, edit) }
		if !other.Halted || other.Role != topology.Worker || !slices.ContainsFunc(listEdits(a.in, other.Ref, halt.Version), isShared) {
			continue
		}

		hasProved := a.hasValidatedNewNode(group.Ref)
		if halt.KeepsNodes {
			hasProved = a.hasLastedOn(group, a.record.Causes[other.Ref].IgnoreAs)
		}
		if !hasProved {
			return other.Ref
		}
	}
	return topology.Ref{}
}

// hasLastedOn reports whether a workload runs on the new nodes of a group, and fails on none of them.
func (a *assessment) hasLastedOn(group trackedGroup, workload string) bool {
	nodes := a.listNewNodes(group)
	isOnThem := func(pod kube.Pod) bool { return nodes[pod.Node].Ready }
	pods := a.ledger.Workloads[workload]
	return slices.ContainsFunc(pods.Ready, isOnThem) && !slices.ContainsFunc(pods.Failing, isOnThem)
}

// listEdits returns how a version of a group's launch template differs from the one that it would roll back to. Equal edits of two groups
// have equal texts. Their boot files always differ, so any two edits of those count as equal.
func listEdits(in input.Cluster, ref topology.Ref, version string) (edits []string) {
	group, _ := topology.Find[topology.AutoScalingGroup](in.Have(), ref)
	versions := in.Facts.TemplateVersions[group.LaunchTemplate]
	from, to := versions[in.MarksOf(ref).RolledFrom.Version].Content, versions[version].Content

	if from.Image != to.Image {
		edits = append(edits, "image "+to.Image)
	}
	if from.InstanceType != to.InstanceType {
		edits = append(edits, "type "+to.InstanceType)
	}
	if from.UserData != to.UserData || from.EtcdSetup != to.EtcdSetup {
		edits = append(edits, "boot files")
	}

	describeRest := func(t topology.LaunchTemplate) string {
		t.Name, t.Image, t.InstanceType, t.UserData, t.EtcdSetup, t.Tags = "", "", "", "", "", nil
		return string(topology.StableJSON(t))
	}
	if describeRest(from) != describeRest(to) {
		edits = append(edits, "other settings")
	}
	return edits
}

// followHalt takes a group off a template that has halted another, without a halt of its own. So whatever ends that one lets it go on.
func followHalt(group input.WorkerGroup) action.Remediation {
	from := group.Marks.RolledFrom

	// A group whose old template fails would get the new one again at once, as its fix.
	needsNewTemplate := from.Irreversible || group.Health.HasFailingTemplate || group.Launch.Failure != ""
	isOwn := group.IsTemplateUnproven() && !group.HasNewerTemplate && !group.HasForeignTemplate
	if group.Health.SharedHalt.IsZero() || needsNewTemplate || !isOwn {
		return action.Remediation{}
	}

	story := fmt.Sprintf("%s has halted with an edit that %s has got too", group.Health.SharedHalt.Name, group.Ref.Name)
	reason := condition.Of(condition.GroupStepsBack, "story", story, "group", group.Ref, "version", from.Version)
	return action.Remediation{Verb: action.VerbRollBackGroup, Reason: reason}
}
