package promotion

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/rules"
)

// A Request describes the plan of one cluster.
type Request struct {
	Cluster string
	Digest  string // the digest of the planned manifests
	Commit  string
	// Risk is the most dangerous class of effect in the plan, such as rolling or destructive.
	Risk diff.Risk
	// DestroyCount is how many resources the plan deletes or replaces, and Resources is how many the cluster has.
	DestroyCount, Resources int
	// DeletesCluster is true if the plan deletes the cluster.
	DeletesCluster bool
	// Overridden is true if the plan need not wait for a window, a freeze or the order of environments.
	Overridden bool
}

// A Decision says whether a plan may be applied.
type Decision struct {
	rules.Verdict
	// Override is the confirmation ID with which a user overrode the rules, or empty.
	Override string
}

// Decide decides whether the plan may be applied now. If so, the cluster counts as busy until [Promotion.Record] reports that
// nothing is left to apply.
func (p *Promotion) Decide(r Request) Decision {
	p.mu.Lock()
	c := p.findCluster(r.Cluster)
	book := p.book
	head := p.head
	p.mu.Unlock()
	if c.Digest != r.Digest || head.Hash != r.Commit {
		return Decision{Verdict: rules.Verdict{
			Answer: rules.Wait,
			Reason: condition.Of(condition.NewerCommit),
			Until:  time.Now(),
		}}
	}
	if why := book.InvalidReason(); why.Code != "" {
		return p.block(r.Cluster, rules.Verdict{Answer: rules.Refuse, Reason: why})
	}
	q := rules.Request{
		Now:            time.Now(),
		Cluster:        r.Cluster,
		Path:           c.Path,
		Risk:           r.Risk,
		Overridden:     r.Overridden,
		DestroyCount:   r.DestroyCount,
		Resources:      r.Resources,
		DeletesCluster: r.DeletesCluster,
	}
	return Decision{Verdict: p.admit(q, r.Digest)}
}

// admit evaluates the rules, and marks the cluster busy if they allow the change. It does so under one lock, so that concurrent
// calls cannot exceed a concurrency limit.
func (p *Promotion) admit(q rules.Request, digest string) rules.Verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	progress := p.progress[q.Cluster]
	q.PartlyApplied = progress.Busy != "" && progress.Busy == digest
	q.RiskInProgress = progress.Risk
	if q.Risk > diff.RiskNothing { // a plan without changes is not checked against any rule
		q.Others = p.describeOtherClusters(q.Cluster)
	}
	verdict := p.book.Rules.Decide(q)
	if verdict.Answer != rules.Proceed {
		p.blocked[q.Cluster] = true
		return verdict
	}
	delete(p.blocked, q.Cluster)
	if q.Risk > diff.RiskNothing {
		progress.Busy = digest
		progress.Risk = max(q.Risk, progress.Risk)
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
		progress := p.progress[c.Name]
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
	for _, name := range slices.Sorted(maps.Keys(p.progress)) {
		if progress := p.progress[name]; progress.Busy != "" && p.findCluster(name).Digest == "" {
			others = append(others, rules.OtherCluster{Cluster: name, Busy: true, Risk: progress.Risk})
		}
	}
	return others
}
