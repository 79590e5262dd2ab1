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

// reportResult posts the commit statuses of a reconcile. It returns the state and the text of the cluster's apply status.
func (cr *commitReporter) reportResult(
	ctx context.Context, managed *managedCluster, t task, result reconcile.Result,
) (commitstatus.State, string) {
	if wasCutShort(ctx, result) {
		return commitstatus.Pending, cr.reportShutdown(ctx, managed, t, result)
	}

	managed.wait = managed.wait.updated(result.Status, time.Now())
	state, text := statustext.CommitStatus(result.Status, time.Since(managed.wait.since))

	gone := cr.set.isRemoved(managed)
	if state == commitstatus.Pending && gone {
		state = commitstatus.Failure
		text = commitstatus.Describe(condition.Of(condition.ManifestGone))
	}

	if result.Hold.Code == condition.NewerCommit {
		return state, text // the next reconcile reports on the newer commit; this commit keeps its status
	}
	if t.skipErr != nil {
		if t.commit != "" && !gone { // reportRemovedManifest posts the status of a removed cluster
			cr.reportApply(ctx, managed, t, false, state, "", text)
		}
		return state, text
	}
	return state, cr.reportPlannedResult(ctx, managed, t, result, state, text)
}

// reportPlannedResult posts the apply and drift statuses of a cluster with valid manifests, and ends the pending statuses of
// earlier commits. It returns text, prefixed with the summary of the applied changes.
func (cr *commitReporter) reportPlannedResult(
	ctx context.Context, managed *managedCluster, t task, result reconcile.Result, state commitstatus.State, text string,
) string {
	want := t.cluster
	commit := t.commit
	paused := result.Status.Reconcile.Paused

	// A repeated success reuses the summary.
	if !cr.shouldPostApplyStatus(managed, t, paused, state, text) {
		managed.changeSummary = "" // no status is posted, so the audit log need not be read
	} else if state != commitstatus.Success || managed.changeSummaryCommit != commit || managed.changeSummary == "" {
		managed.changeSummary = cr.summarizeChanges(ctx, want, state, commit)
		managed.changeSummaryCommit = commit
	}

	managed.succeededCommit = ""
	if state == commitstatus.Success {
		managed.succeededCommit = commit
	}

	cr.reportApply(ctx, managed, t, paused, state, managed.changeSummary, text)
	if state != commitstatus.Pending || managed.supersededBy != commit {
		managed.supersededBy = commit
		cr.endPending(ctx, commit, want, state, text)
	}
	cr.reportDrift(ctx, managed, commit, want, result)
	return managed.changeSummary + text
}

// reportShutdown takes the place of the statuses of a reconcile that was cut short. It tells a commit that is still pending that
// the service is stopping, and returns that text. A commit that already has a result keeps it.
func (cr *commitReporter) reportShutdown(ctx context.Context, managed *managedCluster, t task, result reconcile.Result) string {
	text := commitstatus.Describe(condition.Of(condition.ServiceStopping))
	if t.commit == "" || managed.succeededCommit == t.commit {
		return text
	}
	if cr.set.isRemoved(managed) || result.Hold.Code == condition.NewerCommit {
		return text // a later commit has the cluster's status
	}

	wasPending := managed.hasReconciled && !managed.lastStatusFinal
	if wasPending || result.Report.Acted() {
		cr.reportApply(ctx, managed, t, false, commitstatus.Pending, "", text)
		return text
	}

	if cr.shouldPostStatus(managed, t.cluster.Name, t.commit, false) {
		cr.poster.postStatus(ctx, commitstatus.Status{
			Commit:      t.commit,
			Context:     applyContext(t.cluster.Name),
			State:       commitstatus.Pending,
			Description: text,
			First:       true, // keeps a result that was posted before a restart
		})
	}
	return text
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

// reportManifests posts a status for each unit that is invalid or has become valid again. It also reports the clusters whose
// manifests were removed.
func (cr *commitReporter) reportManifests(
	ctx context.Context, commit string, old, units map[string]manifests.Unit, members map[string]managedCluster,
) {
	for _, path := range slices.Sorted(maps.Keys(units)) {
		status := commitstatus.Status{
			Commit:      commit,
			Context:     manifestsContext(path),
			State:       commitstatus.Success,
			Description: "the manifests are valid",
		}
		if refused := units[path].Errors(); len(refused) > 0 {
			status.State, status.Description = commitstatus.Failure,
				commitstatus.Describe(condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(refused)))
			for _, p := range refused {
				cr.cfg.Log.Error("problem", "at", p.String())
			}
		} else if len(old[path].Errors()) == 0 {
			continue // it is still valid, so there is nothing new to post
		}
		cr.poster.postStatus(ctx, status)
	}

	current := manifests.Clusters(units)
	before := manifests.Clusters(old)
	cr.set.mu.Lock()
	for name, m := range cr.set.clusters {
		if _, described := before[name]; !described {
			before[name] = m.want // its manifests were invalid, or could not be read
		}
	}
	cr.set.mu.Unlock()

	paths := manifests.Paths(old)
	for name, c := range before {
		_, described := current[name]
		next, stillManaged := members[name]
		stillManaged = stillManaged && !errors.Is(next.skipErr, errManifestGone)
		// Invalid manifests may still describe the cluster.
		invalid := slices.ContainsFunc(paths[name], func(path string) bool { return len(units[path].Errors()) > 0 })
		if !described && !stillManaged && !invalid {
			cr.startRemovalReport(ctx, commit, c)
		}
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
		cr.recordDrift(managed, want.Name, commit, commitstatus.Failure)
		cr.poster.postStatus(ctx, commitstatus.Status{
			Commit:      commit,
			Context:     reconcile.DriftContext(want.Name),
			State:       commitstatus.Failure,
			Description: commitstatus.Describe(why),
		})
		return
	}

	report := result.Planned.Drift
	if result.Err != nil || report == nil || result.Planned.Plan.IsTeardown() {
		return
	}
	isApplied := report.PreviouslyApplied || result.Status.Applied
	if !isApplied && !result.Planned.ReportedDrift().IsSet() {
		return
	}

	state, text := report.Status(want.Name)
	if !cr.recordDrift(managed, want.Name, commit, state) {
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
func (cr *commitReporter) recordDrift(m *managedCluster, name, commit string, state commitstatus.State) bool {
	cr.set.mu.Lock()
	noteworthy := worseState(m.status.drift, state) != commitstatus.Success
	if m.status.drift != state {
		cr.rollUpStale.Store(true)
	}
	m.status.drift = state
	cr.set.mu.Unlock()
	return cr.shouldPostStatus(m, name, commit, noteworthy)
}
