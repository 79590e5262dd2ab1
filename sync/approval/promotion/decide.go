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
	Digest  string // of the manifests that the plan is made from
	Commit  string
	// Risk is that of the riskiest change, and Risks are those of all.
	Risk  diff.Risk
	Risks []diff.Risk
	// Destroys is how many of Resources the plan deletes or replaces.
	Destroys, Resources int
	// Ends says that the plan deletes the cluster.
	Ends bool
}

// A Decision says whether a plan may be carried out.
type Decision struct {
	rules.Verdict
	// PullRequest brought the change, and Approvers approved it; empty if that is unknown.
	PullRequest, Approvers string
	// Override is the reason of the user who overrode the rules, with their name.
	Override string
}

// Decide says whether the plan may be carried out now. If so, the cluster counts as busy until [Promotion.Record] hears that
// nothing is left to do.
func (p *Promotion) Decide(ctx context.Context, r Request) Decision {
	p.mu.Lock()
	c := p.cluster(r.Cluster)
	book := p.book
	head := p.head
	applied := p.state.Progress[r.Cluster]
	p.mu.Unlock()
	if c.Digest != r.Digest || head.Hash != r.Commit {
		return Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.NewerCommit), Until: time.Now()}}
	}
	if why := book.Broken(); why.Code != "" {
		return p.block(r.Cluster, rules.Verdict{Answer: rules.Refuse, Reason: why})
	}
	override := head.Trailers.Get(rules.OverrideTrailer)
	change := change{base: applied.Commit, head: r.Commit, allowed: applied.Allowed, touches: c.filesSince(applied), cluster: c, formerPath: applied.Path}
	origin := p.origins.of(ctx, change)
	p.origins.addTeams(ctx, &origin, book.Rules.Named(c.Path, origin.owners, r.Risks...))
	if origin.err != nil && (book.Rules.NeedsApproval(c.Path, r.Risks...) || override != "") {
		return p.block(r.Cluster, askAgain(origin.err))
	}
	earlier, err := p.earlierRules(ctx, change, r.Risks)
	original, originalErr := p.rulesBefore(change, applied)
	if err = cmp.Or(err, originalErr); err != nil {
		return p.block(r.Cluster, askAgain(fmt.Errorf("check the earlier rules: %w", err)))
	}
	q := rules.Question{
		Now: time.Now(), Cluster: r.Cluster, Path: c.Path, Risk: r.Risk, Risks: r.Risks,
		Author: origin.author, Approvals: origin.approvals, Owners: origin.owners, Unknown: origin.uncounted,
		Override: override, OverriddenBy: cmp.Or(origin.mergedBy, head.Author), Vouched: origin.mergedBy != "",
		Destroys: r.Destroys, Resources: r.Resources, Ends: r.Ends,
	}
	d := Decision{Verdict: p.admitAmongShards(ctx, q, r.Digest, r.Commit, earlier, original), PullRequest: origin.pullRequest, Approvers: origin.approvers()}
	if d.Answer == rules.Proceed && r.Risk > diff.RiskNothing && override != "" {
		d.Override = fmt.Sprintf("%s (%s)", override, q.OverriddenBy)
	}
	return d
}

// askAgain gives Git or its host a minute to answer.
func askAgain(why error) rules.Verdict {
	return rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.ApprovalsUnknown, "why", why), Until: time.Now().Add(time.Minute)}
}

// admit asks the rules and marks the cluster busy under one lock, so that a limit on clusters at once holds however many ask
// at the same time.
func (p *Promotion) admit(q rules.Question, digest, commit string, earlier ...judge) rules.Verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	progress := p.state.Progress[q.Cluster]
	q.Begun = progress.Busy != "" && progress.Busy == digest
	q.Place = progress.Risk
	if q.Risk > diff.RiskNothing { // else no rule is asked
		q.Others = p.others(q.Cluster)
	}
	verdict := p.book.Rules.Decide(q)
	for _, judge := range earlier {
		if verdict.Answer == rules.Proceed && judge != nil && q.Risk > diff.RiskNothing {
			if v := judge(q); v.Answer != rules.Proceed {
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

func (p *Promotion) block(cluster string, why rules.Verdict) Decision {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.blocked[cluster] = true
	return Decision{Verdict: why}
}

// others describes all clusters except one to the rules, and the manifests that cannot be read. The caller holds p.mu.
func (p *Promotion) others(except string) []rules.Other {
	var others []rules.Other
	for _, c := range p.clusters {
		if c.Name == except && c.Digest != "" {
			continue
		}
		progress := p.state.Progress[c.Name]
		o := rules.Other{Cluster: c.Name, Path: c.Path, Trouble: c.Trouble}
		if c.Digest != "" {
			o.Busy = progress.Busy != ""
			o.Risk = progress.Risk
			o.Trouble = progress.Trouble
			o.Halted = progress.Halted && progress.Busy == c.Digest
			o.Current = progress.Digest == c.Digest
		}
		if o.Current && progress.Trouble == "" {
			o.Healthy = progress.Healthy
		}
		p.discountStale(c, &o)
		others = append(others, o)
	}
	// A change is still in progress when a later commit breaks the manifests of its cluster.
	for _, name := range slices.Sorted(maps.Keys(p.state.Progress)) {
		if progress := p.state.Progress[name]; progress.Busy != "" && p.cluster(name).Digest == "" {
			others = append(others, rules.Other{Cluster: name, Busy: true, Risk: progress.Risk})
		}
	}
	return others
}

// DecideOrder says whether the environments before that of a manifest have applied the head, and have been healthy with it for its soak time.
func (p *Promotion) DecideOrder(path string) rules.Verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.book.Rules.DecideOrder(rules.Question{Now: time.Now(), Path: path, Others: p.others("")})
}

// IsSettled reports that a cluster has applied its manifests of the head, and has been healthy with them.
func (p *Promotion) IsSettled(cluster string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.cluster(cluster)
	progress := p.state.Progress[cluster]
	return c.Digest == "" || progress.Digest == c.Digest && !progress.Healthy.IsZero() // one that follows another ref is not known here
}
