package sync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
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

	if result.Hold.Is(condition.NewerCommit) {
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
	if cr.set.isRemoved(managed) || result.Hold.Is(condition.NewerCommit) {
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

// reportUnreadable logs and posts why the manifests of a commit cannot be read, and returns that as a condition.
func (cr *commitReporter) reportUnreadable(ctx context.Context, commit string, err error) condition.Condition {
	cr.cfg.Log.Error("cannot read the manifests", "commit", commit, "error", err)

	name := "quorate/manifests"
	why := condition.Of(condition.CommitUnreadable, "why", err)
	if errors.Is(err, gitrepo.ErrPathMissing) {
		name = cr.rollUpContext() // this summary status is replaced once --path is corrected
		why = condition.Of(condition.FolderMissing, "path", cr.cfg.Path)
	}
	cr.poster.postFailure(ctx, commit, name, commitstatus.Error, why)
	return why
}

const manifestsPrefix = "quorate/manifests/"

// manifestsContext returns the context of the commit status for the manifests at a path.
func manifestsContext(path string) string { return manifestsPrefix + statusContext(path) }

// reportManifests posts a status for each unit that is invalid or has become valid again.
func (cr *commitReporter) reportManifests(ctx context.Context, commit string, old, units map[string]manifests.Unit) {
	for _, path := range slices.Sorted(maps.Keys(units)) {
		problems := units[path].Errors()
		for _, problem := range problems {
			cr.cfg.Log.Error("a manifest is invalid", "at", problem.String())
		}

		switch {
		case len(problems) > 0:
			why := condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(problems))
			cr.poster.postFailure(ctx, commit, manifestsContext(path), commitstatus.Failure, why)
		case len(old[path].Errors()) > 0:
			cr.poster.postStatus(ctx, commitstatus.Status{
				Commit:      commit,
				Context:     manifestsContext(path),
				State:       commitstatus.Success,
				Description: "the manifests are valid",
			})
		}
	}
}

// reportRemovals reports the clusters whose manifests a commit has removed. members are the clusters to manage from now on.
func (cr *commitReporter) reportRemovals(
	ctx context.Context, commit string, old, units map[string]manifests.Unit, members map[string]managedCluster,
) {
	before := manifests.Clusters(old)
	cr.set.mu.Lock()
	for name, managed := range cr.set.clusters {
		if _, described := before[name]; !described {
			before[name] = managed.want // its manifests were invalid, or could not be read
		}
	}
	cr.set.mu.Unlock()

	current := manifests.Clusters(units)
	oldPaths := manifests.Paths(old)
	isInvalid := func(path string) bool { return len(units[path].Errors()) > 0 }
	for name, cluster := range before {
		if _, described := current[name]; described {
			continue
		}
		if next, isMember := members[name]; isMember && !errors.Is(next.skipErr, errManifestGone) {
			continue
		}
		if slices.ContainsFunc(oldPaths[name], isInvalid) {
			continue // invalid manifests may still describe the cluster
		}
		cr.startRemovalReport(ctx, commit, cluster)
	}
}

// statusContext turns a path into a part of a status context, which must not contain spaces or unprintable characters.
func statusContext(path string) string {
	if path == "" || path == "." {
		return "root"
	}
	return strings.Map(func(r rune) rune {
		if r == ' ' || !printable.IsPrintable(r) {
			return '_'
		}
		return r
	}, path)
}

// reportDrift posts the commit status that says whether AWS still matches a cluster's applied manifests. "no drift" is posted
// only once per commit, because repeating it would make the Git notes grow without bound.
func (cr *commitReporter) reportDrift(
	ctx context.Context, managed *managedCluster, commit string, want desired.Cluster, result reconcile.Result,
) {
	if why := result.Planned.KopsDrift; why.IsSet() && result.Err == nil {
		managed.noDriftCommit = ""
		cr.recordDrift(managed, want.Name, commit, commitstatus.Failure) // a failure is always posted
		cr.poster.postStatus(ctx, commitstatus.Status{
			Commit:      commit,
			Context:     reconcile.DriftContext(want.Name),
			State:       commitstatus.Failure,
			Description: commitstatus.Describe(why),
		})
		return
	}

	report := result.Planned.Drift
	if result.Err != nil {
		return
	}
	if report == nil || result.Planned.Plan.IsTeardown() {
		return
	}
	isApplied := report.PreviouslyApplied || result.Status.Applied
	if !isApplied && !result.Planned.ReportedDrift().IsSet() {
		return
	}

	state, text := report.Status(want.Name)
	if shouldPost := cr.recordDrift(managed, want.Name, commit, state); !shouldPost {
		return
	}
	switch {
	case state != commitstatus.Success:
		managed.noDriftCommit = ""
	case managed.noDriftCommit == commit:
		return
	default:
		managed.noDriftCommit = commit
	}

	cr.poster.postStatus(ctx, commitstatus.Status{
		Commit:      commit,
		Context:     reconcile.DriftContext(want.Name),
		State:       state,
		Description: text,
	})
}

// recordDrift saves a cluster's drift state for the commit status that summarizes all clusters, and reports whether the drift
// status should be posted on the commit.
func (cr *commitReporter) recordDrift(managed *managedCluster, name, commit string, state commitstatus.State) bool {
	cr.set.mu.Lock()
	previous := managed.status.drift
	if state != previous {
		cr.rollUpStale.Store(true)
	}
	managed.status.drift = state
	cr.set.mu.Unlock()

	// Drift is posted on any commit, and so is its end.
	if worseState(previous, state) != commitstatus.Success {
		cr.markPosted(managed, commit)
		return true
	}
	return cr.shouldPostStatus(managed, name, commit)
}
