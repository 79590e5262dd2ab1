// Package repair diagnoses an Auto Scaling group and chooses the next repair action.
//
// Start with [Node.NextAction] for control-plane groups, and [Workers.NextAction] for the others. Both are pure functions from
// facts to one [Advice]. They apply a list of rules in order, and the first rule that matches decides.
//
// AWS repairs most faults itself, so a group first gets a grace period. Then comes the smallest remedy that can help: detach a
// volume from a dead instance, terminate an instance so that its group replaces it, or halt a rollout and roll the group back to
// the last launch template version that worked. Each remedy is tried once, or a few times. After that an operator must act.
//
// One failing health check is never enough to terminate a control-plane instance; see [HealthCheck]. Whether the termination is
// safe now is not decided here: apply/controlplane first checks that etcd keeps its quorum. Actions are recorded in a tag on the
// group, a [Mark], so that the service can continue after a restart.
package repair

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

const (
	// DetachAfter is how long a new instance waits for a volume before Quorate detaches it from a dead instance. AWS normally
	// does that itself within seconds, and at worst in a minute or two.
	DetachAfter = 5 * time.Minute
	// ForceAfter is how long it waits before the volume is detached by force.
	ForceAfter = 10 * time.Minute
	// terminatedVisibleFor is how long EC2 keeps listing a terminated instance, according to the EC2 user guide.
	terminatedVisibleFor = time.Hour
	// maxConsecutiveTerminations is how many workers of a group are terminated in a row before an operator must act.
	maxConsecutiveTerminations = 3
)

// A Verb names a repair action.
type Verb string

// The verbs.
const (
	// Wait takes no action. The reason says whether AWS or an operator has to resolve the problem.
	Wait Verb = "wait"
	// Detach detaches a volume from a dead instance, and ForceDetach does so by force.
	Detach      Verb = "detach"
	ForceDetach Verb = "detach by force"
	// Terminate terminates an instance through its group, which launches a replacement.
	Terminate Verb = "end"
	// RecordUnhealthy records on the group when an instance was first seen unhealthy.
	RecordUnhealthy Verb = "notice"
	// Halt stops the rollout of the whole cluster. RollBackGroup sets the group back to the last launch template version that
	// worked.
	Halt          Verb = "halt"
	RollBackGroup Verb = "step back"
	// RollBackInstances replaces the workers that do not run the version to which their group has rolled back.
	RollBackInstances Verb = "return"
	// Restore rewrites the state store files that a group's instances boot from, to match the launch template version that it
	// launches.
	Restore Verb = "restore"
	// ClearMarks removes the tags that record rollouts and repairs from a group that is healthy again.
	ClearMarks Verb = "forget"
)

// An Advice is the next repair action for one group. The zero value means that there is nothing to do or report.
type Advice struct {
	Verb  Verb
	Group topology.Ref
	// Volume and Instance are the AWS ids of what is acted upon.
	Volume, Instance string
	// Inconclusive is set if it is unknown whether the instance is broken.
	Inconclusive bool
	// Advisory is set if Quorate leaves the problem to an operator, and the manifests can be applied regardless.
	Advisory bool
	// AttachedAt is when the volume was attached to the instance.
	AttachedAt time.Time
	// Reason tells what is wrong, what is done about it, and who can unblock it.
	Reason condition.Condition
}

// IsEmpty reports whether the advice is empty.
func (a Advice) IsEmpty() bool { return a.Verb == "" }
