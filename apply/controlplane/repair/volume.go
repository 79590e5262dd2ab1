package repair

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Volume is an etcd volume, with its attachment.
type Volume struct {
	Ref topology.Ref
	ID  string
	// AttachedTo is the instance that it is attached to, or empty.
	AttachedTo string
	// InstanceState is EC2's state of that instance; empty if it is unknown.
	InstanceState string
	// ShutdownBegan is when the shutdown of that instance began; zero if AWS does not report it.
	ShutdownBegan time.Time
	// InstanceTerminating is set if the group is terminating that instance, the volume's holder. That takes as long as its
	// connection draining and lifecycle hooks need.
	InstanceTerminating bool
	// Attachment is EC2's state of the attachment: attaching, attached, detaching, busy.
	Attachment string
	// AttachedAt is when the volume was attached.
	AttachedAt time.Time
}

// freeAttachedVolumes handles the first etcd volume that has stayed attached to another instance for too long. It is only
// detached from an instance that no longer runs, because a running one may still write to it.
func (n Node) freeAttachedVolumes() Advice {
	instance := n.onlyInstance()
	for _, v := range n.Volumes {
		if v.AttachedTo == "" || v.AttachedTo == instance.ID {
			continue
		}
		if a := n.detachAdvice(v, instance); a.Verb != "" {
			return a
		}
	}
	return Advice{}
}

// detachAdvice chooses between detaching, detaching by force and waiting for a volume that the instance needs. It returns no
// advice until the instance has waited for [DetachAfter], or while the group is terminating the holder.
func (n Node) detachAdvice(v Volume, instance Instance) Advice {
	since := slices.MaxFunc([]time.Time{instance.Launched, v.ShutdownBegan}, time.Time.Compare)
	waited := n.Now.Sub(since)
	if waited < DetachAfter || v.InstanceTerminating {
		return Advice{}
	}
	a := Advice{Volume: v.ID, Instance: v.AttachedTo, AttachedAt: v.AttachedAt}
	attachment := fmt.Sprintf("%s (%s) is still attached to instance %s, which is %s", v.Ref, v.ID, v.AttachedTo, cmp.Or(v.InstanceState, "not known to be terminated"))
	switch {
	case v.isHolderStopped(n.Now) && waited >= ForceAfter:
		a.Verb = ForceDetach
		a.Reason = condition.Of(condition.VolumeDetached, "attachment", attachment, "how", " by force", "instance", instance.ID).WithSince(since)
	case (v.isHolderStopped(n.Now) || v.isHolderStopping()) && v.Attachment != "detaching":
		a.Verb = Detach
		a.Reason = condition.Of(condition.VolumeDetached, "attachment", attachment, "how", "", "instance", instance.ID).WithPeriod(since, since.Add(ForceAfter))
	case v.isHolderStopped(n.Now) || v.isHolderStopping():
		a.Verb = Wait
		a.Reason = condition.Of(condition.VolumeDetaching, "attachment", attachment).WithPeriod(since, since.Add(ForceAfter))
	default:
		a.Verb = Wait
		a.Reason = condition.Of(condition.VolumeInUse, "attachment", attachment).WithSince(since)
	}
	return a
}

// isHolderStopped reports whether the instance that has the volume attached is certain not to run. If EC2 does not list the
// instance, the attachment must be more than an hour old: a newer instance may just not be listed yet.
func (v Volume) isHolderStopped(now time.Time) bool {
	switch v.InstanceState {
	case "terminated", "stopped":
		return true
	case StateNotListed:
		return !v.AttachedAt.IsZero() && now.Sub(v.AttachedAt) > terminatedVisibleFor
	}
	return false
}

// StateNotListed is the state of an instance that EC2 does not list.
const StateNotListed = "not shown by AWS"

// CanDetach reports whether the holder's state allows the volume to be detached. Detaching by force needs the holder to have
// stopped; otherwise it is enough that it is stopping.
func (v Volume) CanDetach(force bool, now time.Time) bool {
	return v.isHolderStopped(now) || !force && v.isHolderStopping()
}

func (v Volume) isHolderStopping() bool {
	return v.InstanceState == "shutting-down" || v.InstanceState == "stopping"
}
