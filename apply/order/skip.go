package order

import (
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// SkipStopped returns the steps of a plan in which the given ones will not run. The steps that need one of those are skipped too.
// All others stop waiting for them, and keep their order among themselves.
func SkipStopped(steps []Step, stopped []topology.Ref) []Step {
	steps = separateStoppedTemplates(steps, stopped)
	earlier := map[topology.Ref][]topology.Ref{} // all that each step waits for, directly or through other steps
	skipped := map[topology.Ref]diff.Change{}    // the steps skipped so far

	// A step lists only the last of the steps before it, so leaving one out would also drop what that one waits for.
	expand := func(refs []topology.Ref) []topology.Ref {
		all := slices.Clone(refs)
		for _, ref := range refs {
			all = append(all, earlier[ref]...)
		}
		return topology.SortRefs(all)
	}
	isSkipped := func(ref topology.Ref) bool {
		_, found := skipped[ref]
		return found
	}

	for i := range steps {
		step := &steps[i]
		ref := step.Change.Ref
		earlier[ref] = expand(step.After)

		// Keep waiting for every step that runs, and for one that is skipped only if this step needs it.
		isIndependent := func(other topology.Ref) bool { return isSkipped(other) && !needs(step.Change, skipped[other]) }
		step.After = slices.DeleteFunc(slices.Clone(earlier[ref]), isIndependent)

		// A group needs whatever its new launch template needs, which is the step before it.
		if i > 0 && steps[i-1].WrittenWith == ref {
			needed := slices.DeleteFunc(slices.Clone(steps[i-1].After), func(other topology.Ref) bool { return !isSkipped(other) })
			step.After = topology.SortRefs(append(step.After, needed...))
		}

		// What the step no longer waits for is no prerequisite either.
		step.Prerequisites = slices.DeleteFunc(expand(step.Prerequisites), func(other topology.Ref) bool {
			return !slices.Contains(step.After, other)
		})

		step.Skipped = slices.Contains(stopped, ref) || slices.ContainsFunc(step.After, isSkipped)
		if step.Skipped {
			skipped[ref] = step.Change
		}
	}
	return steps
}

// needs reports whether a change is unsafe without an earlier one.
func needs(change, earlier diff.Change) bool {
	switch {
	case change.Want == nil, change.Member != nil, earlier.Member != nil, disruption.ChangesEtcdVersion(change):
		return true // these cannot be undone
	case isLaunchHook(change), isLaunchHook(earlier), addsHealthCheckPath(change):
		return true // these must match all instances
	case change.Ref.Kind == topology.KindDNSRecord, change.Ref.Kind == topology.KindListener:
		return true // traffic moves only to what is complete
	case roleOf(earlier).ServesAPI() && changesBootFiles(earlier):
		return true // no node may get a version or a key before the API servers have it
	case switchesZone(change) && switchesZone(earlier):
		return true // only one zone at a time may launch an unproven template
	case earlier.Ref.Kind == topology.KindVolume:
		return diff.HostsEtcdMember(change.Want)
	}
	return dependsOn(change.Want, earlier.Ref)
}

// changesBootFiles reports whether the new instances of a group may boot from other files than its old ones.
func changesBootFiles(change diff.Change) bool {
	want, _ := change.Want.(topology.AutoScalingGroup)
	have, _ := change.Have.(topology.AutoScalingGroup)

	// A group that has its new template already does not tell what its old instances booted from.
	hasOutdated := slices.ContainsFunc(change.Old, func(old diff.OldInstance) bool { return old.Outdated })
	return !slices.Equal(want.BootFiles, have.BootFiles) || (hasOutdated && !change.Has("template"))
}

// separateStoppedTemplates returns a copy of steps in which a stopped launch template is a step of its own, that its group needs.
func separateStoppedTemplates(steps []Step, stopped []topology.Ref) []Step {
	steps = slices.Clone(steps)

	for i, template := range steps {
		ref := template.Change.Ref
		if template.WrittenWith.IsZero() || !slices.Contains(stopped, ref) {
			continue
		}

		steps[i] = Step{Change: template.Change, OrderReason: template.OrderReason}

		// [Steps] lists a template just before its group.
		group := &steps[i+1]
		group.After = append(slices.Clip(group.After), ref)
		group.Prerequisites = append(slices.Clip(group.Prerequisites), ref)
	}
	return steps
}

// switchesZone reports whether the change gives a control-plane zone a new launch template.
func switchesZone(change diff.Change) bool {
	return diff.HostsEtcdMember(change.Want) && change.ChangesTemplateVersion()
}
