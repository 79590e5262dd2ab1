package pace

// Retire returns the next actions for removing a group's old instances without replacing them. Up to maxSurge plus
// maxUnavailable instances, and at least one, are drained and terminated at a time.
func Retire(group Group) Decision {
	state := newGroupState(group)
	inProgress := state.terminating
	var decision Decision

	// Drains that have begun always continue, and count against the limit before any new one starts.
	for _, inst := range state.old {
		if inst.Draining {
			inProgress++
			decision.Actions = append(decision.Actions, Action{Remove, inst.ID})
		}
	}

	for _, inst := range state.old {
		if !inst.Draining && inProgress < max(1, state.maxSurge+state.maxUnavailable) {
			inProgress++
			decision.Actions = append(decision.Actions, Action{Remove, inst.ID})
		}
	}

	if len(decision.Actions) == 0 {
		decision.Wait = state.terminationWait()
	}
	return decision
}
