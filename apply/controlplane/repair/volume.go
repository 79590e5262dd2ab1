package repair

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Volume is one of etcd's.
type Volume struct {
	Ref topology.Ref
	ID  string
	// Holder is the instance that it is attached to, or empty.
	Holder string
	// HolderState is EC2's state of that instance; empty if it is unknown.
	HolderState string
	// HolderEnded is when that instance was told to end; zero where AWS does not say.
	HolderEnded time.Time
	// Ending reports that the holder is an instance that the group is ending, which takes as long as its
	// connections and hooks need.
	Ending bool
	// Attachment is EC2's state of the attachment: attaching, attached, detaching, busy.
	Attachment string
	// Attached is when it began.
	Attached time.Time
}

// volumeInUse finds a volume attached to an instance other than the group's. Only an instance that is no
// longer running is made to give it up: what runs may write.
func (n Node) volumeInUse() Advice {
	instance := n.instance()
	for _, v := range n.Volumes {
		if v.Holder == "" || v.Holder == instance.ID {
			continue
		}
		if a := n.release(v, instance); a.Verb != "" {
			return a
		}
	}
	return Advice{}
}

func (n Node) release(v Volume, instance Instance) Advice {
	since := slices.MaxFunc([]time.Time{instance.Launched, v.HolderEnded}, time.Time.Compare)
	waited := n.Now.Sub(since)
	if waited < DetachAfter || v.Ending {
		return Advice{}
	}
	a := Advice{Volume: v.ID, Instance: v.Holder, Attached: v.Attached}
	attachment := fmt.Sprintf("%s (%s) is still attached to instance %s, which is %s", v.Ref, v.ID, v.Holder, cmp.Or(v.HolderState, "not known to be terminated"))
	switch {
	case v.gone(n.Now) && waited >= ForceAfter:
		a.Verb, a.Reason = ForceDetach, condition.Of(condition.VolumeDetached, "attachment", attachment, "how", " by force", "instance", instance.ID).Begun(since)
	case (v.gone(n.Now) || v.ending()) && v.Attachment != "detaching":
		a.Verb, a.Reason = Detach, condition.Of(condition.VolumeDetached, "attachment", attachment, "how", "", "instance", instance.ID).Lasting(since, since.Add(ForceAfter))
	case v.gone(n.Now) || v.ending():
		a.Verb, a.Reason = Wait, condition.Of(condition.VolumeDetaching, "attachment", attachment).Lasting(since, since.Add(ForceAfter))
	default:
		a.Verb, a.Reason = Wait, condition.Of(condition.VolumeInUse, "attachment", attachment).Begun(since)
	}
	return a
}

// gone reports that the instance that holds the volume certainly does not run. One that AWS has forgotten
// ended an hour ago or more; what it does not show sooner than that may be too new to be shown.
func (v Volume) gone(now time.Time) bool {
	switch v.HolderState {
	case "terminated", "stopped":
		return true
	case NotShown:
		return !v.Attached.IsZero() && now.Sub(v.Attached) > forgotten
	}
	return false
}

// NotShown is the state of an instance that AWS was asked for and does not know.
const NotShown = "not shown by AWS"

// MayLose reports whether the instance may be made to give the volume up, by its present state.
func (v Volume) MayLose(force bool, now time.Time) bool {
	return v.gone(now) || !force && v.ending()
}

func (v Volume) ending() bool { return v.HolderState == "shutting-down" || v.HolderState == "stopping" }
