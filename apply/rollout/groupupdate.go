package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// updateGroup writes the launch template and the settings of a group. A lower maxSize or a shorter maxInstanceLifetime would
// make AWS terminate instances without a drain, so these two settings are postponed until the affected instances are gone.
func updateGroup(in Input, group topology.AutoScalingGroup) action.Decision {
	if in.Admit(admission.Update, group.Ref()).IsSet() {
		return action.Decision{} // the remaining changes belong to a commit that may not proceed
	}

	change := in.Plan.Change(group.Ref())
	change.Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(field diff.FieldChange) bool {
		terminatesSurplus := field.Path == "max" && change.Has(diff.SurplusField)
		terminatesOld := field.Path == "maxInstanceLifetime" && len(change.Old) > 0
		return terminatesSurplus || terminatesOld
	})

	switch {
	case !change.ChangesTemplateVersion():
		return action.Do(action.CorrectBootFiles{Change: change}).Then(updateSettings(change))
	case in.Plan.TemplateChange(change.Ref).Effect != diff.None:
		// As in kops. Auto Scaling checks some settings against the template, and the old one may be what is broken.
		return writeTemplate(in, group).Then(updateSettings(change))
	}

	others, launching := splitLaunchSettings(change)
	return updateSettings(others).Then(writeTemplate(in, group)).Then(updateSettings(launching))
}

// writeTemplate makes a group launch its desired template, with its boot files.
func writeTemplate(in Input, group topology.AutoScalingGroup) action.Decision {
	if template := in.Plan.TemplateChange(group.Ref()); template.Effect != diff.None {
		return action.Do(action.WriteTemplate{Group: group, Template: template})
	}
	return action.Do(action.FollowLatest{Group: group})
}

// updateSettings writes the settings of a group, if any of them changes.
func updateSettings(change diff.Change) action.Decision {
	if slices.ContainsFunc(change.Fields, diff.FieldChange.IsUpdatable) {
		return action.Do(action.Update{Change: change})
	}
	return action.Decision{}
}

// splitLaunchSettings separates the settings that make a group launch instances at once, which must get the new template.
func splitLaunchSettings(change diff.Change) (others, launching diff.Change) {
	want, _ := change.Want.(topology.AutoScalingGroup)
	have, _ := change.Have.(topology.AutoScalingGroup)
	launches := map[string]bool{
		"min":                want.Min > have.Min,
		"suspendedProcesses": slices.Contains(have.SuspendedProcesses, "Launch"),
	}

	others, launching = change, change
	others.Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(field diff.FieldChange) bool { return launches[field.Path] })
	launching.Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(field diff.FieldChange) bool { return !launches[field.Path] })
	return others, launching
}
