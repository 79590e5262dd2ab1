package diff

import "github.com/quorate/quorate/topology"

// versionPinChange returns the field change that switches a group from $Latest or $Default to a numbered launch template version.
// The caller adds it only to a group whose instances are replaced anyway. Following $Latest or $Default is not a difference by
// itself, because the content of that version is what gets compared.
func versionPinChange(want, have topology.AutoScalingGroup) []FieldChange {
	if have.Follows == want.Follows {
		return nil
	}
	return []FieldChange{{Path: "follows", Have: have.Follows, Want: "one version, by its number", Effect: Roll}}
}

// noteUnpinnedGroups adds a note for each group that uses the launch template version $Latest or $Default instead of a number.
func (p *Plan) noteUnpinnedGroups(have topology.Topology) {
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		switch effect := p.Change(group.Ref()).Effect; {
		case group.Follows == "" || effect == Delete || effect == Forbid:
		case p.Change(group.LaunchTemplate).Effect == InPlace:
			p.addNote(group.Ref(), "it follows "+group.Follows+" of its launch template, and is pinned to the version of now before the new one is made")
		case effect != Roll:
			p.addNote(group.Ref(), "it follows "+group.Follows+" of its launch template, which is no difference; it is pinned to a version by number when the template first changes or the group first rolls")
		}
	}
}

func (p *Plan) addNote(ref topology.Ref, text string) { p.Notes = append(p.Notes, Note{ref, text}) }
