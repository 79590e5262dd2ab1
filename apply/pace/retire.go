package pace

// Retire returns the next actions for removing a group's old instances without replacing them. Up to maxSurge plus
// maxUnavailable instances, and at least one, are drained and terminated at a time. With SurgeOnly (drainAndTerminate: false) it
// only waits.
func Retire(g Group) Decision {
	s := newGroupState(g)
	if g.Settings.SurgeOnly {
		return Decision{Wait: s.waitReason()}
	}
	inProgress := s.terminating
	var d Decision
	for _, inst := range s.old {
		if inst.Draining {
			inProgress++
			d.Actions = append(d.Actions, Action{Remove, inst.ID})
		}
	}
	for _, inst := range s.old {
		if !inst.Draining && inProgress < max(1, s.maxSurge+s.maxUnavailable) {
			inProgress++
			d.Actions = append(d.Actions, Action{Remove, inst.ID})
		}
	}
	if len(d.Actions) == 0 {
		d.Wait = s.terminationWait()
	}
	return d
}
