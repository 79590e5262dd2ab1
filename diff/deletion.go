package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// planDeletions decides for each resource that exists but is no longer desired whether it is deleted or kept.
func (p Policy) planDeletions(plan *Plan, have topology.Topology, instances []topology.Instance) {
	for ref, actual := range have.All() {
		if _, wanted := p.want.Get(ref); !wanted {
			p.planDeletion(plan, actual)
		}
	}

	p.keepWhatIsUsed(plan, instances)
	plan.KeepOverridden(p.Lifecycles)
	p.deleteWithParents(plan, have)
	p.refuseReplacementsInUse(plan)
	p.refuseTakenAddresses(plan)

	p.listKeptRoutes(plan)
	p.listKeptLabels(plan)
	p.listKeptRecords(plan)
	p.listUnmanaged(plan)
}

// planDeletion plans the deletion of a resource that is no longer desired. It skips resources that the cluster does not own, and
// those added outside Quorate unless the user asked to remove them. It forbids unsafe deletions, and lists the resource in
// plan.Kept if there is a reason to keep it.
func (p Policy) planDeletion(plan *Plan, have topology.Resource) {
	if topology.OwnershipOf(have) == topology.Shared {
		return
	}

	change := Change{Ref: have.Ref(), Effect: Delete, Have: have, Reason: condition.Of(condition.NoLongerWanted)}
	refusal := checkDeletion(have, p.want)
	keepReason := p.keepReason(p.want, have)
	item := Item{Ref: change.Ref}

	switch {
	case refusal.IsSet():
		change.forbid(refusal)
	case p.keepsUnmanaged(item):
		return
	case p.isUnmanaged(item):
		change.Reason = condition.Of(condition.UnmanagedRemovalRequested)
	case keepReason != "":
		plan.Kept = append(plan.Kept, Kept{Ref: change.Ref, Reason: keepReason})
		return
	}

	plan.Changes = append(plan.Changes, change)
}

// KeepOverridden removes two kinds of deletions from the plan: those that a lifecycle override prevents, and those of resources
// that an overridden resource depends on. It lists them in p.Kept, unless their lifecycle is Ignore.
func (p *Plan) KeepOverridden(overrides topology.LifecycleOverrides) {
	keepReasons := map[topology.Ref]string{}

	// Resources are sorted after their dependencies, so a single backward iteration also finds the indirect dependencies.
	for _, change := range slices.Backward(p.Changes) {
		if change.Effect == Delete && !overrides.Manages(change.Ref) {
			keepReasons[change.Ref] = "it has the lifecycle override " + overrides.Of(change.Ref, "").String()
		}
		if keepReasons[change.Ref] != "" {
			p.keepDependencies(change.Have, keepReasons)
		}
	}

	// Rules are decided last, because they depend on which security groups are kept.
	for _, change := range p.Changes {
		if rule, ok := change.Have.(topology.SecurityGroupRule); ok && change.Effect == Delete {
			keepReasons[change.Ref] = p.ruleKeepReason(rule, keepReasons)
		}
		if reason := keepReasons[change.Ref]; reason != "" && overrides.Of(change.Ref, "").Lifecycle != topology.Ignore {
			p.Kept = append(p.Kept, Kept{Ref: change.Ref, Reason: reason})
		}
	}

	p.Changes = slices.DeleteFunc(p.Changes, func(c Change) bool { return keepReasons[c.Ref] != "" })
}

// keepDependencies records in keepReasons each dependency of r that the plan would delete. Child resources such as
// listeners and rules do not protect their parents.
func (p *Plan) keepDependencies(r topology.Resource, keepReasons map[topology.Ref]string) {
	if isChild(r) {
		return
	}

	for _, need := range topology.Dependencies(r) {
		if p.Change(need).Effect == Delete {
			keepReasons[need] = describeUse(r.Ref().String())
		}
	}
}

// ruleKeepReason returns the reason to keep a security group rule, or "" to delete it. A rule that refers to a security group
// that is being deleted is never kept, because AWS would refuse to delete that group.
func (p *Plan) ruleKeepReason(rule topology.SecurityGroupRule, keepReasons map[topology.Ref]string) string {
	isDeleted := func(group topology.Ref) bool { return p.Change(group).Effect == Delete && keepReasons[group] == "" }
	if slices.ContainsFunc(topology.Dependencies(rule), isDeleted) {
		return ""
	}

	mayBeUserAdded := len(rule.Tags) == 0
	if p.isTeardown && keepReasons[rule.Group] != "" && mayBeUserAdded {
		return "its security group is not deleted"
	}
	return keepReasons[rule.Ref()]
}
