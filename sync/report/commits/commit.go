package commits

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/filetree"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// ReportUnreadable logs and posts why the manifests of a commit cannot be read, and returns that as a condition.
func (r *Reporter) ReportUnreadable(ctx context.Context, commit string, err error) condition.Condition {
	r.cfg.Log.Error("cannot read the manifests", "commit", commit, "error", err)

	name := "quorate/manifests"
	why := condition.Of(condition.CommitUnreadable, "why", err)
	if errors.Is(err, filetree.ErrPathMissing) {
		name = r.rollUpContext() // this summary status is replaced once --path is corrected
		why = condition.Of(condition.FolderMissing, "path", r.cfg.Manifests.Path)
	}
	r.PostFailure(ctx, commit, name, commitstatus.Error, why)
	return why
}

const manifestsPrefix = "quorate/manifests/"

// manifestsContext returns the context of the commit status for the manifests at a path.
func manifestsContext(path string) string { return manifestsPrefix + statusContext(path) }

// ReportManifests posts a status for each unit that is invalid or has become valid again. causes has, by path, the commits that have
// broken the invalid ones.
func (r *Reporter) ReportManifests(
	ctx context.Context, commit string, old, units map[string]manifests.Unit, causes map[string][]status.Cause,
) {
	for _, path := range slices.Sorted(maps.Keys(units)) {
		problems := units[path].Errors()
		for _, problem := range problems {
			r.cfg.Log.Error("a manifest is invalid", "at", problem.String())
		}

		switch {
		case len(problems) > 0:
			why := condition.Of(condition.ManifestInvalid, "why", desired.SummarizeProblems(problems))
			broken := status.Status{Commit: commit, Conditions: []condition.Condition{why}}.WithCauses(causes[path])
			r.PostFailure(ctx, commit, manifestsContext(path), commitstatus.Failure, why.Prefix(statustext.CausePrefix(broken)))
		case len(old[path].Errors()) > 0:
			r.PostState(ctx, commit, manifestsContext(path), commitstatus.Success, "the manifests are valid")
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

// rulesContext is the context of the commit status about the rules in quorate.yaml.
const rulesContext = "quorate/rules"

// ReportUnreadableRules logs and posts why the rules of a commit cannot be read, and returns that as a condition.
func (r *Reporter) ReportUnreadableRules(ctx context.Context, commit string, err error) condition.Condition {
	r.cfg.Log.Error("cannot read the rules", "commit", commit, "error", err)

	why := condition.Of(condition.CommitUnreadable, "why", err)
	r.PostFailure(ctx, commit, rulesContext, commitstatus.Error, why)
	return why
}

// ReportHeldRules posts why the rules of a commit are not in force.
func (r *Reporter) ReportHeldRules(ctx context.Context, commit string, why condition.Condition) {
	r.cfg.Log.Warn("the rules of the head are not in force", "commit", commit, "reason", why.String())

	state := commitstatus.Error
	if why.Who.IsPerson() {
		state = commitstatus.Failure
	}
	r.PostFailure(ctx, commit, rulesContext, state, why)
}

// ReportRules posts a status if the rules of a commit are invalid or new. unenforced, if set, is why the Git host may not enforce the
// approvals that they ask for.
func (r *Reporter) ReportRules(ctx context.Context, commit string, rulebook promotion.Rulebook, isNew bool, unenforced condition.Condition) {
	switch {
	case len(rulebook.Problems) > 0:
		r.PostFailure(ctx, commit, rulesContext, commitstatus.Failure, rulebook.InvalidReason())
	case unenforced.IsSet():
		r.cfg.Log.Warn("approvals may not be enforced", "why", unenforced.String(), "code", unenforced.Code)
		r.PostState(ctx, commit, rulesContext, commitstatus.Success, commitstatus.Describe(unenforced.Prefix("warning: ")))
	case isNew:
		r.PostState(ctx, commit, rulesContext, commitstatus.Success, rulebook.Summary())
	}
}

// ReportOverride posts a status if a user has overridden the rules for a reconcile.
func (r *Reporter) ReportOverride(ctx context.Context, commit string, result reconcile.Result) {
	if result.Override == "" || result.Status.Reconcile.Gated {
		return
	}

	r.PostState(ctx, commit, rulesContext, commitstatus.Success, result.Verdict.Reason.String())
	r.rollUpStale.Store(true)
}

// StartRemovalReport posts the commit status of a cluster whose manifests were removed. It does so in the background, because it
// may have to ask AWS. The status that summarizes all clusters stays pending until then.
func (r *Reporter) StartRemovalReport(ctx context.Context, commit string, cluster desired.Cluster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removing[cluster.Name] = commit
	if state := r.clusters[cluster.Name]; state != nil {
		state.removed = true // before the pending statuses are ended, so that a running reconcile ends the one that it posts later
	}

	r.removalReports.Go(func() {
		ctx, report := watchdog.Begin(ctx, "removed clusters")
		defer report.End()

		r.reportRemovedManifest(ctx, commit, cluster)

		r.mu.Lock()
		delete(r.removing, cluster.Name)
		r.mu.Unlock()
		r.PostRollUp(ctx)
	})
}

// Wait returns once the reports of [Reporter.StartRemovalReport] have ended.
func (r *Reporter) Wait() { r.removalReports.Wait() }

// reportRemovedManifest posts the status of a cluster whose manifests were removed from the branch. It is a success only if the
// cluster had been deleted before.
func (r *Reporter) reportRemovedManifest(ctx context.Context, commit string, cluster desired.Cluster) {
	var reported applyStatus
	if cluster.Policy.Deletion {
		reported = r.checkDeletion(ctx, cluster)
		r.cfg.Log.Info("the manifest of a cluster that was marked for deletion was removed",
			"cluster", cluster.Name,
			"commit", commit,
			"text", reported.text,
		)
	} else {
		reported = newApplyStatus(commitstatus.Failure, condition.Of(condition.ManifestGone))
		r.cfg.Log.Warn("a cluster's manifest was removed; nothing is destroyed", "cluster", cluster.Name, "commit", commit)
	}

	r.postApplyStatus(ctx, commit, cluster.Name, reported)
	r.endUnlisted(ctx, commit, cluster, reported, rollouts.Account{})
}

// checkDeletion asks AWS whether the deletion of a cluster has finished, and returns the status to post.
func (r *Reporter) checkDeletion(ctx context.Context, cluster desired.Cluster) applyStatus {
	planned, err := r.cfg.Plan(ctx, cluster)
	if err != nil {
		why := apply.ReasonOf(err).Prefix("its manifest is gone, and whether its deletion was finished is unknown: ")
		return newApplyStatus(commitstatus.Error, why)
	}
	if planned.IsDeleted() {
		return applyStatus{state: commitstatus.Success, text: reconcile.DescribeLeftovers(planned.State.Leftovers)}
	}

	return newApplyStatus(commitstatus.Failure, condition.Of(condition.DeletionUnfinished,
		"resources", printable.Count(len(planned.Plan.Changes), "resource"),
		"instances", printable.Count(len(planned.Plan.Instances), "instance"),
	))
}
