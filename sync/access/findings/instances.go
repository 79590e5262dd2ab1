package findings

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// checkInstances checks that every worker and bastion group has its desired number of instances in service. checkControlPlane
// covers the control-plane groups.
func checkInstances(f Facts) []Finding {
	var found []Finding
	groups := 0
	total := 0
	for _, group := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if group.Role == topology.ControlPlane {
			continue
		}

		groups++
		if _, exists := f.Topology.Get(group.Ref()); !exists {
			found = append(found, failureFinding(group.Name, "the group does not exist", notAppliedRemedy))
			continue
		}

		inService, others := f.countInService(group.Ref())
		total += inService
		if wanted := f.Facts.Desired[group.Ref()]; inService < wanted {
			found = append(found, failureFinding(group.Name,
				fmt.Sprintf("%d of %s in service%s", inService, printable.Count(wanted, "instance"), others),
				"see the launches check for launch failures"))
		}
	}

	found = append(found, f.checkUnmanagedInstances()...)
	if len(found) > 0 {
		return found
	}
	return okFindings(fmt.Sprintf("%s in service in %s",
		printable.Count(total, "instance is", "instances are"), printable.Count(groups, "group")))
}

// countInService counts the instances of a group that are in service. detail describes the others in parentheses, or is empty.
func (f Facts) countInService(group topology.Ref) (count int, detail string) {
	var others []string
	for _, instance := range f.Instances {
		if instance.Group != group || instance.IsInWarmPool() {
			continue
		}
		if instance.InService() {
			count++
			continue
		}

		age := printable.Age(f.At.Sub(instance.Launched))
		others = append(others, fmt.Sprintf("%s is %s, %s after its launch", instance.ID, instance.Lifecycle, age))
	}

	if len(others) == 0 {
		return count, ""
	}
	return count, " (" + printable.JoinFirst(others, 3, "; ") + ")"
}

// checkUnmanagedInstances returns a warning for each instance that neither a group nor Karpenter manages.
func (f Facts) checkUnmanagedInstances() []Finding {
	var found []Finding
	for _, instance := range f.Instances {
		isManaged := !instance.Group.IsZero() || instance.NodePool != ""
		if isManaged || instance.IsGone() {
			continue
		}

		if instance.Detached.IsZero() {
			found = append(found, warningFinding(instance.ID,
				"the instance has the cluster's tags and belongs to no group",
				"terminate it, or remove its tag "+topology.TagCluster))
		} else {
			found = append(found, warningFinding(instance.ID,
				"the instance was detached from "+instance.Detached.Name+" to be replaced, and still runs",
				"the rollout terminates it when its replacement is ready"))
		}
	}
	return found
}

// notAppliedRemedy is for a resource that is only in the manifests. Beside a service, quorate apply would pass the rules by.
const notAppliedRemedy = "quorate plan shows its creation, and what that waits for; without a service, run quorate apply"

// checkTemplates checks that no instance runs an older template than its group, or keeps a setting that its group has lost.
func checkTemplates(f Facts) (found []Finding) {
	groups := topology.Of[topology.AutoScalingGroup](f.Topology)
	for _, group := range groups {
		instances := topology.ActiveInstances(group.Ref(), f.Instances)

		var old []string
		for _, instance := range instances {
			if instance.Template != group.Template {
				old = append(old, instance.ID)
			}
		}

		if len(old) > 0 {
			text := fmt.Sprintf("an older launch template is used by %d of %s: %s",
				len(old), printable.Count(len(instances), "instance"), printable.List(old))
			found = append(found, warningFinding(group.Name, text, describeFate(f.Plan, group.Ref())))
		}
	}

	for _, lost := range f.Plan.LostSettings {
		found = append(found, warningFinding(lost.Group.Name, lost.Detail(), lost.Remedy()))
	}

	if len(found) == 0 && len(groups) > 0 {
		return okFindings("all instances of " + printable.Count(len(groups), "group") + " use the current launch template")
	}
	return found
}

// describeFate says what the plan does with the instances that differ from their group's template.
func describeFate(plan diff.Plan, group topology.Ref) string {
	switch {
	case len(plan.Held[group]) > 0:
		return "they are held until a commit removes drainAndTerminate: false"
	case len(plan.Change(group).Old) > 0:
		return "a rollout replaces those that differ from the manifests"
	}
	return "the plan replaces none of them; quorate plan shows what differs"
}

// checkLaunches shows why a group that lacks an instance cannot launch one.
func checkLaunches(f Facts) (found []Finding) {
	for _, ref := range slices.SortedFunc(maps.Keys(f.Groups), topology.CompareRefs) {
		group := f.Groups[ref]
		switch {
		case group.Err != nil:
			found = append(found, unknownFinding(ref.Name, "the group's scaling activities cannot be read: "+group.Err.Error(), ""))
		case group.Launch.Failure != "":
			text := fmt.Sprintf("launches have failed for %s: %s", printable.Age(f.At.Sub(group.Launch.Since)), group.Launch.Failure)
			found = append(found, failureFinding(ref.Name, text, "fix the error that AWS reports; the group retries automatically"))
		}
	}

	if len(found) == 0 && len(f.Groups) > 0 {
		return okFindings("no group fails to launch an instance")
	}
	return found
}

// checkRepairs reports the Auto Scaling groups that need a repair, judged in the same way as by quorate run. A problem that only
// an operator can repair is a failure. One that AWS or Quorate is repairing is a warning.
func checkRepairs(f Facts) []Finding {
	if !f.Health.Known() {
		return []Finding{unknownFinding("", "it is unknown whether a group needs a repair: "+f.Health.Unknown, "")}
	}
	if len(f.Repairs) == 0 {
		return okFindings("no rollout has halted, and nothing needs a repair")
	}

	var found []Finding
	for _, reason := range f.Repairs {
		found = append(found, repairFinding(reason, f.At))
	}
	return found
}

// repairFinding returns the finding for one group's repair, with who must act and how much time is left.
func repairFinding(reason condition.Condition, now time.Time) Finding {
	_, group, _ := strings.Cut(reason.About, "/")
	text := reason.String()
	if !reason.Since.IsZero() {
		text += fmt.Sprintf(" (began %s ago)", printable.Age(now.Sub(reason.Since)))
	}

	who := string(reason.Who)
	if reason.IsUnobservable() {
		return unknownFinding(group, text, "").withCondition(reason)
	}
	if reason.Who.IsPerson() {
		return failureFinding(group, text, "the "+who+" must act").withCondition(reason)
	}

	action := who + " repairs it"
	left := reason.Until.Sub(now)
	switch {
	case reason.Is(condition.HealthPending) && left > 0:
		action = "the rollout halts in " + printable.Age(left) + " unless this recovers"
	case left > 0:
		action += ", and no action is needed for " + printable.Age(left)
	}
	return Finding{Severity: Warning, Subject: group, Message: text, Action: action, Code: reason.Code}
}
