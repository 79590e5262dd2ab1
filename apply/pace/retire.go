package pace

// Retire decides about instances that nothing takes the place of: as many at a time are drained and ended as the
// settings let be replaced side by side.
func Retire(g Group) Decision {
	v := survey(g)
	if g.Settings.SurgeOnly {
		return Decision{Wait: v.reason()}
	}
	under := v.leaving
	var d Decision
	for _, m := range v.old {
		if m.Draining {
			under++
			d.Actions = append(d.Actions, Action{End, m.ID})
		}
	}
	for _, m := range v.old {
		if !m.Draining && under < max(1, v.surge+v.unavailable) {
			under++
			d.Actions = append(d.Actions, Action{End, m.ID})
		}
	}
	if len(d.Actions) == 0 {
		d.Wait = v.ending()
	}
	return d
}
