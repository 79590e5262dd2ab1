package commits

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// applyContext returns the context of the commit status that shows whether a commit was applied to a cluster.
func applyContext(cluster string) string { return "quorate/apply/" + cluster }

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

// postApplyStatus posts the status that shows whether a commit was applied to a cluster.
func (r *Reporter) postApplyStatus(ctx context.Context, commit, cluster string, reported applyStatus) {
	r.PostState(ctx, commit, applyContext(cluster), reported.state, reported.description())
}

// A Reconcile is one reconcile of a cluster, as the statuses see it. A cluster has one at a time.
type Reconcile struct {
	cluster    *clusterState
	want       desired.Cluster
	commit     string
	skipErr    error
	generation int
	began      time.Time
}

// Begin returns the Reconcile of a cluster at the head, commit, which is empty if Git has not been read. skipErr, if set, is why there
// are no manifests to plan. The caller must keep [Reporter.SetHead] from running between its reading of the head and this call.
func (r *Reporter) Begin(want desired.Cluster, commit string, skipErr error) Reconcile {
	r.mu.Lock()
	defer r.mu.Unlock()
	cluster := r.stateOf(want.Name)
	began := time.Now().Truncate(time.Millisecond) // as the records of rollouts have their times
	return Reconcile{cluster: cluster, want: want, commit: commit, skipErr: skipErr, generation: cluster.generation, began: began}
}

// ReportStart marks a new commit as pending for a cluster that it affects.
func (r *Reporter) ReportStart(ctx context.Context, run Reconcile) {
	if !r.shouldPostStatus(run) {
		return
	}

	run.cluster.succeededCommit = ""
	r.Post(ctx, commitstatus.Status{
		Commit:      run.commit,
		Context:     applyContext(run.want.Name),
		State:       commitstatus.Pending,
		Description: "observing AWS",
		First:       !run.cluster.hasReconciled, // keeps a result that was posted before a restart
	})
}

// ReportResult posts the commit statuses of a finished reconcile. It returns the state and the description of the cluster's apply
// status, whether or not that was posted.
func (r *Reporter) ReportResult(
	ctx context.Context, run Reconcile, result reconcile.Result, account rollouts.Account,
) (commitstatus.State, string) {
	reported := r.reportCluster(ctx, run, result, account)

	// Say that the manifests were removed while that status was being posted. Their report may have ended the pending ones already.
	isPosted := run.skipErr == nil && !result.Status.WasCutShort(ctx) && !result.Blocker.Is(condition.NewerCommit)
	if isPosted && reported.state == commitstatus.Pending && r.isRemoved(run.cluster) {
		reported = newApplyStatus(commitstatus.Failure, condition.Of(condition.ManifestGone))
		r.postApplyStatus(ctx, run.commit, run.want.Name, reported)
		r.rollUpStale.Store(true)
	}

	// The roll-up iterates over all clusters, so it is computed only if the state of one has changed.
	if !result.Status.WasCutShort(ctx) && r.rollUpStale.Swap(false) {
		r.PostRollUp(ctx)
	}

	run.cluster.hasReconciled = true
	run.cluster.lastStatusFinal = reported.state != commitstatus.Pending
	return reported.state, reported.description()
}

// reportCluster posts the cluster's own statuses, and returns its apply status.
func (r *Reporter) reportCluster(ctx context.Context, run Reconcile, result reconcile.Result, account rollouts.Account) applyStatus {
	if result.Status.WasCutShort(ctx) {
		return r.reportShutdown(ctx, run, result)
	}

	run.cluster.wait = run.cluster.wait.updated(result.Status, time.Now())
	state, text := statustext.CommitStatus(result.Status, time.Since(run.cluster.wait.since))
	reported := applyStatus{state: state, text: text}

	// Its rollout may still be waiting for something else, and would halt only much later.
	if damage := result.Watch.Damage; state == commitstatus.Pending && len(damage) > 0 && slices.Contains(account.Damaging, run.commit) {
		reported = newApplyStatus(commitstatus.Failure, damage[0])
	}

	// No later reconcile would end a pending status of a cluster that has been removed.
	removed := r.isRemoved(run.cluster)
	if removed && reported.state == commitstatus.Pending {
		reported = newApplyStatus(commitstatus.Failure, condition.Of(condition.ManifestGone))
	}

	if result.Blocker.Is(condition.NewerCommit) {
		return reported // the next reconcile reports on the newer commit; this commit keeps its status
	}
	if run.skipErr != nil {
		if run.commit != "" && !removed { // reportRemovedManifest posts the status of a removed cluster
			r.reportApply(ctx, run, reported)
		}
		return reported
	}
	return r.reportPlannedResult(ctx, run, result, account, reported)
}

// reportPlannedResult posts the apply and drift statuses of a cluster with valid manifests, and ends the pending statuses of
// earlier commits. It returns the apply status with the summary of the applied changes.
func (r *Reporter) reportPlannedResult(
	ctx context.Context, run Reconcile, result reconcile.Result, account rollouts.Account, reported applyStatus,
) applyStatus {
	reported.paused = result.Status.Reconcile.Paused
	succeeded := reported.state == commitstatus.Success

	// The summary is read from the audit log, so it is only computed for a status that is posted, and only once.
	hasSummary := succeeded && run.cluster.changeSummaryCommit == run.commit && run.cluster.changeSummary != ""
	if !r.shouldPostApplyStatus(run, reported) {
		run.cluster.changeSummary = ""
	} else if !hasSummary {
		run.cluster.changeSummary = r.summarizeChanges(ctx, run.want, reported.state, run.commit)
		run.cluster.changeSummaryCommit = run.commit
	}
	reported.summary = run.cluster.changeSummary

	run.cluster.succeededCommit = ""
	if succeeded {
		run.cluster.succeededCommit = run.commit
	}

	own := ownStatus(run.commit, result.Status, account, reported)
	r.reportApply(ctx, run, own)
	r.reportFault(ctx, run, result.Status, account, reported)
	r.reportListed(ctx, run, result.Status, account, reported)

	// A commit that no record lists may be the last of a push whose edits wait.
	isDue := reported.state != commitstatus.Pending || run.cluster.supersededBy != run.commit
	if isDue && len(result.Status.Reconcile.Change.Waiting) == 0 {
		run.cluster.supersededBy = run.commit
		r.endUnlisted(ctx, run.commit, run.want, reported, account)
	}
	r.reportDamage(ctx, run, result, account.Damaging, reported)
	r.reportDrift(ctx, run, result)
	return own
}

// reportShutdown takes the place of the statuses of a reconcile that was cut short. It tells a commit that is still pending that
// the service is stopping. A commit that already has a result keeps it.
func (r *Reporter) reportShutdown(ctx context.Context, run Reconcile, result reconcile.Result) applyStatus {
	stopping := newApplyStatus(commitstatus.Pending, condition.Of(condition.ServiceStopping))
	if run.commit == "" || run.cluster.succeededCommit == run.commit {
		return stopping
	}
	if r.isRemoved(run.cluster) || result.Blocker.Is(condition.NewerCommit) {
		return stopping // a later commit has the cluster's status
	}

	wasPending := run.cluster.hasReconciled && !run.cluster.lastStatusFinal
	if wasPending || result.Report.Acted() {
		r.reportApply(ctx, run, stopping)
		return stopping
	}

	if r.shouldPostStatus(run) {
		r.Post(ctx, commitstatus.Status{
			Commit:      run.commit,
			Context:     applyContext(run.want.Name),
			State:       stopping.state,
			Description: stopping.text,
			First:       true, // keeps a result that was posted before a restart
		})
	}
	return stopping
}

// reportApply posts the status that says whether a commit was applied to a cluster, and saves its state for the roll-up. Nothing
// is posted if the commit did not affect the cluster and its status is unchanged.
func (r *Reporter) reportApply(ctx context.Context, run Reconcile, reported applyStatus) {
	if r.shouldPostApplyStatus(run, reported) {
		r.postApplyStatus(ctx, run.commit, run.want.Name, reported)
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	// A commit that arrived during the reconcile keeps the cluster pending.
	isCurrent := run.cluster.generation == run.generation
	if !isCurrent || run.cluster.apply != reported.state {
		r.rollUpStale.Store(true)
	}
	if isCurrent {
		run.cluster.apply = reported.state
		run.cluster.text = reported.text
		run.cluster.needsPost = reported.state != commitstatus.Success
	}
}

// shouldPostApplyStatus reports whether the result of a reconcile gets a commit status. It does if it is not a success, its text
// has changed or the cluster is paused, and also if the commit affects the cluster or already has a status of it.
func (r *Reporter) shouldPostApplyStatus(run Reconcile, reported applyStatus) bool {
	r.mu.Lock()
	textChanged := run.cluster.text != "" && run.cluster.text != reported.text
	r.mu.Unlock()

	if reported.state != commitstatus.Success || textChanged || reported.paused {
		r.markPosted(run)
		return true
	}
	return r.shouldPostStatus(run)
}

// shouldPostStatus reports whether a cluster gets its own status on a commit, and remembers the commit if so. It does if
// needsPost is set, or if the commit already has a status of the cluster, which must be kept up to date.
func (r *Reporter) shouldPostStatus(run Reconcile) bool {
	r.mu.Lock()
	isDue := run.cluster.needsPost || run.cluster.postedOn == run.commit
	r.mu.Unlock()

	isOfCluster := func(posted commitstatus.Status) bool {
		return posted.Context == applyContext(run.want.Name) || posted.Context == reconcile.DriftContext(run.want.Name)
	}
	if !isDue && !slices.ContainsFunc(r.cfg.Posted.Statuses(run.commit), isOfCluster) {
		return false
	}

	r.markPosted(run)
	return true
}

// markPosted remembers that a commit has a status of the cluster.
func (r *Reporter) markPosted(run Reconcile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run.cluster.postedOn = run.commit
}

// summarizeChanges returns the prefix of a success status, such as "applied 3 changes; ", for the given commits. It returns ""
// for other states, for a deletion, or if the number is unknown. The number comes from the audit log, because the last reconcile
// of a change has an empty plan and may have run in another process.
func (r *Reporter) summarizeChanges(ctx context.Context, want desired.Cluster, state commitstatus.State, commits ...string) string {
	if state != commitstatus.Success || r.cfg.Auditor == nil || want.Policy.Deletion {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()

	changes, err := r.cfg.Auditor.Changes(ctx, want.Name, commits...)
	if err != nil {
		r.cfg.Log.Warn("cannot count the commit's changes in the audit log", "cluster", want.Name, "error", err)
		return ""
	}
	if changes == 0 {
		return "no changes; "
	}
	return "applied " + printable.Count(changes, "change") + "; "
}

// reportDrift posts the commit status that says whether AWS still matches a cluster's applied manifests. "no drift" is posted
// only once per commit, because repeating it would make the Git notes grow without bound.
func (r *Reporter) reportDrift(ctx context.Context, run Reconcile, result reconcile.Result) {
	if result.Err != nil {
		return
	}

	if why := result.Planned.KopsDrift; why.IsSet() {
		run.cluster.noDriftCommit = ""
		r.recordDrift(run, commitstatus.Failure) // a failure is always posted
		r.PostFailure(ctx, run.commit, reconcile.DriftContext(run.want.Name), commitstatus.Failure, why)
		return
	}

	report := result.Planned.Drift
	if report == nil || result.Planned.Plan.IsTeardown() {
		return
	}
	isApplied := report.PreviouslyApplied || result.Status.Reconcile.Finished
	if !isApplied && !result.Planned.ReportedDrift().IsSet() {
		return
	}

	state, text := report.Status(run.want.Name)
	if shouldPost := r.recordDrift(run, state); !shouldPost {
		return
	}
	switch {
	case state != commitstatus.Success:
		run.cluster.noDriftCommit = ""
	case run.cluster.noDriftCommit == run.commit:
		return
	default:
		run.cluster.noDriftCommit = run.commit
	}

	r.PostState(ctx, run.commit, reconcile.DriftContext(run.want.Name), state, text)
}

// recordDrift saves a cluster's drift state for the commit status that summarizes all clusters, and reports whether the drift
// status should be posted on the commit.
func (r *Reporter) recordDrift(run Reconcile, state commitstatus.State) bool {
	r.mu.Lock()
	previous := run.cluster.drift
	if state != previous {
		r.rollUpStale.Store(true)
	}
	run.cluster.drift = state
	r.mu.Unlock()

	// Drift is posted on any commit, and so is its end.
	if worseState(previous, state) != commitstatus.Success {
		r.markPosted(run)
		return true
	}
	return r.shouldPostStatus(run)
}

// A waitState records what consecutive reconciles of a cluster have been waiting for, and since when.
type waitState struct {
	reason condition.Condition
	since  time.Time
}

// updated returns the state after another reconcile has ended. The start time is reset if the reason has changed.
func (w waitState) updated(current status.Status, now time.Time) waitState {
	why := current.SyncReason()
	if w.since.IsZero() || !why.IsSame(w.reason) {
		return waitState{reason: why, since: now}
	}
	return w
}
