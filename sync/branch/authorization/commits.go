package authorization

import (
	"context"
	"slices"

	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// A CommitQuery asks how a cluster's manifests got from one commit to a later one.
type CommitQuery struct {
	Cluster, Base, Head string
	// Paths are the files and folders that the head has them in, and StateStore is that of the head's rules.
	Paths      []string
	StateStore string
}

// ListCommits answers a query from the mirror, and asks the Git host which commits belong together. It is safe for concurrent use. The
// history is zero if the head does not descend from the base. If only the host fails, all commits count as one merge, beside the error.
func (c *Check) ListCommits(ctx context.Context, query CommitQuery) (edits.History, error) {
	pass := &Pass{check: c, head: query.Head, Rules: rules.Rules{StateStore: query.StateStore}}
	w := walk{Pass: pass, key: query.Cluster, paths: query.Paths, authorizedRules: []versionAt{{}}}

	found, err := w.readRange(query.Base, query.Head)
	if err != nil || !found.isWhole {
		return edits.History{}, err
	}
	base, err := w.readVersion(query.Base)
	if base == nil {
		return edits.History{}, err
	}
	w.paths = append(slices.Clip(w.paths), folderOf(base.Cluster.File))
	commits, err := w.listCommits(found.steps, *base)
	if err != nil {
		return edits.History{}, err
	}

	merges := commits
	if len(commits) > 1 {
		merges, err = w.joinByPull(ctx, commits)
	}

	history := edits.History{Base: base.Cluster}
	for _, commit := range commits {
		endsMerge := slices.ContainsFunc(merges, func(m merge) bool { return m.commit == commit.commit })
		history.Commits = append(history.Commits, edits.Commit{Hash: commit.commit, Cluster: commit.after.Cluster, JoinsNext: !endsMerge})
	}
	return history, err
}
