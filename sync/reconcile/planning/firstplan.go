package planning

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// reviewFirstPlan explains the plan for a cluster that exists in AWS but that Quorate has never applied. It asks for a user's
// confirmation if the plan is disruptive, meaning that it does more than add things. It returns nil for any other cluster, and
// for a deletion, whose annotation already is a confirmation. See docs/development/design.md#confirmations.
func reviewFirstPlan(planned Planned) *render.FirstPlan {
	if !planned.Compared || planned.wasApplied() || !planned.Exists() {
		return nil
	}

	plan := planned.Plan.WithLaterRolls()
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

// Exists reports whether AWS has a group or an etcd volume of the cluster.
func (p Planned) Exists() bool {
	return len(topology.Of[topology.AutoScalingGroup](p.State.Topology)) > 0 || len(topology.EtcdVolumes(p.State.Topology)) > 0
}

// ChangesExisting reports whether the plan changes a cluster that exists, for other manifests than those that were last applied.
func (p Planned) ChangesExisting() bool {
	return p.Exists() && !p.Plan.Empty() && p.Accepted.Digest != p.Cluster.Digest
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

// findEditedManifests returns the state store paths of the manifests that were edited in Git. A manifest is not edited if kops would
// store the same spec, as it does for another spelling of a value.
func findEditedManifests(planned Planned) map[string]bool {
	edited := manifest.FindEdited(planned.Cluster.Documents(), planned.State.Topology)
	rewritten := manifest.FindEdited(planned.Cluster.RenderedManifests, planned.State.Topology)
	maps.DeleteFunc(edited, func(path string, _ bool) bool { return !rewritten[path] })
	return edited
}

// madeByTerraform reports whether the cluster was created with kops update cluster --target terraform. Without Terraform, kops
// points groups at the $Latest template version and tags security group rules.
func madeByTerraform(have topology.Topology) bool {
	groups := topology.Of[topology.AutoScalingGroup](have)
	followsLatest := slices.ContainsFunc(groups, func(group topology.AutoScalingGroup) bool { return group.Follows != "" })

	rules := topology.Of[topology.SecurityGroupRule](have)
	hasTaggedRule := slices.ContainsFunc(rules, func(rule topology.SecurityGroupRule) bool { return rule.Tags[topology.TagCluster] != "" })

	return len(groups) > 0 && !followsLatest && !hasTaggedRule
}

// findCause returns the likely reason for a change in a first plan. The state store distinguishes three cases: its manifests
// differ from those in Git, they are the same but were never applied, or they were applied and AWS has changed since.
func findCause(plan diff.Plan, change diff.Change, edited map[string]bool, terraform bool) string {
	update := "kops update cluster"
	if terraform {
		if cause := findTerraformCause(change); cause != "" {
			return cause
		}
		update += " and terraform apply"
	}

	isStoreFile := change.Ref.Kind == topology.KindStoreFile
	isManifestEdit := edited[change.Ref.Name] || change.Effect == diff.Delete || changesOnlyAnnotations(change)
	changesKops := plan.Change(kopsVersionRef).Have != nil
	isGenerated := isStoreFile || changesBootFiles(plan, change)

	switch {
	case isStoreFile && isManifestEdit:
		return "an edit in Git: the manifests there differ from those in the state store"
	case (change.Effect == diff.Roll || change.Relabels()) && !change.ChangesTemplateVersion():
		return "a pending kops rolling-update cluster: the group's launch template is right, and its instances have not been replaced yet"
	case changesKops && isGenerated:
		return "quorate.dev/kops-version: it names another kops than the one that wrote the state store"
	case dependsOnEdit(plan, change, edited):
		return "an edit in Git or a change by hand: the manifests in Git differ from those in the state store"
	case isGenerated, change.Ref.Kind == topology.KindStoreSecret:
		return "a pending " + update + ": the files that kops generates in the state store do not match its manifests"
	case change.Effect == diff.Create:
		return "deleted by hand, or added with kops edit and still waiting for " + update
	case change.Effect == diff.Delete:
		return "created by hand or by another tool, or removed with kops edit and still waiting for " + update
	}
	return "changed by hand or by another tool, or with kops edit and still waiting for " + update
}

// findTerraformCause explains a change that results from a known difference in kops's Terraform output. It returns "" for any
// other.
func findTerraformCause(change diff.Change) string {
	const setting = "ApiserverAdditionalIPs"
	addsAPIAddress := slices.ContainsFunc(change.Fields, func(field diff.FieldChange) bool {
		return field.Path == setting || (field.Path == "userData" && strings.HasPrefix(field.Want, setting+" "))
	})

	switch {
	case change.Ref.Kind == topology.KindSecurityGroupRule && change.Effect == diff.InPlace:
		return "made by Terraform, which does not tag security group rules"
	case change.Ref.Kind == topology.KindDNSRecord && change.Effect == diff.Create:
		return "made by Terraform, which leaves out the placeholder records that dns-controller fills in"
	case addsAPIAddress:
		return "made by Terraform before the API's load balancer existed, so the API server's certificate lacks that address"
	}
	return ""
}

func changesOnlyAnnotations(change diff.Change) bool {
	return change.Effect == diff.InPlace && !slices.ContainsFunc(change.Fields, func(field diff.FieldChange) bool {
		return !strings.HasPrefix(field.Setting, "metadata.annotations")
	})
}

// dependsOnEdit reports whether the change depends on a manifest that was edited or removed in Git. A change depends on the
// Cluster and on its own InstanceGroup. A generated file depends on all manifests.
func dependsOnEdit(plan diff.Plan, change diff.Change, edited map[string]bool) bool {
	if edited["config"] || (change.Ref.Kind == topology.KindStoreFile && len(edited) > 0) {
		return true
	}

	resource := cmp.Or(change.Want, change.Have)
	for _, ref := range topology.Dependencies(resource) {
		// A lifecycle hook is created and deleted with its group, so use the group's labels.
		if group := plan.Change(ref); ref.Kind == topology.KindAutoScalingGroup && group.Effect == change.Effect {
			resource = cmp.Or(group.Want, group.Have)
		}
	}

	file := topology.StoreFile{Path: "instancegroup/" + topology.TagsOf(resource)[topology.TagGroup]}
	return edited[file.Path] || plan.Change(file.Ref()).Effect == diff.Delete
}

// changesBootFiles reports whether the change is for a group, or for the launch template of a group, whose boot files (the state
// store files that its instances read at startup) change.
func changesBootFiles(plan diff.Plan, change diff.Change) bool {
	return slices.ContainsFunc(plan.Changes, func(other diff.Change) bool {
		want, _ := other.Want.(topology.AutoScalingGroup)
		have, exists := other.Have.(topology.AutoScalingGroup)
		isSameGroup := other.Ref == change.Ref || want.LaunchTemplate == change.Ref
		isNewFile := func(file topology.BootFile) bool { return !slices.Contains(have.BootFiles, file) }
		return exists && isSameGroup && slices.ContainsFunc(want.BootFiles, isNewFile)
	})
}
