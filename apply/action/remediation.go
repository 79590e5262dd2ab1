package action

import (
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Verb names a repair action.
type Verb string

// The verbs.
const (
	// VerbWait takes no action. The reason says whether AWS or an operator has to resolve the problem.
	VerbWait Verb = "wait"
	// VerbDetach detaches a volume from a dead instance, and VerbForceDetach does so by force.
	VerbDetach      Verb = "detach"
	VerbForceDetach Verb = "detach by force"
	// VerbTerminate terminates an instance through its group, which launches a replacement.
	VerbTerminate Verb = "terminate"
	// VerbRecordUnhealthy records on the group when an instance was first seen unhealthy.
	VerbRecordUnhealthy Verb = "record unhealthy"
	// VerbHalt stops the rollout of the whole cluster. VerbRollBackGroup sets the group back to the last launch template version that
	// worked.
	VerbHalt          Verb = "halt"
	VerbRollBackGroup Verb = "roll back group"
	// VerbResume ends a halt whose cause is gone.
	VerbResume Verb = "resume"
	// VerbAbandonRollback records that AWS refuses that version, so that only a commit can help.
	VerbAbandonRollback Verb = "abandon rollback"
	// VerbRollBackInstances replaces the workers that do not run the version to which their group has rolled back.
	VerbRollBackInstances Verb = "roll back instances"
	// VerbGiveBack ends the idle workers of a surge.
	VerbGiveBack Verb = "give back"
	// VerbRestore rewrites the state store files that a group's instances boot from, to match the launch template version that it
	// launches.
	VerbRestore Verb = "restore"
	// VerbClearMarks removes the tags that record rollouts and repairs from a group that is healthy again.
	VerbClearMarks Verb = "clear marks"
)

// A Remediation is the decision to repair, halt or roll back one group. The zero value means that there is nothing to do or report.
type Remediation struct {
	Verb  Verb
	Group topology.Ref
	// Volume and Instance are the AWS IDs of what is acted upon.
	Volume, Instance string
	// Workers has the IDs of the instances of [VerbRollBackInstances] and [VerbGiveBack].
	Workers []string

	// Inconclusive is set if it is unknown whether the instance is broken.
	Inconclusive bool
	// Advisory is set if Quorate leaves the problem to an operator, and the manifests can be applied regardless.
	Advisory bool
	// Broken is set for a control-plane instance that is due to be terminated, even if that has to wait.
	Broken bool

	// KeepsNodes is [groupstatus.Halt.KeepsNodes].
	KeepsNodes bool

	// Rule names the rule that halts a rollout, for the log.
	Rule string
	// AttachedAt is when the volume was attached to the instance.
	AttachedAt time.Time
	// Reason tells what is wrong, what is done about it, and who can unblock it.
	Reason condition.Condition
}

// IsEmpty reports whether there is nothing to do or report.
func (a Remediation) IsEmpty() bool { return a.Verb == "" }

// For returns the remediation with the group that it is about. An empty remediation stays empty.
func (a Remediation) For(group topology.Ref) Remediation {
	if !a.IsEmpty() {
		a.Group = group
		a.Reason = a.Reason.WithSubject(group)
	}
	return a
}

// BlockedBy turns the remediation into a wait for something that must happen first.
func (a Remediation) BlockedBy(why condition.Condition) Remediation {
	a.Verb = VerbWait
	a.Reason = why.Suffix(" (a repair waits for that: " + a.Reason.String() + ")")
	return a
}
