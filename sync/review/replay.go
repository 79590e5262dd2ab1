package review

import (
	"context"

	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
)

// A queueReplay is the result of merging the pull requests of a merge group into its base, one after the other.
type queueReplay struct {
	// isGenuine is true if the group has the manifests and rules that result.
	isGenuine bool
	// differences has the result of [digestDifference] for each pull request at its place in the queue, by number.
	differences map[int]string
}

// replayQueue compares a merge group with its pull requests, which are in the order of the queue.
func (l *loader) replayQueue(ctx context.Context, group host.PullRequest, pulls []host.PullRequest) (queueReplay, error) {
	for _, pr := range append([]host.PullRequest{group}, pulls...) {
		if err := l.fetchRef(ctx, pr.HeadRef, pr.Head); err != nil {
			return queueReplay{}, err
		}
	}

	kops := l.kopsFor(ctx, group)
	commit := group.BaseCommit
	expected, err := l.readFiles(commit, kops)
	if err != nil {
		return queueReplay{}, err
	}

	differences := map[int]string{}
	for _, pr := range pulls {
		before := expected
		if commit, expected, err = l.readMerge(commit, pr.Head, kops); err != nil {
			return queueReplay{}, err
		}
		differences[pr.Number] = digestDifference(before, expected)
	}

	_, queued, err := l.readMerge(group.BaseCommit, group.Head, kops)
	if err != nil {
		return queueReplay{}, err
	}
	return queueReplay{isGenuine: digestChangedFiles(expected, queued) == "", differences: differences}, nil
}

// readMerge merges head into base, and reads the result.
func (l *loader) readMerge(base, head string, kops manifests.Kops) (commit string, _ commitFiles, _ error) {
	merged, err := l.cfg.Repository.Merge(base, head)
	if err != nil {
		return "", commitFiles{}, err
	}

	files, err := l.readFiles(merged.Commit, kops)
	return merged.Commit, files, err
}

// readFiles reads the manifests and the rules of a commit.
func (l *loader) readFiles(commit string, kops manifests.Kops) (commitFiles, error) {
	units, err := l.readUnitsAt(commit, kops)
	if err != nil {
		return commitFiles{}, err
	}
	return l.withRulesAt(commit, units)
}
