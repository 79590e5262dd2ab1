package sync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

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
