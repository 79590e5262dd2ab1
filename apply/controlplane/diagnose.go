package controlplane

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/topology"
)

// GroupRepairFacts collects what the repair rules need to know about any Auto Scaling group: its settings, the tags that record
// earlier rollouts and repairs, and the health of its rollout. Callers add the facts about instances.
func (r *Run) GroupRepairFacts(group topology.AutoScalingGroup, live Group) repair.Group {
	template, _ := topology.Find[topology.LaunchTemplate](r.Want, group.LaunchTemplate)
	marks := r.ReadMarks(group.Ref(), live.Marks)
	return repair.Group{
		Ref: group.Ref(), Now: r.Now(), ReadyWithin: r.Rolling[group.Ref()].RecoveryLimit(), Digest: r.Digest, Marks: marks,
		Spec:    repair.InstanceSpec{InstanceType: template.InstanceType, Image: template.Image, InstanceGroup: group.Tags[topology.TagGroup]},
		Desired: live.Desired, Deleting: live.Deleting, Suspended: live.Suspended, Pinned: live.Pinned, RolloutPending: r.isAboutToRoll(group, marks),
		Health: r.Validator.Health(group.Ref()), RetryID: RetryHalt(r.Confirmations, group.Ref(), marks.Halt).ID,
	}
}

// gatherRepairFacts collects what is needed to choose the repair of a control-plane node: the state of its group, instances, etcd
// members and volumes. It makes additional AWS calls only for a node that has a problem.
func (r *Run) gatherRepairFacts(ctx context.Context, s Status, n Node) (repair.Node, error) {
	live := s.facts.Groups[n.Group.Name]
	facts := repair.Node{
		Group: r.GroupRepairFacts(n.wanted, live), Zone: n.Zone, OtherVersions: s.describeOtherVersions(n), Problems: s.nodeProblems(n), HealthChecks: n.healthChecks,
	}
	if r.transferState(n).Failure.Code != "" {
		facts.RolloutPending = false // the rollout cannot move etcd leadership off this node, so repairs apply to it
	}
	for _, i := range live.activeInstances() {
		instance := s.facts.Instances[i.ID].Instance
		instance.ID = i.ID // only the ID is known of an instance that is not running
		facts.Instances = append(facts.Instances, instance)
	}
	if len(facts.Problems) == 0 {
		return facts, nil
	}
	facts.HasVolumes = n.hasVolumes()
	facts.WaitsToJoin = s.isWaitingToJoin(n)
	facts.Members = len(n.Members)
	facts.Unhealthy = s.unhealthyMembers(n)
	for _, m := range n.Members {
		facts.Volumes = append(facts.Volumes, s.facts.volumeFacts(m.Volume, live))
	}
	return facts, r.addFailureDetails(ctx, &facts)
}

// volumeFacts describes an etcd volume of the group, and the instance that it is attached to.
func (f Facts) volumeFacts(ref topology.Ref, group Group) repair.Volume {
	volume := repair.Volume{Ref: ref, ID: f.Volumes[ref].ID}
	for _, a := range f.Volumes[ref].Attachments {
		volume.AttachedTo = a.Instance
		volume.Attachment = a.State
		volume.AttachedAt = a.Since
	}
	volume.InstanceTerminating = slices.ContainsFunc(group.Instances, func(i GroupInstance) bool { return i.ID == volume.AttachedTo && !repair.IsActiveLifecycle(i.Lifecycle) })
	return volume
}

// describeOtherVersions returns one phrase per other node, naming the launch template version that it runs.
func (s Status) describeOtherVersions(n Node) []string {
	var others []string
	for _, other := range s.Nodes {
		if version := s.facts.Instances[other.Instance].Version; other.Group != n.Group && version != "" {
			others = append(others, fmt.Sprintf("%s runs version %s", other.Zone, version))
		}
	}
	return others
}

// addFailureDetails asks AWS why an instance is missing or slow to become ready. It adds the last launch attempt, the state of
// the zone, and the state of other instances that still have the node's volumes attached.
func (r *Run) addFailureDetails(ctx context.Context, facts *repair.Node) (err error) {
	switch {
	case len(facts.Instances) > 1:
		return nil
	case len(facts.Instances) == 0:
		if facts.Launch, err = r.Reader.LastLaunch(ctx, facts.Ref.Name); err != nil {
			return err
		}
	case facts.Now.Sub(facts.Instances[0].Launched) < repair.DetachAfter:
		return nil
	}
	if facts.ZoneDown, err = r.Reader.ZoneDown(ctx, facts.Zone); err != nil {
		return err
	}
	for i, v := range facts.Volumes {
		onOwnInstance := len(facts.Instances) == 1 && v.AttachedTo == facts.Instances[0].ID
		if v.AttachedTo == "" || v.InstanceTerminating || onOwnInstance {
			continue
		}
		if facts.Volumes[i].InstanceState, facts.Volumes[i].ShutdownBegan, err = r.Reader.DescribeState(ctx, v.AttachedTo); err != nil {
			return err
		}
	}
	return nil
}

// unhealthyMembers returns the members on a node that are in etcd's member list and are known to be unhealthy.
func (s Status) unhealthyMembers(n Node) []repair.Member {
	var members []repair.Member
	for _, r := range s.Etcd {
		for _, m := range r.Members {
			if slices.Contains(r.Listed, m.Name) && m.Health == quorum.Unhealthy && n.hostsMember(r.Name, m.Name) {
				// A replacement member has the same name, and does not answer until etcd-manager has removed the member that
				// raised the alarm. It must not be mistaken for the corrupt one.
				isBooting := r.Unresponsive[m.Name] && s.At.Sub(n.Launched) < s.rolling[n.Group].RecoveryLimit()
				corrupt := slices.Contains(r.Corrupt, m.Name) && !isBooting
				hosted := n.Members[slices.IndexFunc(n.Members, func(own Member) bool { return own.Etcd == r.Name })]
				members = append(members, repair.Member{Etcd: r.Name, Name: m.Name, Volume: s.facts.Volumes[hosted.Volume].ID, Corrupt: corrupt})
			}
		}
	}
	return members
}

// isWaitingToJoin reports whether the node's instance runs with its volumes attached, and only waits for etcd-manager to add its
// members. etcd-manager alone changes the membership; Quorate only observes it.
func (s Status) isWaitingToJoin(n Node) bool {
	if !n.hasVolumes() || len(s.unhealthyMembers(n)) > 0 {
		return false
	}
	return slices.ContainsFunc(s.Etcd, func(r etcdclient.Report) bool {
		return r.Listed != nil && slices.ContainsFunc(n.Members, func(m Member) bool { return m.Etcd == r.Name && !slices.Contains(r.Listed, m.Name) })
	})
}
