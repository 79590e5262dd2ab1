package restore

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// planFence records which instances and volumes must be replaced after the restore; see [Membership.Fence]. It runs once
// etcd-manager has deleted all commands, which it does after copying the last key. It records IDs, so that a replacement is never
// mistaken for its predecessor.
func planFence(in Input, r Restore) Decision {
	if wait := condition.First(awaitQuorum(in, r), awaitJoining(in, r)); wait.Code != "" {
		return Decision{Decision: action.Wait(wait)}
	}
	r.Fence = Fence{At: in.At, Volumes: map[topology.Ref]string{}}
	var replaced []topology.Ref
	for _, b := range r.Backups {
		membership := Membership{Members: r.Members(b.Etcd)}
		membership.Listed, membership.Healthy = in.Current.MemberNames(b.Etcd)
		members, volumes := membership.Fence()
		for _, member := range members {
			replaced = append(replaced, in.Current.GroupOf(b.Etcd, member))
		}
		for _, v := range volumes {
			if id, exists := in.Bindings.ID(v.Ref()); exists {
				r.Fence.Volumes[v.Ref()] = id
			}
		}
	}
	for _, i := range in.APIServers {
		stays := slices.ContainsFunc(in.Current.Nodes, func(n health.Node) bool { return n.Instance == i.ID && !slices.Contains(replaced, n.Group) })
		if !stays && i.Role == topology.ControlPlane {
			r.Fence.Instances = append(r.Fence.Instances, i.ID)
		}
	}
	return Decision{Record: r}
}

// awaitQuorum returns a condition unless every restored etcd cluster has a healthy majority.
func awaitQuorum(in Input, r Restore) condition.Condition {
	for _, b := range r.Backups {
		if listed, healthy := in.Current.MemberNames(b.Etcd); len(listed) == 0 || 2*len(healthy) <= len(listed) {
			return in.escalate(condition.Of(condition.RestoreNoQuorum, "etcd", b.Etcd), r.Stopped)
		}
	}
	return condition.Condition{}
}

// awaitJoining returns a condition while a new node still has time for its members to become healthy.
func awaitJoining(in Input, r Restore) condition.Condition {
	for _, n := range in.Current.Nodes {
		isHealthy := !slices.ContainsFunc(n.Members, func(m health.Member) bool { return m.Health != topology.MemberHealthy })
		if n.Instance != "" && !isHealthy && in.At.Sub(n.Launched) < deadZoneWait {
			return in.escalate(condition.Of(condition.RestoreFencing, "what", "the node in "+n.Zone+" to join"), r.Stopped)
		}
	}
	return condition.Condition{}
}

// enforceFence retires the volumes in the fence, and terminates its instances. Their replacements find no restore command.
func enforceFence(in Input, r Restore) (d Decision) {
	for _, v := range topology.EtcdVolumes(in.Have()) { // volumes first, or a replacement instance would attach them
		if id := r.Fence.Volumes[v.Ref()]; id != "" && id == in.Bindings[v.Ref()] {
			d.Actions = append(d.Actions, action.RetireVolume{Volume: v, ID: id, Reason: "its member did not join during a restore"})
		}
	}
	fenced := slices.DeleteFunc(slices.Clone(in.APIServers), func(i topology.Instance) bool { return !slices.Contains(r.Fence.Instances, i.ID) })
	terminations, pending := terminateAll(fenced, in.At.Sub(r.Fence.At))
	d.Actions = append(d.Actions, terminations)
	d.Wait = awaitQuorum(in, r)
	if len(pending) > 0 {
		d.Wait = in.escalate(condition.Of(condition.RestoreFencing, "what", "the termination of "+printable.JoinFirst(pending, 3, ", ")), r.Fence.At)
	}
	d.Verify = d.Wait.Code == ""
	return d
}

// Finish records the result of comparing the restored etcd main with its backup. It waits if the comparison failed with err.
func Finish(in Input, r Restore, restored etcdclient.Restored, err error) Decision {
	if err != nil {
		why := condition.Of(condition.RestoreNoQuorum, "etcd", "main").Suffix(": " + err.Error())
		return Decision{Decision: action.Wait(in.escalate(why, r.Stopped))}
	}
	r.Phase = Finished
	r.Finished = in.At
	r.ClusterID = in.Current.ClusterID("main")
	r.Revision = restored.Revision
	r.Mismatches = restored.Mismatches
	r.Sample = nil
	return Decision{Record: r}
}
