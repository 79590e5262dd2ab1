package diff

import "github.com/quorate/quorate/topology"

// followChange says that a group which is about to roll is pinned to a version on the
// way. By itself it is no difference: the version that the group follows is compared.
func followChange(want, have topology.AutoScalingGroup) []FieldChange {
	if have.Follows == want.Follows {
		return nil
	}
	return []FieldChange{{Path: "follows", Have: have.Follows, Want: "one version, by its number", Effect: Roll}}
}

// noteFollowers tells of the groups that follow a word and not a number.
func (p *Plan) noteFollowers(have topology.Topology) {
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		switch effect := p.Change(group.Ref()).Effect; {
		case group.Follows == "" || effect == Delete || effect == Forbid:
		case p.Change(group.LaunchTemplate).Effect == InPlace:
			p.note(group.Ref(), "it follows "+group.Follows+" of its launch template, and is pinned to the version of now before the new one is made")
		case effect != Roll:
			p.note(group.Ref(), "it follows "+group.Follows+" of its launch template, which is no difference; it is pinned to a version by number when the template first changes or the group first rolls")
		}
	}
}

func (p *Plan) note(ref topology.Ref, text string) { p.Notes = append(p.Notes, Note{ref, text}) }
