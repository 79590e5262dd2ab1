package repair

import "github.com/quorate/quorate/condition"

// withoutRollback removes the launch template version to roll back to from halt, the record of a stopped rollout, if that rollout
// cannot be undone, as with a Kubernetes minor upgrade. The version is kept if the group's scaling activities prove that no
// instance was launched since the rollout began.
func (g Group) withoutRollback(halt Mark) Mark {
	neverLaunched := halt.Instance == "" && g.Launch.Failure != "" && g.Launch.Succeeded.Before(g.Marks.RolledFrom.At)
	if g.Marks.RolledFrom.Irreversible && !neverLaunched {
		halt.LastGoodVersion = ""
		halt.Irreversible = true
	}
	return halt
}

// withFixForward adds to the reason that there is no rollback, if the stopped rollout cannot be undone. It is a prefix, so that a
// truncated commit status keeps it.
func (g Group) withFixForward(reason condition.Condition) condition.Condition {
	if g.Marks.Halt.Irreversible {
		return reason.Prefix("no rollback, fix forward: ")
	}
	return reason
}
