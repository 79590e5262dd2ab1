package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/topology"
)

// reviewFirstPlan explains the plan of a cluster that exists in AWS, and that Quorate has never applied. It is nil for any
// other cluster, and for a deletion, whose annotation is a confirmation already. See docs/adr/0034.
func reviewFirstPlan(p Planned) *render.FirstPlan {
	if !p.compared || p.wasApplied() || len(topology.Of[topology.AutoScalingGroup](p.State.Topology))+len(topology.EtcdVolumes(p.State.Topology)) == 0 {
		return nil
	}
	plan := p.Plan.WithAddonRolls()
	first := &render.FirstPlan{Terraform: madeByTerraform(p.State.Topology), Causes: map[topology.Ref]string{}}
	edited := diff.EditedManifests(p.Cluster.Documents(), p.State.Topology)
	var disruptive []diff.Change
	for _, c := range plan.Changes {
		if c.Effect == diff.Forbid {
			continue
		}
		first.Causes[c.Ref] = findCause(plan, c, edited, first.Terraform)
		if !plan.OnlyAdds(c) {
			disruptive = append(disruptive, c)
			first.Disruptive = append(first.Disruptive, c.Ref)
		}
	}
	if len(disruptive) > 0 {
		p.confirmations.Add(p.confirmations.Request(confirm.FirstPlan, "let the service apply this first plan", describeFirstPlan(p, disruptive)))
	}
	return first
}

// wasApplied has two witnesses, and neither is in the local state directory: the settings that every apply saves before its first
// change, and the tag that a service writes after its last.
func (p Planned) wasApplied() bool { return hasAppliedTag(p.State) || p.accepted.Digest != "" }

// describeFirstPlan lists what the confirmation covers: the disruptive changes with their values, the VPC and the versions of the
// templates. It leaves out which instances a group has now, because an autoscaler changes that faster than a pull request is merged.
func describeFirstPlan(p Planned, disruptive []diff.Change) string {
	var text strings.Builder
	fmt.Fprintln(&text, p.Identity.Identity.VPC)
	for _, template := range topology.Of[topology.LaunchTemplate](p.State.Topology) {
		fmt.Fprintln(&text, p.State.Bindings[topology.Ref{Kind: topology.KindTemplateVersion, Name: template.Name}])
	}
	if p.Plan.UpgradeStep != nil {
		fmt.Fprintln(&text, p.Plan.UpgradeStep) // the plan is only the first part of the upgrade
	}
	for _, c := range disruptive {
		fmt.Fprintln(&text, c.Ref, c.Effect)
		for _, f := range c.Fields {
			if f.Path == diff.InstancesField {
				f.Have = ""
			}
			fmt.Fprintf(&text, "%q %q %q\n", f.Path, f.Have, f.Want)
		}
	}
	return text.String()
}

func (p Planned) unconfirmedFirstPlan() condition.Condition {
	request, found := p.confirmations.Find(confirm.FirstPlan)
	if !found || request.Confirmed {
		return condition.Condition{}
	}
	return condition.Of(condition.PlanUnconfirmed, "count", printable.Count(len(p.FirstPlan.Disruptive), "disruptive change"), "confirm", request.Value)
}

// madeByTerraform recognizes kops update cluster --target terraform. Without Terraform, kops makes groups follow $Latest, and tags
// security group rules.
func madeByTerraform(have topology.Topology) bool {
	groups := topology.Of[topology.AutoScalingGroup](have)
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g topology.AutoScalingGroup) bool { return g.Follows != "" }) &&
		!slices.ContainsFunc(topology.Of[topology.SecurityGroupRule](have), func(r topology.SecurityGroupRule) bool { return r.Tags[topology.TagCluster] != "" })
}

// findCause says why AWS differs from the manifests. The state store tells three cases apart: it has other manifests than Git, it
// has the same ones and has not been updated from them, or it is current.
func findCause(plan diff.Plan, c diff.Change, edited map[string]bool, terraform bool) string {
	update := "kops update cluster"
	if terraform {
		if cause := findTerraformCause(c); cause != "" {
			return cause
		}
		update += " and terraform apply"
	}
	switch {
	case c.Ref.Kind == topology.KindStoreFile && (edited[c.Ref.Name] || c.Effect == diff.Delete || changesOnlyAnnotations(c)):
		return "an edit in Git: the manifests there differ from those in the state store"
	case c.Effect == diff.Roll && !c.Has("template") && !c.Has("launchTemplate"):
		return "a pending kops rolling-update cluster: the group's launch template is right, and its instances have not been replaced yet"
	case plan.Change(kopsVersionRef).Have != nil && (c.Ref.Kind == topology.KindStoreFile || changesBootFiles(plan, c)):
		return "quorate.dev/kops-version: it names another kops than the one that wrote the state store"
	case followsEdit(plan, c, edited):
		return "probably an edit in Git: the manifests there differ from those in the state store"
	case c.Ref.Kind == topology.KindStoreFile, c.Ref.Kind == topology.KindStoreSecret, changesBootFiles(plan, c):
		return "a pending " + update + ": the files that kops generates in the state store do not match its manifests"
	case c.Effect == diff.Create:
		return "deleted by hand, or added with kops edit and still waiting for " + update
	case c.Effect == diff.Delete:
		return "created by hand or by another tool, or removed with kops edit and still waiting for " + update
	}
	return "changed by hand or by another tool, or with kops edit and still waiting for " + update
}

func findTerraformCause(c diff.Change) string {
	switch {
	case c.Ref.Kind == topology.KindSecurityGroupRule && c.Effect == diff.InPlace:
		return "made by Terraform, which does not tag security group rules"
	case c.Ref.Kind == topology.KindDNSRecord && c.Effect == diff.Create:
		return "made by Terraform, which leaves out the placeholder records that dns-controller fills in"
	case slices.ContainsFunc(c.Fields, func(f diff.FieldChange) bool {
		return f.Path == "ApiserverAdditionalIPs" || f.Path == "userData" && strings.HasPrefix(f.Want, "ApiserverAdditionalIPs ")
	}):
		return "made by Terraform before the API's load balancer existed, so the API server's certificate lacks that address"
	}
	return ""
}

func changesOnlyAnnotations(c diff.Change) bool {
	return c.Effect == diff.InPlace && !slices.ContainsFunc(c.Fields, func(f diff.FieldChange) bool { return !strings.HasPrefix(f.Setting, "metadata.annotations") })
}

// followsEdit reports that a manifest was edited or removed in Git that the change depends on: the Cluster, the InstanceGroup that it
// belongs to, or any of them for a generated file.
func followsEdit(plan diff.Plan, c diff.Change, edited map[string]bool) bool {
	if edited["config"] || c.Ref.Kind == topology.KindStoreFile && len(edited) > 0 {
		return true
	}
	resource := cmp.Or(c.Want, c.Have)
	for _, ref := range topology.Needs(resource) {
		if group := plan.Change(ref); ref.Kind == topology.KindAutoScalingGroup && group.Effect == c.Effect { // a hook comes and goes with its group
			resource = cmp.Or(group.Want, group.Have)
		}
	}
	file := topology.StoreFile{Path: "instancegroup/" + topology.Labels(resource)[topology.TagGroup]}
	return edited[file.Path] || plan.Change(file.Ref()).Effect == diff.Delete
}

// changesBootFiles reports that a group, or the group of a launch template, is to boot from other files.
func changesBootFiles(plan diff.Plan, c diff.Change) bool {
	return slices.ContainsFunc(plan.Changes, func(other diff.Change) bool {
		want, _ := other.Want.(topology.AutoScalingGroup)
		have, exists := other.Have.(topology.AutoScalingGroup)
		return exists && (other.Ref == c.Ref || want.LaunchTemplate == c.Ref) && slices.ContainsFunc(want.BootFiles, func(f topology.BootFile) bool { return !slices.Contains(have.BootFiles, f) })
	})
}
