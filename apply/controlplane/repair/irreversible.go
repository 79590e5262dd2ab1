package repair

import "github.com/quorate/quorate/condition"

// withoutRollback takes the version to roll back to out of a halt mark if the rollout is irreversible, unless Auto Scaling's
// activities prove that no instance was launched since it began.
func (g Group) withoutRollback(halt Mark) Mark {
	neverLaunched := halt.Instance == "" && g.Launch.Failure != "" && g.Launch.Succeeded.Before(g.Marks.From.At)
	if g.Marks.From.Irreversible && !neverLaunched {
		halt.Good = ""
		halt.Irreversible = true
	}
	return halt
}

// withFixForward says at the beginning of a halt's reason, which statuses never cut, that there will be no rollback.
func (g Group) withFixForward(reason condition.Condition) condition.Condition {
	if g.Marks.Halt.Irreversible {
		return reason.Prefix("no rollback, fix forward: ")
	}
	return reason
}
