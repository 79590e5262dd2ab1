package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// stopField is the path of the pseudo-field that lists the instances of a group that are terminated because the cluster stops,
// that is, because the manifests scale it to zero.
const stopField = "stop"

// Stops reports whether the change scales a group to zero because the cluster stops. Quorate applies any other difference in the
// group in a later reconcile.
func (c Change) Stops() bool { return c.Effect != Forbid && c.Has(stopField) }

// Stops reports whether the plan scales any group to zero because the cluster stops.
func (p Plan) Stops() bool { return slices.ContainsFunc(p.Changes, Change.Stops) }

// staysUpWhenStopped reports whether the group is a bastion that keeps running while the cluster is stopped.
func staysUpWhenStopped(want topology.AutoScalingGroup) bool {
	return want.Role == topology.Bastion && want.Max > 0
}

// planStop adds a stop change for each group that has instances, or bounds that would launch some. If such a group is in
// overridden, a lifecycle override keeps Quorate from changing it, and the stop is refused.
func (p *Plan) planStop(want, have topology.Topology, instances []topology.Instance, overridden []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](have) {
		ref := group.Ref()
		wanted, stays := topology.Find[topology.AutoScalingGroup](want, ref)
		ids := instanceIDsToStop(ref, instances)
		change := p.Change(ref)

		isKeptUnwanted := !stays && change.Effect != Delete
		isStopped := len(ids) == 0 && group.Min == 0 && group.Max <= wanted.Max
		if staysUpWhenStopped(wanted) || isKeptUnwanted {
			continue
		}
		if change.Effect == Forbid || isStopped {
			continue
		}
		if slices.Contains(overridden, ref) {
			p.Refuse(ref, condition.Of(condition.StopOverridden))
			continue
		}

		if change.Effect == None {
			change = Change{Ref: ref, Effect: InPlace, Want: wanted, Have: group}
		}
		change.Old = nil
		change.Reason = condition.Of(condition.ClusterStops)
		change.Fields = append(change.Fields, FieldChange{
			Path:   stopField,
			Effect: InPlace,
			Have:   strings.Join(ids, ", "),
			Want:   "no instances",
		})
		p.setChange(change)
	}
}

// instanceIDsToStop returns the IDs of a group's instances, including detached ones but not those in its warm pool.
func instanceIDsToStop(group topology.Ref, instances []topology.Instance) []string {
	var ids []string
	for _, instance := range instances {
		belongsToGroup := instance.Group == group || instance.Detached == group
		if belongsToGroup && !instance.IsInWarmPool() {
			ids = append(ids, instance.ID)
		}
	}
	return ids
}
