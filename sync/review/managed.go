package review

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
)

// markDescribed marks the clusters that the base branch has at the same configBase, or that its quorate.yaml lists under adopt.
func (s *Service) markDescribed(t touched, base string) {
	data, _ := s.cfg.Repository.File(base, rules.File) // without one, nothing may be adopted
	read, _ := rules.Read(data)
	for i, c := range t.changes {
		merged, found := t.branch[c.name]
		t.changes[i].described = found && storeOf(merged) == storeOf(c.want) || slices.Contains(read.Adopt, c.name)
	}
}

// planManaged plans nothing of a cluster that exists outside the repository.
func (s *Service) planManaged(ctx context.Context, c change) (reconcile.Planned, error) {
	if c.store && s.cfg.CheckManaged != nil { // Plan refuses any other store unread
		if err := s.cfg.CheckManaged(ctx, c.want, c.described); err != nil {
			return reconcile.Planned{}, err
		}
	}
	if c.gone {
		c.want.Policy.Deletion = true // to see what is there
	}
	return s.cfg.Plan(ctx, c.want, c.store)
}

// unplannedRow fails a manifest that claims what is not its own. Removing such a manifest is the remedy, and succeeds.
func unplannedRow(c change, err error) row {
	why := apply.ReasonOf(err)
	if why.Code != condition.ClaimConflict && why.Code != condition.ClusterNotManaged {
		return failedRow(c, why.Prefix("no plan: "))
	}
	r := failedRow(c, why)
	r.state = commitstatus.Failure
	r.summary.Headline = "refused"
	if c.gone {
		r.state = commitstatus.Success
		r.summary.Headline = "remove the manifests"
		r.again = false
		r.why = noCondition("removes a manifest that was refused")
		r.notes = nil
	}
	return r
}
