package promotion

import (
	"reflect"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/rules"
)

// progress records how far a cluster has got with applying its manifests.
type progress struct {
	// Path is where the cluster's manifest was when it could last be read.
	Path string `json:"path,omitempty"`
	// Digest identifies the manifests that are applied completely. It is empty while the cluster changes to other ones.
	Digest string `json:"digest,omitempty"`

	// Healthy is when the cluster became healthy with its applied manifests. It starts the soak, the time that later environments
	// must wait before they get the change.
	Healthy time.Time `json:"healthySince,omitzero"`
	// UnhealthyReason explains why the cluster is unhealthy. UnhealthySince is when it became unhealthy.
	UnhealthyReason string    `json:"unhealthyReason,omitempty"`
	UnhealthySince  time.Time `json:"unhealthySince,omitzero"`
	// FailedAt is when a problem last ended the soak.
	FailedAt time.Time `json:"failedAt,omitzero"`

	// Busy is the UnsizedDigest of the manifests that are being applied. It is empty once nothing is left to do. AdmittedAt is when
	// the rules let them begin, or zero if the record of that was lost.
	Busy       string    `json:"applyingDigest,omitempty"`
	AdmittedAt time.Time `json:"admittedAt,omitzero"`
	// Sizes are those of the workers when the rules last let the change proceed.
	Sizes map[string]desired.Size `json:"sizes,omitempty"`
	// Slot is the one that the cluster holds.
	Slot rules.Slot `json:"slot,omitempty"`

	// NeedsPerson and Blocker are those of the last [Outcome].
	NeedsPerson bool   `json:"needsPerson,omitempty"`
	Blocker     string `json:"obstacle,omitempty"`
	// Paused and Failed are those of [rules.ClusterState].
	Paused bool `json:"paused,omitempty"`
	Failed bool `json:"failed,omitempty"`

	// Images are the AMIs of the manifests that were last allowed to proceed, and some that those have replaced.
	Images []rules.Image `json:"images,omitempty"`
	// Launches has what the groups launch with the manifests whose digest is LaunchesOf.
	Launches   []rules.Launch `json:"launches,omitempty"`
	LaunchesOf string         `json:"launchesOf,omitempty"`

	// PartOf is the digest at the head, if Digest is that of only a part of it.
	PartOf string `json:"partOf,omitempty"`
	Proof  proof  `json:"proof,omitzero"`
}

// isBusyWith reports whether the change in progress is that of the cluster's manifests, apart from added workers. A scale-down must
// not pass a closed window or a soak only because a rollout has.
func (p progress) isBusyWith(cluster Cluster) bool {
	return p.Busy == cluster.UnsizedDigest && !desired.IsAnyLowered(p.Sizes, cluster.Sizes)
}

// describe returns the state of the cluster with regard to its manifests at the head.
func (p progress) describe(cluster Cluster) rules.ClusterState {
	isReadable := cluster.Digest != ""
	return rules.ClusterState{
		Cluster:         cluster.Name,
		Path:            cluster.Path,
		UpToDate:        isReadable && p.Digest == cluster.Digest,
		Begun:           isReadable && p.isBusyWith(cluster),
		AdmittedAt:      p.AdmittedAt,
		Slot:            p.Slot,
		NeedsPerson:     p.NeedsPerson,
		Blocker:         p.Blocker,
		Paused:          p.Paused,
		Failed:          p.Failed,
		UnhealthyReason: p.UnhealthyReason,
		Healthy:         p.Healthy,
		FailedAt:        p.FailedAt,
		Proof:           p.Proof.describe(cluster),
		IsPartlyApplied: isReadable && p.Digest != "" && p.PartOf == cluster.Digest,
		ImageUses:       cluster.ImageUses,
		Unreadable:      !isReadable,
		Images:          p.Images,
		Launches:        p.Launches,
		KnowsLaunches:   isReadable && p.LaunchesOf == cluster.Digest,
	}
}

// withAdmission returns the progress after the rules have allowed the cluster's manifests.
func (p progress) withAdmission(cluster Cluster, others []rules.ClusterState, now time.Time) progress {
	// The time is renewed only where it matters, so that the record is not saved in every reconcile.
	hasFailedSince := func(other rules.ClusterState) bool { return other.FailedAt.After(p.AdmittedAt) }
	if !p.isBusyWith(cluster) || p.AdmittedAt.IsZero() || slices.ContainsFunc(others, hasFailedSince) {
		p.AdmittedAt = now
	}

	// Whatever was stuck, other manifests may be its fix. Failed stays until their first reconcile has shown that.
	if !p.isBusyWith(cluster) {
		p.Busy = cluster.UnsizedDigest
		p.NeedsPerson = false
	}
	p.Sizes = cluster.Sizes

	// A revert must not find the old manifests applied and soaked.
	if p.Digest != cluster.Digest {
		p.Digest = ""
		p.Healthy = time.Time{}
	}
	return p
}

// An Outcome is the result of one reconcile of a cluster.
type Outcome struct {
	// Digest is that of the manifests at the head. Part is set if the reconcile has applied only some of their edits.
	Cluster, Digest string
	Part            *desired.Cluster
	// Done is true if nothing is left to change or to validate. Applied is also true if only drift or routine replacements are left.
	Done, Applied bool
	// NeededSlot and Begun are as in [Request]. They stand in for a lost record.
	NeededSlot rules.Slot
	Begun      bool

	// AtWork is true if the reconcile has applied a plan, or is finishing a node although its plan is blocked.
	AtWork bool
	// IsRolling is true while a rollout is unfinished, also one of earlier manifests.
	IsRolling bool
	// Locked is true if another process holds the cluster's lease, as after a failover. Only its health is known then.
	Locked bool
	// WaitsForOthers is true if the plan waits for another cluster.
	WaitsForOthers bool
	// Paused is true if the cluster is paused, by a commit or by a command.
	Paused bool
	// Halted is true if a rollout has halted. It may be that of an earlier change.
	Halted bool
	// NeedsPerson is true if the work cannot continue: it has halted, failed or stalled, or its plan is refused.
	NeedsPerson bool
	// Blocker explains that, or whatever else but its health keeps the cluster from proving a change.
	Blocker string

	// UnhealthyReason explains why the cluster does not count as healthy. It is empty for a healthy cluster.
	UnhealthyReason string
	// Transient is true if UnhealthyReason is expected to clear by itself, such as booting instances or an unreachable AWS API.
	Transient bool

	// Edits is nil unless the cluster's own record tells its edits apart.
	Edits *EditLog
	// Stopped is true if the cluster is scaled to zero. AwaitsPerson is true if it is blocked or paused.
	Stopped, AwaitsPerson bool

	// Images are the AMIs of the manifests, without the times of their soaks. It is nil if the reconcile has no plan, or if the
	// manifests have not been allowed to proceed, so that their AMIs may still change.
	Images []rules.Image
	// Launches has what the groups launch, and what the present nodes have run of that. It is nil if that is unknown.
	Launches []rules.Launch
}

// Record stores the outcome of a reconcile. It returns the clusters that the caller must reconcile again: the blocked ones that may be
// able to proceed now, and those whose health a blocked one has asked for.
func (p *Promotion) Record(outcome Outcome) []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	cluster, found := p.findCluster(outcome.Cluster)
	if !found || cluster.Digest != outcome.Digest {
		return nil // the manifests have changed since this reconcile began
	}

	// Launches take more room than all else, and a cluster outside the environments comes before no other.
	if p.rulebook.Rules.EnvironmentFor(cluster.Path).Name == "" {
		outcome.Launches, outcome.Edits = nil, nil
	}

	// The work is that of the part, and the edits that have yet to be applied are those of the head.
	head := cluster.Digest
	cluster = cluster.withPart(outcome.Part)
	outcome.Digest = cluster.Digest

	before, isRecorded := p.progress[outcome.Cluster]
	if !isRecorded {
		if outcome.Locked {
			return nil
		}
		before = rebuildProgress(cluster, outcome)
	}

	now := time.Now().UTC().Round(0)
	updated := before.withWork(cluster, outcome).withHealth(outcome, now).withImages(outcome, now).withLaunches(outcome, now)
	updated.Path = cluster.Path
	updated.Proof = before.Proof.withOutcome(outcome, head, updated, updated.FailedAt.After(before.FailedAt), now)
	if outcome.Part != nil && outcome.Applied {
		updated.PartOf = head
	}
	p.setProgress(outcome.Cluster, updated)

	// Without the lease, a reconcile sees the health but not the checks. Only a later environment waits for those, because a command
	// may hold the lease for hours.
	own := p.rulebook.Rules.EnvironmentFor(cluster.Path)
	isEarlier := slices.ContainsFunc(p.rulebook.Rules.Environments, func(e rules.Environment) bool { return slices.Contains(e.After, own.Name) })
	lacksChecks := outcome.Locked && isEarlier && len(own.Health.Checks) > 0
	wasAwaited := !lacksChecks && p.looks.record(outcome, now)
	if isRecorded && updated.isEquivalentForOthers(before) && !wasAwaited {
		return p.looks.takeDue()
	}
	p.revision++
	return append(p.unblockAllExcept(outcome.Cluster), p.looks.takeDue()...)
}

// isEquivalentForOthers reports whether p and q lead to the same verdicts for all other clusters.
func (p progress) isEquivalentForOthers(q progress) bool {
	sameHealth := (p.UnhealthyReason == "") == (q.UnhealthyReason == "") && p.Healthy.Equal(q.Healthy)
	sameActivity := p.Busy == q.Busy && p.Slot == q.Slot
	sameBlocker := (p.Blocker == "") == (q.Blocker == "") && p.Paused == q.Paused
	sameFailure := p.NeedsPerson == q.NeedsPerson && p.Failed == q.Failed
	sameProofs := slices.Equal(p.Images, q.Images) && p.LaunchesOf == q.LaunchesOf && reflect.DeepEqual(p.Launches, q.Launches)
	sameEdits := p.Proof.isEquivalent(q.Proof) && p.PartOf == q.PartOf
	return p.Digest == q.Digest && sameHealth && sameActivity && sameBlocker && sameFailure && sameProofs && sameEdits
}

// rebuildProgress returns what a reconcile shows of a lost record. That includes neither an admission nor a soak.
func rebuildProgress(cluster Cluster, outcome Outcome) progress {
	var rebuilt progress
	if outcome.Begun {
		rebuilt.Busy = cluster.UnsizedDigest
	}
	if outcome.Begun || outcome.AtWork {
		rebuilt.Slot = outcome.NeededSlot
	}
	return rebuilt
}

// withWork returns the progress with the manifests, the admission and the slot that the cluster has after a reconcile.
func (p progress) withWork(cluster Cluster, outcome Outcome) progress {
	if outcome.Locked {
		return p
	}

	p.NeedsPerson = outcome.NeedsPerson
	p.Blocker = outcome.Blocker
	p.Paused = outcome.Paused && outcome.Blocker != "" && !outcome.NeedsPerson

	if outcome.Applied && p.Digest != outcome.Digest {
		p.Digest = outcome.Digest
		p.Healthy = time.Time{} // new manifests restart the soak
	}

	// An admission belongs to one change.
	if outcome.Done || !p.isBusyWith(cluster) {
		p.Busy, p.Sizes = "", nil
		p.AdmittedAt = time.Time{}
	}

	p.Failed = p.hasFailed(outcome)

	// The clusters that this one waits for may need its slot: with atOnce: 1, prod could hold the only slot and wait for staging
	// to recover, while staging's fix waits for that slot. It is kept until no node is out of service. The lack of an admission
	// must not hand a half-applied change to the next cluster, and a paused cluster cannot ask for one.
	mustYield := outcome.WaitsForOthers || (p.Busy == "" && !outcome.IsRolling && !outcome.Paused)
	if outcome.Done || (mustYield && !outcome.AtWork) {
		p.Slot = rules.NoSlot
	}
	return p
}

// hasFailed reports whether the last change that has begun counts as failed after a reconcile.
func (p progress) hasFailed(outcome Outcome) bool {
	isAdmitted := p.Busy != ""
	if isAdmitted && !outcome.Paused {
		return outcome.NeedsPerson
	}
	if !isAdmitted && outcome.Applied {
		return false
	}

	// The reconcile has not tried that change, so it cannot show that the failure is over.
	return p.Failed || outcome.Halted
}

// maxTransientDuration is how long a transient problem may last before the soak restarts. It is twice the time that kops allows
// an instance to boot.
const maxTransientDuration = 30 * time.Minute

// withHealth returns the progress with the health and the soak after a reconcile that ended at the time now.
func (p progress) withHealth(outcome Outcome, now time.Time) progress {
	// A problem that begins during a change says nothing about the change before it. An older problem goes on counting.
	isChanging := p.Digest == ""
	if isChanging && p.UnhealthyReason == "" {
		return p
	}

	isUnhealthy := outcome.UnhealthyReason != ""
	if isUnhealthy && p.UnhealthyReason == "" {
		p.UnhealthySince = now
	}

	// A short and transient problem does not restart the soak.
	lastedTooLong := !p.UnhealthySince.IsZero() && now.Sub(p.UnhealthySince) > maxTransientDuration
	if lastedTooLong || (isUnhealthy && !outcome.Transient) {
		p.Healthy = time.Time{}
		if p.FailedAt.Before(p.UnhealthySince) {
			p.FailedAt = now
		}
	}

	p.UnhealthyReason = outcome.UnhealthyReason
	if isUnhealthy {
		return p
	}

	p.UnhealthySince = time.Time{}
	if p.Healthy.IsZero() && !isChanging && p.Blocker == "" {
		p.Healthy = now
	}
	return p
}
