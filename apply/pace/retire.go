package pace

// Retire returns the next actions for removing a group's old instances without replacing them. Up to maxSurge plus
// maxUnavailable instances, and at least one, are drained and terminated at a time.
func Retire(group Group) Batch {
	state := newGroupState(group)
	limit := max(1, state.maxSurge+state.maxUnavailable)

	// Drains that have begun always continue, and count against the limit before any new one starts.
	var actions []Action
	for _, inst := range state.old {
		if inst.Draining {
			actions = append(actions, Action{Verb: Remove, Instance: inst.ID})
		}
	}

	for _, inst := range state.old {
		inProgress := state.terminating + len(actions)
		if !inst.Draining && inProgress < limit {
			actions = append(actions, Action{Verb: Remove, Instance: inst.ID})
		}
	}

	if len(actions) == 0 {
		return Batch{Wait: state.terminationWait()}
	}
	return Batch{Actions: actions}
}
