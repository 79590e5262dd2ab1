package sync

import (
	"context"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile"
)

// rulesContext is the context of the commit status about the rules in quorate.yaml.
const rulesContext = "quorate/rules"

// recordProgress reports the outcome of a reconcile to the evaluator of quorate.yaml, which decides in what order clusters
// change. It schedules the clusters that were waiting for that outcome, and posts a commit status if a user overrode the rules.
func (c *controller) recordProgress(ctx context.Context, head gitrepo.Commit, want desired.Cluster, result reconcile.Result) {
	if ctx.Err() != nil {
		return // a reconcile that a shutdown interrupted says nothing about the cluster
	}

	if result.Override != "" && !result.Status.Reconcile.Gated {
		c.poster.postStatus(ctx, commitstatus.Status{
			Commit:      head.Hash,
			Context:     rulesContext,
			State:       commitstatus.Success,
			Description: result.Verdict.Reason.String(),
		})
		c.reporter.rollUpStale.Store(true)
	}

	for _, name := range c.cfg.Promotion.Record(reconcile.PromotionOutcome(result, want)) {
		c.cfg.Schedule.RequeueAt(name, time.Now())
	}
}

// readRules reads the rules of a commit, and posts a status if they are invalid, have changed, or ask for approvals that may not be
// enforced. If they cannot be read right now, it returns why. The caller must then not accept the commit yet.
func (p *poller) readRules(ctx context.Context, commit gitrepo.Commit) (promotion.Rulebook, condition.Condition) {
	book, err := p.cfg.Promotion.Read(commit.Hash)
	if err != nil {
		p.cfg.Log.Error("cannot read the rules", "commit", commit.Hash, "error", err)
		why := condition.Of(condition.CommitUnreadable, "why", err)
		p.poster.postFailure(ctx, commit.Hash, rulesContext, commitstatus.Error, why)
		return promotion.Rulebook{}, why
	}
	for _, problem := range book.Problems {
		p.cfg.Log.Error("the rules are invalid", "at", problem.String())
	}

	var unenforced condition.Condition
	if book.Rules.HasApprovals() {
		limited, cancel := context.WithTimeout(ctx, postTimeout)
		unenforced = p.cfg.CheckEnforcement(limited)
		cancel()
	}

	before := p.cfg.Promotion.CurrentRulebook()
	switch {
	case len(book.Problems) > 0:
		p.poster.postFailure(ctx, commit.Hash, rulesContext, commitstatus.Failure, book.InvalidReason())
	case unenforced.IsSet():
		p.cfg.Log.Warn("approvals may not be enforced", "why", unenforced.String(), "code", unenforced.Code)
		p.poster.postStatus(ctx, commitstatus.Status{
			Commit:      commit.Hash,
			Context:     rulesContext,
			State:       commitstatus.Success,
			Description: commitstatus.Describe(unenforced.Prefix("warning: ")),
		})
	case book.Text != before.Text:
		p.poster.postStatus(ctx, commitstatus.Status{
			Commit:      commit.Hash,
			Context:     rulesContext,
			State:       commitstatus.Success,
			Description: book.Summary(),
		})
	}
	return book, condition.Condition{}
}

// acceptRules gives the rules and the clusters of a newly read commit to the evaluator of quorate.yaml. It returns the clusters
// that may no longer have to wait. The caller must hold p.set.mu.
func (p *poller) acceptRules(commit gitrepo.Commit, book promotion.Rulebook, unmanaged []promotion.Cluster) []string {
	var clusters []promotion.Cluster
	for name, managed := range p.set.clusters {
		if managed.skipErr == nil {
			clusters = append(clusters, promotion.Cluster{
				Name:          name,
				Path:          managed.want.File,
				Digest:        managed.want.SpecDigest,
				UnsizedDigest: managed.want.UnsizedDigest,
			})
		}
	}

	for path, unit := range p.set.units {
		if len(unit.Errors()) > 0 {
			clusters = append(clusters, describeInvalidUnit(path, unit))
		}
	}
	return p.cfg.Promotion.SetHead(commit, book, append(clusters, unmanaged...))
}

// describeInvalidUnit returns a placeholder cluster for a folder or file of invalid manifests. Clusters that must change after it
// then keep waiting.
func describeInvalidUnit(path string, unit manifests.Unit) promotion.Cluster {
	file := unit.Errors()[0].File
	if unit.Template != nil {
		file = unit.Template.Config // the problem may be in a shared file, which is in no environment
	}
	return promotion.Cluster{Name: path, Path: file, ReadError: "its manifests have problems"}
}
