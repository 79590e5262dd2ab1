package order

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// withoutGroupTemplates leaves out the launch templates that the step of their group writes.
func withoutGroupTemplates(plan diff.Plan) diff.Plan {
	isGroupTemplate := map[topology.Ref]bool{}
	for _, change := range plan.Changes {
		if change.Effect == diff.Roll || change.Relabels() {
			isGroupTemplate[plan.TemplateChange(change.Ref).Ref] = true
		}
	}

	plan.Changes = slices.DeleteFunc(slices.Clone(plan.Changes), func(change diff.Change) bool {
		return isGroupTemplate[change.Ref]
	})
	return plan
}

// withGroupTemplates lists each launch template that [withoutGroupTemplates] has left out just before its group.
func withGroupTemplates(steps []Step, plan diff.Plan) (all []Step) {
	for _, step := range steps {
		if template := plan.TemplateChange(step.Change.Ref); template.Effect != diff.None {
			all = append(all, Step{
				Change:      template,
				After:       step.After,
				OrderReason: "its group launches the new version at once, so it is written when that group's turn comes",
				WrittenWith: step.Change.Ref,
			})
		}
		all = append(all, step)
	}
	return all
}

// withPrerequisites sets [Step.MayRunEarly] and [Step.Prerequisites]. It modifies steps in place.
func withPrerequisites(steps []Step, plan diff.Plan) []Step {
	if plan.Stops() {
		return steps
	}

	for i, step := range steps {
		change := step.Change
		isUpdate := change.Effect == diff.InPlace || change.Effect == diff.Roll
		updatesGroup := isUpdate && change.Ref.Kind == topology.KindAutoScalingGroup
		addsWorkers := change.Effect == diff.Create && roleOf(change) == topology.Worker

		if updatesGroup || addsWorkers || change.ReplacesKarpenterNodes() {
			steps[i].MayRunEarly = true
			steps[i].Prerequisites = listPrerequisites(change, plan, steps[:i])
		}
	}
	return steps
}

// listPrerequisites returns the earlier steps without which a new instance of the group might not work.
func listPrerequisites(group diff.Change, plan diff.Plan, earlier []Step) (refs []topology.Ref) {
	named := topology.Dependencies(group.Want)
	if template := plan.TemplateChange(group.Ref); template.Want != nil {
		named = append(named, topology.Dependencies(template.Want)...)
	}

	hasNewSubnet := slices.ContainsFunc(named, func(ref topology.Ref) bool {
		return ref.Kind == topology.KindSubnet && plan.Change(ref).Effect == diff.Create
	})

	for _, step := range earlier {
		change := step.Change
		if !step.Prepares && !disruption.ChangesEtcdVersion(change) {
			continue
		}

		// The routes of a subnet refer to it, and not the other way around.
		if hasNewSubnet || slices.Contains(named, change.Ref) || isNeededAtBoot(change, group) {
			refs = append(refs, change.Ref)
		}
	}
	return topology.SortRefs(refs)
}

// isNeededAtBoot reports whether new instances of the group rely on a change, although none of the group's fields refers to it.
func isNeededAtBoot(change, group diff.Change) bool {
	want, _ := group.Want.(topology.AutoScalingGroup)
	have, _ := group.Have.(topology.AutoScalingGroup)
	hasNewSoftware := group.Have == nil || group.ReplacesKarpenterNodes() || !slices.Equal(want.BootFiles, have.BootFiles)

	switch resource := cmp.Or(change.Want, change.Have).(type) {
	case topology.Volume:
		return want.Role == topology.ControlPlane
	case topology.StoreFile, topology.StoreSecret:
		return hasNewSoftware || want.Role == topology.ControlPlane
	case topology.IAMRole, topology.InstanceProfile, topology.LoadBalancer, topology.Listener:
		return hasNewSoftware
	case topology.SecurityGroupRule:
		return hasNewSoftware && !resource.Peer.IsZero() // a rule for a CIDR admits clients
	case topology.LifecycleHook:
		return resource.Group == group.Ref
	}
	return false
}
