package repair

import "github.com/quorate/quorate/condition"

// withoutRollback removes the rollback version from a halt mark if the rollout is irreversible. The version is kept if the
// group's scaling activities prove that no instance was launched since the rollout began.
func (g Group) withoutRollback(halt Mark) Mark {
	neverLaunched := halt.Instance == "" && g.Launch.Failure != "" && g.Launch.Succeeded.Before(g.Marks.RolledFrom.At)
	if g.Marks.RolledFrom.Irreversible && !neverLaunched {
		halt.LastGoodVersion = ""
		halt.Irreversible = true
	}
	return halt
}

// withFixForward adds to the reason of an irreversible halt that there is no rollback. It is a prefix, so that a truncated
// commit status keeps it.
func (g Group) withFixForward(reason condition.Condition) condition.Condition {
	if g.Marks.Halt.Irreversible {
		return reason.Prefix("no rollback, fix forward: ")
	}
	return reason
}
