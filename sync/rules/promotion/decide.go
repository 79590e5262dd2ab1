package promotion

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

// A Request describes the plan of one cluster.
type Request struct {
	Cluster string
	Digest  string // the SpecDigest of the manifests at the head
	Commit  string
	// Part is set if the plan is for only some of the head's edits. Edits are all that the plan has yet to apply.
	Part  *desired.Cluster
	Edits rules.Edits
	// NeededSlot is the slot that the plan needs.
	NeededSlot rules.Slot
	// DestroyCount is how many resources the plan deletes or replaces, and Resources is how many the cluster has.
	DestroyCount, Resources int
	// DeletesCluster is true if the plan deletes the cluster.
	DeletesCluster bool
	// Overridden is true if the plan need not wait for a window, a freeze or the order of environments.
	Overridden bool
	// Reverts is true if the plan only undoes an unfinished rollout.
	Reverts bool
	// ImageWait is what the plan's AMIs and its edits of launches wait for, as of the [rules.Earlier] with the given Revision.
	ImageWait rules.Verdict
	Revision  int
	// Partial is true if the plan is only a remedy, and the rest of the manifests goes on waiting. It takes a slot, and admits nothing.
	Partial bool
	// Begun is true if the cluster's own records say that it is applying these manifests. It stands in for a lost record.
	Begun bool
	// DryRun is true if only the verdict is wanted. The plan takes no slot, and is not admitted.
	DryRun bool
}

// Decide decides whether the plan may be applied now. If so, the cluster holds a slot until [Promotion.Record] frees it.
func (p *Promotion) Decide(request Request) rules.Verdict {
	// One lock covers all steps. Otherwise invalid rules could arrive after their check, or two clusters could take the last slot.
	p.mu.Lock()
	defer p.mu.Unlock()

	if why := p.rulebook.InvalidReason(); why.IsSet() {
		p.blocked[request.Cluster] = true
		return rules.Verdict{Answer: rules.Refuse, Reason: why}
	}

	cluster, found := p.findCluster(request.Cluster)
	if !found || cluster.Digest != request.Digest || p.head.Hash != request.Commit {
		return rules.Verdict{
			Answer: rules.Wait,
			Reason: condition.Of(condition.NewerCommit),
			Until:  time.Now(),
		}
	}

	if request.NeededSlot == rules.NoSlot {
		return rules.Verdict{Answer: rules.Proceed}
	}
	return p.admit(cluster.withPart(request.Part), request)
}

// admit evaluates the rules, and records the admission if they allow the change. The caller holds p.mu.
func (p *Promotion) admit(cluster Cluster, request Request) rules.Verdict {
	now := time.Now().UTC().Round(0)
	others := p.describeOtherClusters(cluster.Name)
	own, isRecorded := p.progress[cluster.Name]
	if !isRecorded && request.Begun {
		own.Busy = cluster.UnsizedDigest
	}

	// After the record was lost, several clusters may claim one slot.
	state := own.describe(cluster)
	if state.Begun && state.AdmittedAt.IsZero() {
		state.Slot = rules.NoSlot
	}

	question := rules.Request{
		Now:            now,
		ClusterState:   state,
		Others:         others,
		NeededSlot:     request.NeededSlot,
		Overridden:     request.Overridden,
		Reverts:        request.Reverts,
		Edits:          request.Edits,
		ImageWait:      request.ImageWait,
		DestroyCount:   request.DestroyCount,
		Resources:      request.Resources,
		DeletesCluster: request.DeletesCluster,
	}

	verdict := p.rulebook.Rules.Decide(question)
	if verdict.Answer == rules.Wait {
		verdict.Outlook = p.rulebook.Rules.Forecast(question)
	}
	if !request.DryRun {
		verdict = p.looks.check(p.rulebook.Rules, question, cluster.Digest, verdict)
	}
	if verdict.Answer != rules.Proceed {
		p.blocked[cluster.Name] = true

		// What the image waits for may have happened during the planning, when this cluster was not marked as blocked.
		if request.ImageWait.Reason.IsSet() && request.Revision != p.revision {
			verdict.Until = now
		}
		return verdict
	}
	if request.DryRun {
		return verdict
	}

	// The quorum's slot is kept until the whole change has been validated.
	if own.Slot != rules.QuorumSlot {
		own.Slot = request.NeededSlot
	}
	if !request.Partial {
		own = own.withAdmission(cluster, others, now)
		if request.Part == nil {
			delete(p.blocked, cluster.Name)
		}
	}
	p.setProgress(cluster.Name, own)
	return verdict
}

// ListClusters returns the state of every cluster, as [Promotion.Decide] would give it to the rules now.
func (p *Promotion) ListClusters() []rules.ClusterState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.describeOtherClusters("")
}

// describeOtherClusters returns the state of every cluster but one, as input for the rules. It includes clusters whose manifests
// cannot be read. The caller holds p.mu.
func (p *Promotion) describeOtherClusters(except string) []rules.ClusterState {
	var others []rules.ClusterState
	for _, cluster := range p.clusters {
		switch {
		case cluster.Digest == "":
			others = append(others, rules.ClusterState{
				Cluster:    cluster.Name,
				Path:       cluster.Path,
				Blocker:    cluster.ReadError,
				Unmanaged:  cluster.Unmanaged,
				Unreadable: true,
			})
		case cluster.Name != except:
			recorded, isRecorded := p.progress[cluster.Name]
			other := recorded.describe(cluster)
			other.Unobserved = !isRecorded
			others = append(others, other)
		}
	}

	// A commit that makes a cluster's manifests unreadable neither frees its slot nor hides its failure. Its work cannot continue.
	for _, name := range slices.Sorted(maps.Keys(p.progress)) {
		recorded := p.progress[name]
		concernsOthers := recorded.Slot != rules.NoSlot || recorded.UnhealthyReason != ""
		if concernsOthers && !p.isReadable(name) {
			other := recorded.describe(Cluster{Name: name, Path: recorded.Path})
			other.NeedsPerson = true
			others = append(others, other)
		}
	}
	return others
}
