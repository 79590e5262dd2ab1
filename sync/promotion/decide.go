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

// Decide decides whether the plan may be applied now. If so, the cluster counts as busy until [Promotion.Record] reports that
// nothing is left to apply.
func (p *Promotion) Decide(request Request) rules.Verdict {
	// One lock covers all steps. Otherwise invalid rules could arrive after their check, or two clusters could take the last slot.
	p.mu.Lock()
	defer p.mu.Unlock()

	cluster, found := p.findCluster(request.Cluster)
	if !found || cluster.Digest != request.Digest || p.head.Hash != request.Commit {
		return rules.Verdict{
			Answer: rules.Wait,
			Reason: condition.Of(condition.NewerCommit),
			Until:  time.Now(),
		}
	}
	if why := p.book.InvalidReason(); why.IsSet() {
		p.blocked[request.Cluster] = true
		return rules.Verdict{Answer: rules.Refuse, Reason: why}
	}

	ruleRequest := rules.Request{
		Now:            time.Now(),
		Cluster:        request.Cluster,
		Path:           cluster.Path,
		Risk:           request.Risk,
		Overridden:     request.Overridden,
		DestroyCount:   request.DestroyCount,
		Resources:      request.Resources,
		DeletesCluster: request.DeletesCluster,
	}
	return p.admit(ruleRequest, request.Digest)
}

// admit evaluates the rules, and marks the cluster busy if they allow the change. The caller holds p.mu.
func (p *Promotion) admit(request rules.Request, digest string) rules.Verdict {
	progress := p.progress[request.Cluster]
	request.PartlyApplied = progress.Busy != "" && progress.Busy == digest
	request.RiskInProgress = progress.Risk
	if request.Risk > diff.RiskNothing { // a plan without changes is not checked against any rule
		request.Others = p.describeOtherClusters(request.Cluster)
	}

	verdict := p.book.Rules.Decide(request)
	if verdict.Answer != rules.Proceed {
		p.blocked[request.Cluster] = true
		return verdict
	}

	delete(p.blocked, request.Cluster)
	if request.Risk > diff.RiskNothing {
		progress.Busy = digest
		progress.Risk = max(request.Risk, progress.Risk)
		p.setProgress(request.Cluster, progress)
	}
	return verdict
}

// describeOtherClusters returns the state of every cluster but one, as input for the rules. It includes clusters whose manifests
// cannot be read. The caller holds p.mu.
func (p *Promotion) describeOtherClusters(except string) []rules.OtherCluster {
	var others []rules.OtherCluster
	for _, cluster := range p.clusters {
		if cluster.Name == except && cluster.Digest != "" {
			continue
		}

		progress := p.progress[cluster.Name]
		other := rules.OtherCluster{
			Cluster:         cluster.Name,
			Path:            cluster.Path,
			UnhealthyReason: cluster.ReadError,
			Unmanaged:       cluster.Unmanaged,
		}
		if cluster.Digest != "" {
			other.Busy = progress.Busy != ""
			other.Risk = progress.Risk
			other.UnhealthyReason = progress.UnhealthyReason
			other.Halted = progress.Halted && progress.Busy == cluster.Digest
			other.UpToDate = progress.Digest == cluster.Digest
		}
		if other.UpToDate && progress.UnhealthyReason == "" {
			other.Healthy = progress.Healthy
		}
		others = append(others, other)
	}

	// A cluster stays busy even if a later commit makes its manifests unreadable.
	for _, name := range slices.Sorted(maps.Keys(p.progress)) {
		if progress := p.progress[name]; progress.Busy != "" && !p.isReadable(name) {
			others = append(others, rules.OtherCluster{Cluster: name, Busy: true, Risk: progress.Risk})
		}
	}
	return others
}
