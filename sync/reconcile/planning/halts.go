package planning

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// reviewHalts finds the rollouts that halted after a health failure and may now resume, because the manifests fix them or a retry
// is confirmed. It adds a retry request to the ledger for each halt without a fix.
func (d *draft) reviewHalts(ctx context.Context, store records.Store) {
	d.endedHalts = map[topology.Ref]groupstatus.Halt{}
	d.untagged = groupstatus.ByGroup{}
	if !d.Compared {
		return
	}

	in := d.Input(d.manifests)
	hasEnded := func(group topology.Ref, halt groupstatus.Halt) bool {
		return rollout.HasFix(in, group, halt) || d.Confirmations.Add(input.RetryHalt(d.Confirmations.Scope, group, halt)).Confirmed
	}

	for _, group := range slices.SortedFunc(maps.Keys(d.State.Facts.Marks), topology.CompareRefs) {
		if marks := d.State.Facts.Marks[group]; marks.IsHalted && hasEnded(group, marks.Halt) {
			d.endedHalts[group] = marks.Halt
		}
	}

	// A group that was deleted in AWS has taken its tags with it, so only the record knows of its halt.
	deleted := d.listDeletedGroups()
	if len(deleted) == 0 {
		return
	}
	stored, _ := store.LoadRollout(ctx, d.Cluster) // applying the plan reports the error
	d.lacksRollouts = stored.IsEmpty()
	for _, group := range deleted {
		marks := stored.Statuses[group].RestoreHalt(groupstatus.Marks{})
		if !marks.IsHalted {
			continue
		}

		if hasEnded(group, marks.Halt) {
			d.endedHalts[group] = marks.Halt
		} else {
			d.untagged[group] = stored.Statuses[group]
		}
	}
}

// listDeletedGroups returns the desired groups that AWS lacks, although it has their launch templates.
func (d *draft) listDeletedGroups() (groups []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](d.Comparison.Want) {
		_, exists := d.State.Topology.Get(group.Ref())
		_, hasTemplate := d.State.Topology.Get(group.LaunchTemplate)
		if hasTemplate && !exists {
			groups = append(groups, group.Ref())
		}
	}
	return groups
}

// keepHaltedTemplates has a halted group that was deleted in AWS return with the template and the boot files that it had.
//
// Say a group has rolled back from an image on which the ingress fails, and on call deletes the group. A new group does not roll, so
// nothing would hold back the manifests' template, and all of its nodes would launch with the image that has failed.
func (d *draft) keepHaltedTemplates() {
	// If the record is lost too, any group may have halted while these manifests were applied.
	isUnfinished := d.Drift != nil && d.Drift.Unfinished && d.Accepted.SpecDigest == d.SpecDigest
	mayHaveHalted := d.lacksRollouts && isUnfinished

	for _, ref := range d.listDeletedGroups() {
		why := "its rollout has halted"
		if _, isHalted := d.untagged[ref]; !isHalted && mayHaveHalted {
			why = "its rollout may have halted"
		} else if !isHalted {
			continue
		}

		wanted, _ := topology.Find[topology.AutoScalingGroup](d.Comparison.Want, ref)
		d.Plan.Changes = slices.DeleteFunc(slices.Clone(d.Plan.Changes), func(change diff.Change) bool {
			return change.Ref == wanted.LaunchTemplate && change.Effect == diff.InPlace
		})

		change := d.Plan.Change(ref)
		if group, isGroup := change.Want.(topology.AutoScalingGroup); isGroup && change.Effect == diff.Create {
			group.BootFiles = nil
			change.Want = group
			d.Plan.SetChange(change)
			d.Plan.SortChanges()
			d.Plan.AddNote(ref, why+", so it returns with the launch template that it had")
		}
	}
}
