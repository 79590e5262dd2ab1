// Package prune decides what becomes of the resources that have left the manifests: a plan deletes them, refuses to, or lists them
// as kept. Start with [PlanDeletions].
//
// A resource that leaves kops's output may still be in use: egress: External drops route tables that the subnets go on using. So
// inuse.go cancels each deletion that it can reach from what stays. Users that Quorate does not read protect nothing: for an
// instance profile, those are instances in other regions, and others' launch templates.
package prune

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// PlanDeletions decides for each resource that exists but is no longer desired whether it is deleted or kept.
func PlanDeletions(in diff.Input, plan *diff.Plan) {
	for ref, actual := range in.Have.All() {
		if _, wanted := in.Want.Get(ref); !wanted {
			planDeletion(in, plan, actual)
		}
	}

	keepWhatIsUsed(in, plan)
	KeepOverridden(plan, in.Lifecycles)
	keepAddresses(plan)
	deleteWithParents(in, plan)
	refuseReplacementsInUse(in, plan)
	refuseTakenAddresses(in, plan)

	listKeptRoutes(in, plan)
	listKeptLabels(in, plan)
	listKeptRecords(in, plan)
	listUnmanaged(in, plan)
}

// planDeletion plans the deletion of a resource that is no longer desired. It skips resources that the cluster does not own, and
// those added outside Quorate unless the user asked to remove them. It forbids unsafe deletions, and lists the resource in
// plan.Kept if there is a reason to keep it.
func planDeletion(in diff.Input, plan *diff.Plan, have topology.Resource) {
	if topology.OwnershipOf(have) == topology.Shared {
		return
	}

	change := diff.Change{Ref: have.Ref(), Effect: diff.Delete, Have: have, Reason: condition.Of(condition.NoLongerWanted)}
	refusal := diff.CheckDeletion(have, in.Want)
	unmanaged, isUnmanaged := in.LookupUnmanaged(diff.Item{Ref: change.Ref})

	keepReason := diff.AlwaysKeptReason(have)
	if keepReason == "" && in.KeepUnwanted && !isSetting(in.Want, have) {
		keepReason = diff.PruneDisabledReason
	}

	switch {
	case refusal.IsSet():
		change.Refuse(refusal)
	case isUnmanaged && !unmanaged.Remove:
		return
	case isUnmanaged:
		change.Reason = condition.Of(condition.UnmanagedRemovalRequested)
	case keepReason != "":
		plan.Kept = append(plan.Kept, diff.Kept{Ref: change.Ref, Reason: keepReason})
		return
	}

	plan.Changes = append(plan.Changes, change)
}

// keepAddresses lists the Elastic IPs that have left the manifests as kept. Others may have them in allowlists, and no revert would
// get a released one again. One that quorate.dev/remove-unmanaged names is still released.
func keepAddresses(plan *diff.Plan) {
	const reason = "a released Elastic IP cannot be had again; AWS charges for it until you release it"

	var changes []diff.Change
	for _, change := range plan.Changes {
		if change.ReleasesAddress() && !change.Reason.Is(condition.UnmanagedRemovalRequested) {
			plan.Kept = append(plan.Kept, diff.Kept{Ref: change.Ref, Reason: reason})
		} else {
			changes = append(changes, change)
		}
	}
	plan.Changes = changes
}

// KeepOverridden removes two kinds of deletions from the plan: those that a lifecycle override prevents, and those of resources
// that an overridden resource depends on. It lists them in plan.Kept, unless their lifecycle is Ignore.
func KeepOverridden(plan *diff.Plan, overrides topology.LifecycleOverrides) {
	keepReasons := map[topology.Ref]string{}

	// Resources are sorted after their dependencies, so a single backward iteration also finds the indirect dependencies.
	for _, change := range slices.Backward(plan.Changes) {
		if change.Effect == diff.Delete && !overrides.Manages(change.Ref) {
			keepReasons[change.Ref] = "it has the lifecycle override " + overrides.Of(change.Ref, "").String()
		}
		if keepReasons[change.Ref] != "" {
			keepDependencies(plan, change.Have, keepReasons)
		}
	}

	// Rules are decided last, because they depend on which security groups are kept.
	for _, change := range plan.Changes {
		if rule, ok := change.Have.(topology.SecurityGroupRule); ok && change.Effect == diff.Delete {
			keepReasons[change.Ref] = ruleKeepReason(plan, rule, keepReasons)
		}
		if reason := keepReasons[change.Ref]; reason != "" && overrides.Of(change.Ref, "").Lifecycle != topology.Ignore {
			plan.Kept = append(plan.Kept, diff.Kept{Ref: change.Ref, Reason: reason})
		}
	}

	plan.Changes = slices.DeleteFunc(plan.Changes, func(c diff.Change) bool { return keepReasons[c.Ref] != "" })
}

// keepDependencies records in keepReasons each dependency of r that the plan would delete. Child resources such as
// listeners and rules do not protect their parents.
func keepDependencies(plan *diff.Plan, r topology.Resource, keepReasons map[topology.Ref]string) {
	if diff.IsChild(r) {
		return
	}

	for _, need := range topology.Dependencies(r) {
		if plan.Change(need).Effect == diff.Delete {
			keepReasons[need] = describeUse(r.Ref().String())
		}
	}
}

// ruleKeepReason returns the reason to keep a security group rule, or "" to delete it. A rule that refers to a security group
// that is being deleted is never kept, because AWS would refuse to delete that group.
func ruleKeepReason(plan *diff.Plan, rule topology.SecurityGroupRule, keepReasons map[topology.Ref]string) string {
	isDeleted := func(group topology.Ref) bool {
		return plan.Change(group).Effect == diff.Delete && keepReasons[group] == ""
	}
	if slices.ContainsFunc(topology.Dependencies(rule), isDeleted) {
		return ""
	}

	mayBeUserAdded := len(rule.Tags) == 0
	if plan.IsTeardown() && keepReasons[rule.Group] != "" && mayBeUserAdded {
		return "its security group is not deleted"
	}
	return keepReasons[rule.Ref()]
}

// isSetting reports whether a resource is only a setting of a parent resource that stays, such as a rule of a security group.
// Settings are deleted even if pruning is disabled, so that narrowing an access list always takes effect.
func isSetting(want topology.Topology, have topology.Resource) bool {
	var parent topology.Ref
	switch have := have.(type) {
	case topology.SecurityGroupRule:
		parent = have.Group
	case topology.Listener:
		parent = have.LoadBalancer
	case topology.LifecycleHook:
		parent = have.Group
	case topology.ScalingPolicy:
		parent = have.Group
	default:
		return diff.IsSSHKeyFile(have.Ref())
	}

	_, wanted := want.Get(parent)
	return wanted || parent.Kind == topology.KindGiven
}

// deleteWithParents plans the deletion of each unmanaged child resource, such as a rule or listener, whose parent the plan
// deletes.
func deleteWithParents(in diff.Input, plan *diff.Plan) {
	for _, unmanaged := range in.Unmanaged {
		if unmanaged.Field != "" || unmanaged.Remove {
			continue
		}

		r, _ := in.Have.Get(unmanaged.Ref)
		needs := topology.Dependencies(r)
		i := slices.IndexFunc(needs, func(need topology.Ref) bool { return plan.Change(need).Effect == diff.Delete })
		if i >= 0 && diff.IsChild(r) {
			plan.Changes = append(plan.Changes, diff.Change{
				Ref:    r.Ref(),
				Effect: diff.Delete,
				Have:   r,
				Reason: condition.Of(condition.UnmanagedDeletedWithParent, "resource", needs[i]),
			})
		}
	}
}

// listUnmanaged fills plan.Unmanaged with the unmanaged items that the plan keeps, except those that a lifecycle override
// ignores.
func listUnmanaged(in diff.Input, plan *diff.Plan) {
	for _, u := range in.Unmanaged {
		lifecycle := in.Lifecycles.Of(u.Ref, u.Field).Lifecycle
		entryRemoved := u.Field != "" && u.Remove && lifecycle.Manages()
		removed := entryRemoved || plan.Change(u.Ref).Effect == diff.Delete
		if !removed && lifecycle != topology.Ignore {
			plan.Unmanaged = append(plan.Unmanaged, u)
		}
	}
}

// MarkRevocations sets Revokes on the deletions of ingress rules that only revoke outside access, so that they need not wait
// for a rollout. It also warns if the Kubernetes API is closed to a source, since Quorate itself may connect from there.
func MarkRevocations(plan *diff.Plan, want topology.Topology, instances []topology.Instance) {
	wanted := topology.Of[topology.SecurityGroupRule](want)
	var apiSources []string
	for i, c := range plan.Changes {
		rule, isRule := c.Have.(topology.SecurityGroupRule)
		if !isRule || c.Effect != diff.Delete {
			continue
		}
		if rule.Direction != topology.Ingress || !rule.Peer.IsZero() {
			continue
		}

		// Clients need a rule that has moved until they have moved too, unless the user has asked to remove it.
		moved := security.HasMoved(rule, wanted)
		isRemovalRequested := c.Reason.Is(condition.UnmanagedRemovalRequested)
		isNeededByClients := moved && !isRemovalRequested
		plan.Changes[i].Revokes = !isNeededByClients && !security.IsUsedByNodes(rule, wanted, instances)

		if security.IsAPIRule(rule) && !moved && security.DescribeExposure(rule, want) != "" {
			apiSources = append(apiSources, cmp.Or(rule.PrefixList, rule.CIDR.String()))
		}
	}

	if len(apiSources) > 0 {
		slices.Sort(apiSources)
		sources := strings.Join(slices.Compact(apiSources), ", ")
		plan.Warnf("the Kubernetes API is closed to %s; if Quorate connects from there, it loses its access, "+
			"and replaces no node until kubernetesApiAccess has its address again", sources)
	}
}
