package pace

// Retire returns the next actions for removing a group's old instances without replacing them. Up to maxSurge plus
// maxUnavailable instances, and at least one, are drained and terminated at a time.
func Retire(g Group) Decision {
	s := newGroupState(g)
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
