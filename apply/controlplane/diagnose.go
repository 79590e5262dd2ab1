package controlplane

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/topology"
)

// FactsOf reads what is the same for all groups, of workers too. The callers find out what they lack.
func (r *Run) FactsOf(group topology.AutoScalingGroup, live Group) repair.Group {
	template, _ := topology.Find[topology.LaunchTemplate](r.Want, group.LaunchTemplate)
	marks := r.ReadMarks(group.Ref(), live.Marks)
	return repair.Group{
		Ref: group.Ref(), Now: r.Now(), Limit: r.Rolling[group.Ref()].RecoveryLimit(), Digest: r.Digest, Marks: marks,
		Made:    repair.Made{InstanceType: template.InstanceType, Image: template.Image, InstanceGroup: group.Tags[topology.TagGroup]},
		Desired: live.Desired, Deleting: live.Deleting, Suspended: live.Suspended, Pinned: live.Pinned, Rolls: r.rolls(group, marks),
		Health: r.Validator.Health(group.Ref()), RetryID: RetryHalt(r.Confirmations, group.Ref(), marks.Halt).ID,
	}
}

// diagnose gathers what is known of a node, and asks further only where it is not ready.
func (r *Run) diagnose(ctx context.Context, s Status, n Node) (repair.Node, error) {
	live := s.facts.Groups[n.Group.Name]
	facts := repair.Node{
		Group: r.FactsOf(n.wanted, live), Zone: n.Zone, Others: s.versionsBeside(n), Missing: s.lacks(n), Witnesses: n.witnesses,
	}
	if r.transferState(n).Failure.Code != "" {
		facts.Rolls = false // the rollout has given up on this node, so it is repaired like any other
	}
	for _, i := range live.counted() {
		instance := s.facts.Instances[i.ID].Instance
		instance.ID = i.ID // of one that does not run no more is known
		facts.Instances = append(facts.Instances, instance)
	}
	if len(facts.Missing) == 0 {
		return facts, nil
	}
	facts.Starts, facts.Joins, facts.Members, facts.Unhealthy = n.starts(), s.joins(n), len(n.Members), s.unhealthy(n)
	for _, m := range n.Members {
		facts.Volumes = append(facts.Volumes, s.facts.volume(m.Volume, live))
	}
	return facts, r.askFurther(ctx, &facts)
}

// volume is one of a member of the group.
func (f Facts) volume(ref topology.Ref, group Group) repair.Volume {
	volume := repair.Volume{Ref: ref, ID: f.Volumes[ref].ID}
	for _, a := range f.Volumes[ref].Attachments {
		volume.Holder = a.Instance
		volume.Attachment = a.State
		volume.Attached = a.Since
	}
	volume.Ending = slices.ContainsFunc(group.Instances, func(i GroupInstance) bool { return i.ID == volume.Holder && !repair.Counts(i.Lifecycle) })
	return volume
}

// versionsBeside tells what the other nodes were made from.
func (s Status) versionsBeside(n Node) []string {
	var others []string
	for _, other := range s.Nodes {
		if version := s.facts.Instances[other.Instance].Version; other.Group != n.Group && version != "" {
			others = append(others, fmt.Sprintf("%s runs version %s", other.Zone, version))
		}
	}
	return others
}

// askFurther asks what an instance that is not there, or late, may wait for.
func (r *Run) askFurther(ctx context.Context, facts *repair.Node) (err error) {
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
		if v.Holder == "" || v.Ending || len(facts.Instances) == 1 && v.Holder == facts.Instances[0].ID {
			continue
		}
		if facts.Volumes[i].HolderState, facts.Volumes[i].HolderEnded, err = r.Reader.StateOf(ctx, v.Holder); err != nil {
			return err
		}
	}
	return nil
}

// Who is a member of etcd is decided by etcd-manager on the control-plane nodes. Here it is only watched.

// unhealthy are the members on a node that etcd lists and that are certainly not healthy.
func (s Status) unhealthy(n Node) []repair.Member {
	var members []repair.Member
	for _, r := range s.Etcd {
		for _, m := range r.Members {
			if slices.Contains(r.Listed, m.Name) && m.Health == quorum.Unhealthy && n.carries(r.Name, m.Name) {
				// A successor is silent under the same name until etcd-manager has removed the member with the alarm.
				boots := r.Silent[m.Name] && s.At.Sub(n.Launched) < s.rolling[n.Group].RecoveryLimit()
				corrupt := slices.Contains(r.Corrupt, m.Name) && !boots
				seat := n.Members[slices.IndexFunc(n.Members, func(own Member) bool { return own.Etcd == r.Name })]
				members = append(members, repair.Member{Etcd: r.Name, Name: m.Name, Volume: s.facts.Volumes[seat.Volume].ID, Corrupt: corrupt})
			}
		}
	}
	return members
}

// joins reports that the instance of a node runs with its volumes, and that all it lacks is that etcd-manager takes its
// members in.
func (s Status) joins(n Node) bool {
	if !n.starts() || len(s.unhealthy(n)) > 0 {
		return false
	}
	return slices.ContainsFunc(s.Etcd, func(r etcdclient.Report) bool {
		return r.Listed != nil && slices.ContainsFunc(n.Members, func(m Member) bool { return m.Etcd == r.Name && !slices.Contains(r.Listed, m.Name) })
	})
}

// starts reports that nothing keeps a node's instance from starting members.
func (n Node) starts() bool { return n.Instance != "" && len(n.unattached) == 0 }
