package sync

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/view/statustext"
)

// A commitReporter decides which statuses a commit gets, and posts them.
type commitReporter struct {
	cfg       controllerConfig
	set       *clusterSet
	poster    *statusPoster
	manifests *manifests.Reader
	tasks     *sync.WaitGroup
	digests   digestCache
	// removing has the clusters whose removal has not been posted yet. It is guarded by set.mu.
	removing map[string]bool

	// rollUpMu guards rollUp, the last posted commit status that summarizes all clusters. It is locked before set.mu.
	rollUpMu sync.Mutex
	rollUp   commitstatus.Status
	// rollUpStale is set when a reconcile has changed a state that rollUp summarizes.
	rollUpStale atomic.Bool
}

// An applyStatus is what the commit status quorate/apply/CLUSTER says.
type applyStatus struct {
	state commitstatus.State
	text  string
	// summary, such as "applied 3 changes; ", comes before the text of a success.
	summary string
	// paused is set if the cluster is paused. The status is then posted even on a commit that does not affect the cluster.
	paused bool
}

func newApplyStatus(state commitstatus.State, why condition.Condition) applyStatus {
	return applyStatus{state: state, text: commitstatus.Describe(why)}
}

func (s applyStatus) description() string { return s.summary + s.text }

// reportStart marks a new commit as pending for a cluster that it affects.
func (cr *commitReporter) reportStart(ctx context.Context, managed *managedCluster, t task) {
	if !cr.shouldPostStatus(managed, t.cluster.Name, t.commit) {
		return
	}

	managed.succeededCommit = ""
	cr.poster.postStatus(ctx, commitstatus.Status{
		Commit:      t.commit,
		Context:     applyContext(t.cluster.Name),
		State:       commitstatus.Pending,
		Description: "observing AWS",
		First:       !managed.hasReconciled, // keeps a result that was posted before a restart
	})
}

// reportResult posts the commit statuses of a reconcile. It returns the cluster's apply status, whether or not that was posted.
func (cr *commitReporter) reportResult(ctx context.Context, managed *managedCluster, t task, result reconcile.Result) applyStatus {
	if wasCutShort(ctx, result) {
		return cr.reportShutdown(ctx, managed, t, result)
	}

	managed.wait = managed.wait.updated(result.Status, time.Now())
	state, text := statustext.CommitStatus(result.Status, time.Since(managed.wait.since))
	reported := applyStatus{state: state, text: text}

	// No later reconcile would end a pending status of a cluster that has been removed.
	removed := cr.set.isRemoved(managed)
	if removed && reported.state == commitstatus.Pending {
		reported = newApplyStatus(commitstatus.Failure, condition.Of(condition.ManifestGone))
	}

	if result.Blocker.Is(condition.NewerCommit) {
		return reported // the next reconcile reports on the newer commit; this commit keeps its status
	}
	if t.skipErr != nil {
		if t.commit != "" && !removed { // reportRemovedManifest posts the status of a removed cluster
			cr.reportApply(ctx, managed, t, reported)
		}
		return reported
	}
	return cr.reportPlannedResult(ctx, managed, t, result, reported)
}

// reportPlannedResult posts the apply and drift statuses of a cluster with valid manifests, and ends the pending statuses of
// earlier commits. It returns the apply status with the summary of the applied changes.
func (cr *commitReporter) reportPlannedResult(
	ctx context.Context, managed *managedCluster, t task, result reconcile.Result, reported applyStatus,
) applyStatus {
	reported.paused = result.Status.Reconcile.Paused
	succeeded := reported.state == commitstatus.Success

	// The summary is read from the audit log, so it is only computed for a status that is posted, and only once.
	hasSummary := succeeded && managed.changeSummaryCommit == t.commit && managed.changeSummary != ""
	if !cr.shouldPostApplyStatus(managed, t, reported) {
		managed.changeSummary = ""
	} else if !hasSummary {
		managed.changeSummary = cr.summarizeChanges(ctx, t.cluster, reported.state, t.commit)
		managed.changeSummaryCommit = t.commit
	}
	reported.summary = managed.changeSummary

	managed.succeededCommit = ""
	if succeeded {
		managed.succeededCommit = t.commit
	}

	cr.reportApply(ctx, managed, t, reported)
	if reported.state != commitstatus.Pending || managed.supersededBy != t.commit {
		managed.supersededBy = t.commit
		cr.endPending(ctx, t.commit, t.cluster, reported)
	}
	cr.reportDrift(ctx, managed, t.commit, t.cluster, result)
	return reported
}

// reportShutdown takes the place of the statuses of a reconcile that was cut short. It tells a commit that is still pending that
// the service is stopping. A commit that already has a result keeps it.
func (cr *commitReporter) reportShutdown(ctx context.Context, managed *managedCluster, t task, result reconcile.Result) applyStatus {
	stopping := newApplyStatus(commitstatus.Pending, condition.Of(condition.ServiceStopping))
	if t.commit == "" || managed.succeededCommit == t.commit {
		return stopping
	}
	if cr.set.isRemoved(managed) || result.Blocker.Is(condition.NewerCommit) {
		return stopping // a later commit has the cluster's status
	}

	wasPending := managed.hasReconciled && !managed.lastStatusFinal
	if wasPending || result.Report.Acted() {
		cr.reportApply(ctx, managed, t, stopping)
		return stopping
	}

	if cr.shouldPostStatus(managed, t.cluster.Name, t.commit) {
		cr.poster.postStatus(ctx, commitstatus.Status{
			Commit:      t.commit,
			Context:     applyContext(t.cluster.Name),
			State:       stopping.state,
			Description: stopping.text,
			First:       true, // keeps a result that was posted before a restart
		})
	}
	return stopping
}

// reportApply posts the status that says whether a commit was applied to a cluster, and saves its state for the roll-up. Nothing
// is posted if the commit did not affect the cluster and its status is unchanged.
func (cr *commitReporter) reportApply(ctx context.Context, managed *managedCluster, t task, reported applyStatus) {
	if cr.shouldPostApplyStatus(managed, t, reported) {
		cr.poster.postApplyStatus(ctx, t.commit, t.cluster.Name, reported)
	}

	cr.set.mu.Lock()
	defer cr.set.mu.Unlock()

	// A commit that arrived during the reconcile keeps the cluster pending.
	isCurrent := managed.status.generation == t.generation
	if !isCurrent || managed.status.apply != reported.state {
		cr.rollUpStale.Store(true)
	}
	if isCurrent {
		managed.status.apply = reported.state
		managed.status.text = reported.text
		managed.status.needsPost = reported.state != commitstatus.Success
	}
}

// shouldPostApplyStatus reports whether the result of a reconcile gets a commit status. It does if it is not a success, its text
// has changed or the cluster is paused, and also if the commit affects the cluster or already has a status of it.
func (cr *commitReporter) shouldPostApplyStatus(managed *managedCluster, t task, reported applyStatus) bool {
	cr.set.mu.Lock()
	textChanged := managed.status.text != "" && managed.status.text != reported.text
	cr.set.mu.Unlock()

	if reported.state != commitstatus.Success || textChanged || reported.paused {
		cr.markPosted(managed, t.commit)
		return true
	}
	return cr.shouldPostStatus(managed, t.cluster.Name, t.commit)
}

// shouldPostStatus reports whether a cluster gets its own status on a commit, and remembers the commit if so. It does if
// needsPost is set, or if the commit already has a status of the cluster, which must be kept up to date.
func (cr *commitReporter) shouldPostStatus(managed *managedCluster, name, commit string) bool {
	cr.set.mu.Lock()
	isDue := managed.status.needsPost || managed.status.postedOn == commit
	cr.set.mu.Unlock()

	isOfCluster := func(posted commitstatus.Status) bool {
		return posted.Context == applyContext(name) || posted.Context == reconcile.DriftContext(name)
	}
	if !isDue && !slices.ContainsFunc(cr.cfg.Statuses(commit), isOfCluster) {
		return false
	}

	cr.markPosted(managed, commit)
	return true
}

// markPosted remembers that a commit has a status of the cluster.
func (cr *commitReporter) markPosted(managed *managedCluster, commit string) {
	cr.set.mu.Lock()
	defer cr.set.mu.Unlock()
	managed.status.postedOn = commit
}

// summarizeChanges returns the prefix of a success status, such as "applied 3 changes; ", for the given commits. It returns ""
// for other states, for a deletion, or if the number is unknown. The number comes from the audit log, because the last reconcile
// of a change has an empty plan and may have run in another process.
func (cr *commitReporter) summarizeChanges(ctx context.Context, want desired.Cluster, state commitstatus.State, commits ...string) string {
	if state != commitstatus.Success || cr.cfg.Auditor == nil || want.Policy.Deletion {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()

	changes, err := cr.cfg.Auditor.Changes(ctx, want.Name, commits...)
	if err != nil {
		cr.cfg.Log.Warn("cannot count the commit's changes in the audit log", "cluster", want.Name, "error", err)
		return ""
	}
	if changes == 0 {
		return "no changes; "
	}
	return "applied " + printable.Count(changes, "change") + "; "
}
