package planning

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/rollout"
)

// Checks holds what the preflight and the dry runs of drains found before a plan started. They are not repeated while the plan is
// applied, because they send a dry run for each change and list all pods. The zero value has checked nothing.
type Checks struct {
	changes changeSet

	warnings, blockers []string
	overridden         []preflight.Finding
	stranded           []rollout.StrandedClaim
	deselected         []string
}

// runChecks checks whether AWS would accept the plan's changes, and whether the pods on the nodes to be replaced could be
// evicted. It reuses the results of an earlier reconcile that covered the same changes.
func (p Planner) runChecks(ctx context.Context, planned *draft) error {
	changes := changesOf(planned.Planned)
	cache := planned.opts.Checks
	if cache != nil && cache.changes.containsAll(changes) {
		planned.reuseChecks(*cache)
		return nil
	}

	found, err := p.runPreflight(ctx, planned)
	if err != nil {
		return err
	}
	planned.Warnings = found.Warnings
	planned.enforcePreflight(found.Problems)

	// The check of an upgrade includes the drains of all workers.
	if rehearsed := planned.checkUpgrade(ctx, p.OpenUpgradeAPI); !rehearsed {
		planned.rehearseDrains(ctx, p.Kubernetes)
	}
	deselected := planned.checkLostLabels(ctx, p.Kubernetes)
	planned.confirmLostLabels(deselected)
	stranded := planned.forecastPlacement(ctx, p.Kubernetes)
	planned.confirmStranded(stranded)

	// A refused plan is checked again, because its problems may go away.
	if cache != nil && len(planned.Plan.Forbidden()) == 0 && !planned.podsUnknown {
		*cache = Checks{
			changes:    changes,
			warnings:   slices.Clone(planned.Warnings),
			blockers:   planned.Blockers,
			overridden: found.Problems,
			stranded:   stranded,
			deselected: deselected,
		}
	}
	return nil
}

// reuseChecks applies earlier results to the plan. Their confirmations are requested again, because each plan has a ledger of its
// own.
func (d *draft) reuseChecks(earlier Checks) {
	if d.Plan.Empty() {
		return
	}

	d.enforcePreflight(earlier.overridden)
	d.Warnings = slices.Clone(earlier.warnings)
	d.Blockers = earlier.blockers
	d.confirmLostLabels(earlier.deselected)
	d.confirmStranded(earlier.stranded)
}

// A changeSet identifies the changes of a plan and their fields. It only shrinks while the plan is being applied.
type changeSet map[string]bool

func changesOf(planned Planned) changeSet {
	set := changeSet{"to " + planned.Cluster.KubernetesVersion: true}
	for _, change := range planned.Plan.Changes {
		set[fmt.Sprint(change.Ref, change.Want == nil, change.Have == nil)] = true
		for _, field := range change.Fields {
			set[fmt.Sprint(change.Ref, " ", field.Path)] = true
		}
	}
	return set
}

func (s changeSet) containsAll(other changeSet) bool {
	for change := range other {
		if !s[change] {
			return false
		}
	}
	return true
}
