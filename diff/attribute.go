package diff

import (
	"slices"

	"github.com/quorate/quorate/topology"
)

// Attribute divides the plan of a pull request by cause. merged is the plan for the result of the merge, and base the plan for
// the base branch against the same state of AWS. What base does in the same way is pending: it happens without the pull
// request. All else is the pull request's own, including what both do in different ways. Nodes that each part needs
// replaced are in both.
//
// own keeps everything that is not a change, such as warnings. Both results are for display, and must not be applied.
func Attribute(merged, base Plan) (own, pending Plan) {
	merged = merged.WithAddonRolls()
	base = base.WithAddonRolls()

	own = merged
	own.Changes = nil
	pending = Plan{Cluster: merged.Cluster, Region: merged.Region, ParallelGroups: merged.ParallelGroups}
	for _, c := range merged.Changes {
		ownPart, pendingPart := attributeChange(c, base.Change(c.Ref))
		switch {
		case onlyRetagsPendingRoll(merged, base, c.Ref):
			isPending := matchPending(c, base.Change(c.Ref))
			pendingPart, ownPart = c.Split(func(d Difference) bool { return isPending(d) || d.Path == "template" || d.Path == InstancesField })
		case ownPart.Has(InstancesField) && rollsForPending(merged, base, c.Ref):
			isPending := matchPending(c, base.Change(c.Ref))
			pendingPart, _ = c.Split(func(d Difference) bool { return isPending(d) || d.Path == InstancesField })
		}
		own.addUnlessZero(ownPart)
		pending.addUnlessZero(pendingPart)
	}

	pending.Security, own.Security = partition(merged.Security, func(f SecurityFinding) bool {
		return slices.Contains(base.Security, f)
	})
	pending.relaxedGroups, own.relaxedGroups = partition(merged.relaxedGroups, func(group topology.InstanceGroup) bool {
		return slices.ContainsFunc(base.relaxedGroups, func(other topology.InstanceGroup) bool { return other.Ref() == group.Ref() })
	})

	bothUpgrade := merged.UpgradeStep != nil && base.UpgradeStep != nil
	if bothUpgrade && merged.UpgradeStep.String() == base.UpgradeStep.String() {
		pending.UpgradeStep = merged.UpgradeStep
		own.UpgradeStep = nil
	}
	return own, pending
}

// attributeChange divides the change of one resource. base is zero if the base branch leaves the resource as it is.
func attributeChange(merged, base Change) (own, pending Change) {
	if merged.Effect == Create && base.Effect == Create {
		return compareDesired(merged, base), base
	}

	pending, own = merged.Split(matchPending(merged, base))
	return own, pending
}

// matchPending returns the test for whether a difference of merged is pending. It also compares the desired resources with each
// other, because redacted values can be equal.
func matchPending(merged, base Change) func(Difference) bool {
	inBase := base.Differences()
	edited := compareDesired(merged, base).Differences()
	return func(d Difference) bool { return slices.Contains(inBase, d) && !hasPath(edited, d.Path) }
}

// onlyRetagsPendingRoll reports whether a group's nodes are replaced anyway, and the pull request changes only the tags of the new ones.
func onlyRetagsPendingRoll(merged, base Plan, ref topology.Ref) bool {
	after, before := merged.Change(ref), base.Change(ref)
	if after.Effect != Roll || before.Effect != Roll {
		return false
	}

	isReplacedAnyway := func(old OldInstance) bool {
		return slices.ContainsFunc(before.Old, func(other OldInstance) bool { return other.ID == old.ID })
	}
	if !every(after.Old, isReplacedAnyway) {
		return false
	}

	// If the base branch's plan has no change of the template, AWS has that template already.
	group, _ := after.Want.(topology.AutoScalingGroup)
	baseGroup, _ := before.Want.(topology.AutoScalingGroup)
	template, _ := merged.Change(group.LaunchTemplate).Want.(topology.LaunchTemplate)
	baseTemplate, isPlanned := base.Change(group.LaunchTemplate).Want.(topology.LaunchTemplate)
	if !isPlanned {
		baseTemplate, _ = merged.Change(group.LaunchTemplate).Have.(topology.LaunchTemplate)
	}

	areLaunched := template.Digest() == group.Template && baseTemplate.Digest() == baseGroup.Template
	return areLaunched && group.Template != baseGroup.Template && DiffersOnlyInLabels(template, nil, baseTemplate)
}

// rollsForPending reports whether something that is pending needs new nodes in a group, even if the pull request does too.
func rollsForPending(merged, base Plan, group topology.Ref) bool {
	if !base.Change(group).Has(InstancesField) {
		return false
	}

	_, pendingTemplate := attributeChange(merged.TemplateChange(group), base.TemplateChange(group))
	if pendingTemplate.Effect != None {
		return true
	}

	change := merged.Change(group)
	isPending := matchPending(change, base.Change(group))
	return slices.ContainsFunc(change.Differences(), func(d Difference) bool {
		return isPending(d) && change.PartOf(FieldChange{Path: d.Path}) == TemplatePart
	})
}

// compareDesired returns the edit from what base wants to what merged wants, or the zero Change. It is in place, because it
// alters a resource only on paper.
func compareDesired(merged, base Change) Change {
	if merged.Want == nil || base.Want == nil || len(DifferingParts(merged.Want, base.Want)) == 0 {
		return Change{}
	}

	edit := Change{Ref: merged.Ref, Effect: InPlace, Want: merged.Want, Have: base.Want}
	for _, f := range kindRules[merged.Ref.Kind].compare(merged.Want, base.Want) {
		edit.Fields = append(edit.Fields, FieldChange{Path: f.Path, Have: f.Have, Want: f.Want, Effect: InPlace})
	}
	return edit
}

// Canceled returns what base would change and merged leaves as it is, because the pull request reverts a commit that is not
// applied, or adopts drift. The arguments are those of [Attribute].
func Canceled(merged, base Plan) Plan {
	var canceled Plan
	for _, change := range base.Changes {
		afterMerge := merged.Change(change.Ref)
		if afterMerge.Effect == None {
			canceled.addUnlessZero(change)
			continue
		}

		// The fields of a file are abridged, so one that is not listed may still change.
		remaining := afterMerge.Differences()
		for _, field := range change.Fields {
			part := change.PartOf(field)
			if IsDocument(change.Ref, part) && afterMerge.WithOnlyParts([]string{part}).Effect != None {
				remaining = append(remaining, change.fieldDifference(field))
			}
		}

		_, dropped := change.Split(func(d Difference) bool { return hasPath(remaining, d.Path) })
		canceled.addUnlessZero(dropped)
	}
	return canceled
}

func (p *Plan) addUnlessZero(c Change) {
	if c.Effect != None {
		p.Changes = append(p.Changes, c)
	}
}
