package report

import (
	"context"
	"iter"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/branch"
	"github.com/quorate/quorate/sync/fleet"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/commits"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// The contexts of the commit statuses about the signature of the head, and about a force push.
const (
	signaturesContext = "quorate/signatures"
	historyContext    = "quorate/history"
)

// Fetched reports a force push and the verdict on the head's signature in the log, on the commit and in the audit log.
func (o *Outputs) Fetched(ctx context.Context, fetched branch.Fetched) {
	head := fetched.Commit
	if fetched.Dropped != "" {
		o.cfg.Log.Warn("the branch was force-pushed", "was", fetched.Dropped, "is", head.Hash)
		why := condition.Of(condition.BranchRewritten, "commit", printable.ShortHash(fetched.Dropped))
		o.Commits.PostFailure(ctx, head.Hash, historyContext, commitstatus.Failure, why)
		o.Records.RecordPush(ctx, head, audit.Noticed, why)
	}

	if why := fetched.Refusal; fetched.IsRefusalNew {
		o.cfg.Log.Error("the head of the branch is not applied", "head", head.Hash, "reason", why.Cause())
		o.Commits.PostFailure(ctx, head.Hash, signaturesContext, commitstatus.Failure, why.Prefix("not applied: "))
		o.Records.RecordPush(ctx, head, audit.Refused, why)
	}

	if fetched.Signer != "" {
		o.Commits.PostState(ctx, head.Hash, signaturesContext, commitstatus.Success, "signed with the trusted key "+fetched.Signer)
	}
}

// Read reports what has become of reading a commit: that its rules are invalid, held or new, or that it cannot be read, which it
// also returns. unenforced, if set, is why the Git host may not enforce the approvals of new rules.
func (o *Outputs) Read(ctx context.Context, update branch.Update, unenforced condition.Condition) (unreadable condition.Condition) {
	commit := update.Commit.Hash
	if update.RulesErr != nil {
		return o.Commits.ReportUnreadableRules(ctx, commit, update.RulesErr)
	}

	if update.HasRules {
		for _, problem := range update.Rules.Problems {
			o.cfg.Log.Error("the rules are invalid", "at", problem.String())
		}
		if update.RulesHold.IsSet() {
			o.Commits.ReportHeldRules(ctx, commit, update.RulesHold)
		} else {
			o.Commits.ReportRules(ctx, commit, update.Rules, update.HasNewRules(), unenforced)
		}
	}

	if update.ManifestsErr != nil {
		return o.Commits.ReportUnreadable(ctx, commit, update.ManifestsErr)
	}
	return condition.Condition{}
}

// Manifests posts the statuses of the manifests that a new head has broken, mended or removed.
func (o *Outputs) Manifests(ctx context.Context, update branch.Update, removed []desired.Cluster) {
	o.Commits.RememberDigests(update.Commit.Hash, update.Rules.Rules.StateStore, update.Units)

	causes := o.invalid.trace(update, o.cfg.Git.Repo, o.cfg.Manifests, o.cfg.Log)
	o.cfg.Board.SetInvalid(causes)
	o.Commits.ReportManifests(ctx, update.Commit.Hash, update.Before.Units, update.Units, causes)
	for _, cluster := range removed {
		o.Commits.StartRemovalReport(ctx, update.Commit.Hash, cluster)
	}
}

// Roster shows a head and its clusters in the UI, audits a change of its rules, and ends the rollouts of all other clusters.
func (o *Outputs) Roster(roster fleet.Roster) {
	commit := roster.Head.Commit
	o.cfg.Board.SetHead(o.describeCommit(commit.Hash), roster.Head.Units, roster.Names...)

	if commit.Previous != "" && o.writesAuditLog() {
		o.background.Go(func() { o.Audit.AppendRules(o.termContext, o.cfg.Git.Repo, commit, o.Rollouts, o.cfg.Poll) })
	}
	o.endRemovedRollouts(commit.Hash, func(cluster string) bool { return !slices.Contains(roster.Names, cluster) })
}

// endRemovedRollouts ends the rollouts of the clusters that a commit has removed.
func (o *Outputs) endRemovedRollouts(commit string, isRemoved func(cluster string) bool) {
	if commit != "" && o.writesAuditLog() {
		o.Rollouts.EndRemoved(commit, isRemoved)
	}
}

// SetHead moves the commit statuses to a new head. changed names the clusters that it queues. It posts nothing.
func (o *Outputs) SetHead(update branch.Update, members map[string]fleet.Member, changed []string) {
	o.invalid.setMembers(members)

	described := map[string]commits.Member{}
	for name, member := range members {
		described[name] = commits.Member{
			Unit:         member.Unit,
			Invalid:      member.IsSkipped,
			Removed:      member.IsRemoved,
			Changed:      slices.Contains(changed, name),
			RulesChanged: rulesChangedFor(member.File, update.Before.Rules, update.Rules),
			Unfinished:   member.IsUnfinished,
		}
	}
	o.Commits.SetHead(update.Commit.Hash, described)
}

// rulesChangedFor reports whether two versions of the rules differ for the manifest at path. A change from or to invalid rules
// affects every manifest, because invalid rules block every cluster.
func rulesChangedFor(path string, before, now promotion.Rulebook) bool {
	if before.Text == now.Text {
		return false
	}
	if len(before.Problems) > 0 || len(now.Problems) > 0 {
		return true
	}
	return !before.Rules.EqualForPath(path, now.Rules)
}

// Forget drops what the outputs remember about a cluster that is no longer managed.
func (o *Outputs) Forget(cluster string) {
	o.Commits.Forget(cluster)
	o.Publisher.Forget(cluster)
	o.Audit.ReleaseCluster(cluster)
}

// HeadProblems is [publishing.Publisher.SetHeadProblems]. It also checks the receivers' environments against the rules.
func (o *Outputs) HeadProblems(ctx context.Context, commit string, refused, invalid condition.Condition, clusters iter.Seq[string]) {
	o.Publisher.SetHeadProblems(ctx, commit, refused, invalid, clusters)
	if names, isKnown := o.cfg.Promotion.ListEnvironments(); isKnown {
		o.Notifier.CheckEnvironments(commit, names)
	}
}

// Polled publishes how a poll has ended. gitErr is its error, and damaged has the service's documents that were kept aside.
func (o *Outputs) Polled(gitErr error, damaged []condition.Condition) {
	o.Audit.PushSoon()
	o.Publisher.SetPolled(gitErr)
	o.Publisher.SetDamaged(damaged)
	if current := o.cfg.Promotion.CurrentRulebook(); len(current.Problems) == 0 {
		o.cfg.Board.SetRules(current.Rules)
	}
}
