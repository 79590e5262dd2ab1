package diff

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// holdInstances moves the old instances of a group with drainAndTerminate: false from the change to [Plan.Held]. Surplus instances
// stay in the change, because the manifest asks for their removal. So do those in a warm pool, and those that have failed to
// start: they run no pods.
func (p *Plan) holdInstances(c *Change, policy Policy) {
	var held, idle []OldInstance
	for _, instance := range c.Old {
		switch {
		case instance.IsInWarmPool(), policy.hasFailedToStart(instance):
			idle = append(idle, instance)
		case !instance.Surplus:
			held = append(held, instance)
		}
	}
	if len(held) == 0 || c.Effect == Forbid {
		return
	}

	if p.Held == nil {
		p.Held = map[topology.Ref][]OldInstance{}
	}
	p.Held[c.Ref] = held

	group, _ := c.Want.(topology.InstanceGroup)
	c.Old = slices.Concat(idle, c.Surplus())
	c.dropField(InstancesField)
	c.Fields = append(c.Fields, oldInstancesChange(group, idle)...)

	if c.ShortensLifetime() {
		c.dropField("maxInstanceLifetime")
		p.addNote(c.Ref, "its new maxInstanceLifetime waits for the release, because AWS would terminate held nodes without a drain")
	}
	c.recomputeEffect()
}

// hasFailedToStart reports whether an outdated control-plane instance has attached no etcd volume in its time to become ready.
// Without quorum, no repair would replace it.
func (p Policy) hasFailedToStart(old OldInstance) bool {
	if old.Role != topology.ControlPlane || !old.Outdated || p.Now.IsZero() {
		return false
	}

	hasVolume := slices.Contains(slices.Collect(maps.Values(p.AttachedTo)), old.ID)
	isOverdue := p.Now.Sub(old.Launched) > p.Rolling[old.Group].RecoveryLimit()
	return !hasVolume && isOverdue
}

func (c *Change) dropField(path string) {
	c.Fields = slices.DeleteFunc(c.Fields, func(f FieldChange) bool { return f.Path == path })
}

// ShortensLifetime reports whether the change gives a group a maxInstanceLifetime, or a shorter one.
func (c Change) ShortensLifetime() bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	have, _ := c.Have.(topology.AutoScalingGroup)
	if want.MaxInstanceLifetime == 0 {
		return false
	}
	return have.MaxInstanceLifetime == 0 || want.MaxInstanceLifetime < have.MaxInstanceLifetime
}

// noteHeld names the held instances of each group.
func (p *Plan) noteHeld() {
	for _, group := range p.heldGroups() {
		var ids []string
		for _, instance := range p.Held[group] {
			ids = append(ids, instance.ID)
		}

		names := printable.JoinFirst(ids, 5, ", ")
		p.addNote(group, "its outdated instances are held until a commit removes drainAndTerminate: false: "+names)
	}
}

func (p Plan) heldGroups() []topology.Ref {
	return slices.SortedFunc(maps.Keys(p.Held), topology.CompareRefs)
}

// IsHeld reports whether an instance is in [Plan.Held].
func (p Plan) IsHeld(instance topology.Instance) bool {
	return ContainsInstance(p.Held[instance.Owner()], instance)
}

// CountHeld returns the number of instances in [Plan.Held].
func (p Plan) CountHeld() int {
	count := 0
	for _, instances := range p.Held {
		count += len(instances)
	}
	return count
}

// HeldNotice returns the notice that counts the held instances and names their groups, or zero if there are none.
func (p Plan) HeldNotice() condition.Condition {
	if len(p.Held) == 0 {
		return condition.Condition{}
	}

	var groups []string
	for _, group := range p.heldGroups() {
		name := strings.TrimSuffix(group.Name, "."+p.Cluster)
		groups = append(groups, strings.TrimSuffix(name, ".masters"))
	}

	nodes := printable.Count(p.CountHeld(), "outdated node is", "outdated nodes are")
	return condition.Of(condition.NodesHeld, "nodes", nodes, "groups", printable.JoinFirst(groups, 3, ", "))
}
