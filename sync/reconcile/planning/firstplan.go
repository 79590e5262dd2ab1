package planning

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// reviewFirstPlan explains the plan for a cluster that exists in AWS but that Quorate has never applied. It asks for a user's
// confirmation if the plan is disruptive, meaning that it does more than add things. It returns nil for any other cluster, and
// for a deletion, whose annotation already is a confirmation. See docs/adr/confirmations.md.
func reviewFirstPlan(planned Planned) *render.FirstPlan {
	if !planned.Compared || planned.wasApplied() {
		return nil
	}
	hasGroups := len(topology.Of[topology.AutoScalingGroup](planned.State.Topology)) > 0
	if !hasGroups && len(topology.EtcdVolumes(planned.State.Topology)) == 0 {
		return nil
	}

	plan := planned.Plan.WithAddonRolls()
	first := &render.FirstPlan{Terraform: madeByTerraform(planned.State.Topology), Causes: map[topology.Ref]string{}}
	edited := findEditedManifests(planned)

	var disruptive []diff.Change
	for _, change := range plan.Changes {
		if change.Effect == diff.Forbid {
			continue
		}
		first.Causes[change.Ref] = findCause(plan, change, edited, first.Terraform)
		if !plan.OnlyAdds(change) {
			disruptive = append(disruptive, change)
			first.Disruptive = append(first.Disruptive, change.Ref)
		}
	}

	if len(disruptive) > 0 {
		facts := describeFirstPlan(planned, disruptive)
		request := planned.Confirmations.Request(confirm.FirstPlan, "let the service apply this first plan", facts)
		planned.Confirmations.Add(request)
	}
	return first
}

// describeFirstPlan returns the text that the first-plan confirmation ID is derived from: the disruptive changes with their
// values, the VPC and the launch template versions. It omits a group's current instances, because an autoscaler changes those
// faster than a pull request is merged.
func describeFirstPlan(planned Planned, disruptive []diff.Change) string {
	var text strings.Builder
	fmt.Fprintln(&text, planned.Identity.Identity.VPC)
	for _, template := range topology.Of[topology.LaunchTemplate](planned.State.Topology) {
		fmt.Fprintln(&text, planned.State.Bindings[topology.Ref{Kind: topology.KindTemplateVersion, Name: template.Name}])
	}
	if planned.Plan.UpgradeStep != nil {
		fmt.Fprintln(&text, planned.Plan.UpgradeStep) // the plan is only the first part of the upgrade
	}

	for _, change := range disruptive {
		fmt.Fprintln(&text, change.Ref, change.Effect)
		for _, field := range change.Fields {
			if field.Path == diff.InstancesField || field.Path == diff.RelabelField {
				field.Have = ""
			}
			fmt.Fprintf(&text, "%q %q %q\n", field.Path, field.Have, field.Want)
		}
	}
	return text.String()
}
