package promotion

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/approval/rules"
)

// A Request describes the plan of one cluster.
type Request struct {
	Cluster string
	Digest  string // the digest of the planned manifests
	Commit  string
	// Risk is the most dangerous class of effect in the plan, such as rolling or destructive. Risks lists the risks of all its
	// changes.
	Risk  diff.Risk
	Risks []diff.Risk
	// DestroyCount is how many resources the plan deletes or replaces, and Resources is how many the cluster has.
	DestroyCount, Resources int
	// DeletesCluster is true if the plan deletes the cluster.
	DeletesCluster bool
}

// A Decision says whether a plan may be applied.
type Decision struct {
	rules.Verdict
	// PullRequest is the URL of the pull request that merged the change. Approvers lists its approvers, separated by commas. Both
	// are empty if unknown.
	PullRequest, Approvers string
	// Override is "reason (user)" if a user overrode the rules, and empty otherwise.
	Override string
}

// Decide decides whether the plan may be applied now. If so, the cluster counts as busy until [Promotion.Record] reports that
// nothing is left to apply.
func (p *Promotion) Decide(ctx context.Context, r Request) Decision {
	p.mu.Lock()
	c := p.findCluster(r.Cluster)
	book := p.book
	head := p.head
	applied := p.state.Progress[r.Cluster]
	p.mu.Unlock()
	if c.Digest != r.Digest || head.Hash != r.Commit {
		return Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.NewerCommit), Until: time.Now()}}
	}
	if why := book.InvalidReason(); why.Code != "" {
		return p.block(r.Cluster, rules.Verdict{Answer: rules.Refuse, Reason: why})
	}
	override := head.Trailers.Get(rules.OverrideTrailer)
	change := change{base: applied.Commit, head: r.Commit, allowed: applied.Allowed, touches: c.filesSince(applied), cluster: c, formerPath: applied.Path}
	origin := p.origins.resolve(ctx, change)
	p.origins.addTeams(ctx, &origin, book.Rules.EligibleApprovers(c.Path, origin.owners, r.Risks...))
	if origin.err != nil && (book.Rules.NeedsApproval(c.Path, r.Risks...) || override != "") {
		return p.block(r.Cluster, retryVerdict(origin.err))
	}
	byBaseline, err := p.baselineDecider(ctx, change, r.Risks)
	byPreChangeRules, preChangeErr := p.preChangeDecider(change, applied)
	if err = cmp.Or(err, preChangeErr); err != nil {
		return p.block(r.Cluster, retryVerdict(fmt.Errorf("check the earlier rules: %w", err)))
	}
	q := rules.Request{
		Now: time.Now(), Cluster: r.Cluster, Path: c.Path, Risk: r.Risk, Risks: r.Risks,
		Author: origin.author, Approvals: origin.approvals, Owners: origin.owners, ApprovalsUnknown: origin.uncountedReason,
		Override: override, OverriddenBy: cmp.Or(origin.mergedBy, head.Author), OverrideVerified: origin.mergedBy != "",
		DestroyCount: r.DestroyCount, Resources: r.Resources, DeletesCluster: r.DeletesCluster,
	}
	d := Decision{Verdict: p.admit(q, r.Digest, r.Commit, byBaseline, byPreChangeRules), PullRequest: origin.pullRequest, Approvers: origin.formatApprovers()}
	if d.Answer == rules.Proceed && r.Risk > diff.RiskNothing && override != "" {
		d.Override = fmt.Sprintf("%s (%s)", override, q.OverriddenBy)
	}
	return d
}

// retryVerdict returns a verdict to wait one minute, for when Git or the Git host could not be read.
func retryVerdict(why error) rules.Verdict {
	return rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.ApprovalsUnknown, "why", why), Until: time.Now().Add(time.Minute)}
}

// admit evaluates the current rules, then any earlier versions, and marks the cluster busy if all of them allow the change. It
// does so under one lock, so that concurrent calls cannot exceed a concurrency limit.
func (p *Promotion) admit(q rules.Request, digest, commit string, earlier ...decideFunc) rules.Verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	progress := p.state.Progress[q.Cluster]
	q.PartlyApplied = progress.Busy != "" && progress.Busy == digest
	q.RiskInProgress = progress.Risk
	if q.Risk > diff.RiskNothing { // a plan without changes is not checked against any rule
		q.Others = p.describeOtherClusters(q.Cluster)
	}
	verdict := p.book.Rules.Decide(q)
	for _, decide := range earlier {
		if verdict.Answer == rules.Proceed && decide != nil && q.Risk > diff.RiskNothing {
			if v := decide(q); v.Answer != rules.Proceed {
				verdict = v
			}
		}
	}
	if verdict.Answer != rules.Proceed {
		p.blocked[q.Cluster] = true
		return verdict
	}
	delete(p.blocked, q.Cluster)
	if q.Risk > diff.RiskNothing {
		progress.Busy = digest
		progress.Risk = max(q.Risk, progress.Risk)
		progress.Allowed = commit
		p.setProgress(q.Cluster, progress)
	}
	return verdict
}

// block marks the cluster as blocked and returns the verdict as a Decision.
func (p *Promotion) block(cluster string, verdict rules.Verdict) Decision {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.blocked[cluster] = true
	return Decision{Verdict: verdict}
}

// describeOtherClusters returns the state of every cluster but one, as input for the rules. It includes clusters whose manifests
// cannot be read. The caller holds p.mu.
func (p *Promotion) describeOtherClusters(except string) []rules.OtherCluster {
	var others []rules.OtherCluster
	for _, c := range p.clusters {
		if c.Name == except && c.Digest != "" {
			continue
		}
		progress := p.state.Progress[c.Name]
		o := rules.OtherCluster{Cluster: c.Name, Path: c.Path, UnhealthyReason: c.ReadError}
		if c.Digest != "" {
			o.Busy = progress.Busy != ""
			o.Risk = progress.Risk
			o.UnhealthyReason = progress.UnhealthyReason
			o.Halted = progress.Halted && progress.Busy == c.Digest
			o.UpToDate = progress.Digest == c.Digest
		}
		if o.UpToDate && progress.UnhealthyReason == "" {
			o.Healthy = progress.Healthy
		}
		o.Unmanaged = c.Unmanaged
		others = append(others, o)
	}
	// A cluster stays busy even if a later commit makes its manifests unreadable.
	for _, name := range slices.Sorted(maps.Keys(p.state.Progress)) {
		if progress := p.state.Progress[name]; progress.Busy != "" && p.findCluster(name).Digest == "" {
			others = append(others, rules.OtherCluster{Cluster: name, Busy: true, Risk: progress.Risk})
		}
	}
	return others
}
