package authorization

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/sync/git/gitrepo"
)

// A merge is what one pull request or one pushed commit has done to a cluster, or to the rules.
type merge struct {
	before, after Version
	// parent is the commit before its first, or "". commit is its last that changes the version.
	parent, commit string
	// pull is the pull request that the Git host names, or zero.
	pull int
	// sides are the other parents, if it is a merge commit. later are the commits that follow it on the branch, up to the next merge commit.
	sides, later []string
}

// A commitRange has the commits from one that is authorized to a later one, oldest first.
type commitRange struct {
	steps []gitrepo.Step
	// isWhole is set if the steps begin at the first of those commits. After a force push, they begin where the two have parted.
	isWhole bool
}

// readRange returns the range between two commits. It has no steps if the mirror lacks base, or if there are too many.
func (p *Pass) readRange(base, tip string) (commitRange, error) {
	return p.ranges.get(base+" "+tip, func() (commitRange, error) {
		if base == tip {
			return commitRange{isWhole: true}, nil
		}

		history := p.check.cfg.History
		found, err := history.FindLine(base, tip)
		if err != nil || (found.IsZero() && base != "") {
			return commitRange{}, err
		}

		steps, err := history.ListSteps(found, tip)
		if errors.Is(err, gitrepo.ErrTooLarge) {
			return commitRange{}, nil
		}
		return commitRange{steps: steps, isWhole: found.ReachesBase || base == ""}, err
	})
}

// hasCommitsFor reports whether a commit between since and the head is known to have changed one of the paths.
func (p *Pass) hasCommitsFor(paths []string, since string) bool {
	found, _ := p.readRange(since, p.head) // without it, the caller goes by the two ends
	return found.isWhole && slices.ContainsFunc(found.steps, func(step gitrepo.Step) bool { return containsAny(paths, step.Paths) })
}

// listCommits returns a merge for each commit of a range that changes the version. To miss one only joins two differences into one.
func (w *walk) listCommits(steps []gitrepo.Step, before Version) ([]merge, error) {
	var merges []merge
	for i, step := range steps {
		if !containsAny(w.paths, step.Paths) {
			continue
		}
		after, err := w.readVersion(step.Commit)
		if err != nil {
			return nil, err
		}
		if after == nil || after.identity() == before.identity() {
			continue
		}

		// The cluster may have passed through a folder that neither the head nor the authorized version has it in.
		if folder := folderOf(after.Cluster.File); !slices.Contains(w.paths, folder) {
			w.paths = append(slices.Clip(w.paths), folder)
		}

		next := merge{before: before, after: *after, parent: step.Parent, commit: step.Commit, sides: step.Sides}
		for _, later := range steps[i+1:] {
			if len(step.Sides) > 0 || len(later.Sides) > 0 {
				break
			}
			next.later = append(next.later, later.Commit)
		}
		merges = append(merges, next)
		before = *after
	}
	return merges, nil
}

// maxSearchedVersions bounds the search for the commit of a version. Each costs a run of the templates.
const maxSearchedVersions = 50

// findBase returns the commit after which the merges are judged, or "" for all.
//
// Say that on call applies an edit from a branch, which is then squashed. The mirror lacks the authorized commit, but a later one has
// the same manifests.
func (w *walk) findBase(start versionAt) (string, error) {
	isNew := start.commit == "" && start.identity() == "" && !start.isUnknown
	switch {
	case w.check.cfg.History.HasCommit(start.commit), isNew && w.check.cfg.IsCommand:
		return start.commit, nil
	case w.record.Head != w.head || start.identity() == "":
		return w.record.Head, nil
	}

	all, err := w.readRange("", w.head)
	if err != nil {
		return "", err
	}
	changes := slices.DeleteFunc(slices.Clone(all.steps), func(step gitrepo.Step) bool { return !containsAny(w.paths, step.Paths) })
	for _, step := range slices.Backward(changes[max(0, len(changes)-maxSearchedVersions):]) {
		version, err := w.readVersion(step.Commit)
		if err != nil || (version != nil && version.identity() == start.identity()) {
			return step.Commit, err
		}
	}
	return w.head, nil
}

// listChanges returns the commits that lead from an authorized version to wanted, which the head has.
func (w *walk) listChanges(start versionAt, wanted Version) ([]merge, error) {
	base, err := w.findBase(start)
	if err != nil {
		return nil, err
	}
	found, err := w.readRange(base, w.head)
	if err != nil {
		return nil, err
	}

	// The range may begin at another version than start, which has the workers of a hold or the edits of a command. And a force push
	// takes back what it drops, which no pull request has approved.
	var merges []merge
	before := start.Version
	if len(found.steps) > 0 && found.steps[0].Parent != "" {
		first := found.steps[0].Parent
		had, err := w.readVersion(first)
		if err != nil {
			return nil, err
		}
		if had != nil && had.identity() != before.identity() {
			if !found.isWhole {
				merges = append(merges, merge{before: before, after: *had, commit: first})
			}
			before = *had
		}
	}

	commits, err := w.listCommits(found.steps, before)
	if err != nil {
		return nil, err
	}
	merges = append(merges, commits...)

	if len(merges) > 0 {
		before = merges[len(merges)-1].after
	}

	// Say that a force push only rewords an approved commit. The new history then has the authorized version too.
	for i, m := range slices.Backward(merges) {
		if !found.isWhole && m.after.identity() == start.identity() {
			merges = merges[i+1:]
			break
		}
	}

	if len(merges) == 0 || before.identity() != wanted.identity() {
		merges = append(merges, merge{before: before, after: wanted, commit: w.head})
	}
	return merges, nil
}

// listSide returns the merges that a merge commit brings with one of its other parents.
func (w *walk) listSide(ctx context.Context, parent, side string) ([]merge, error) {
	found, err := w.readRange(parent, side)
	if err != nil || len(found.steps) == 0 || found.steps[0].Parent == "" {
		return nil, err
	}

	before, err := w.readVersion(found.steps[0].Parent)
	if err != nil {
		return nil, err
	}
	if before == nil {
		before = &Version{}
	}

	commits, err := w.listCommits(found.steps, *before)
	if err != nil {
		return nil, err
	}
	return w.joinByPull(ctx, commits)
}

// joinByPull asks the Git host which pull request has brought each commit, and makes one merge of all that share one.
//
// Say that a rebase first raises maxSize, and then opens SSH. The reviewers have approved the sum. And if they have not, the first
// commit must not pass alone, or the revert of the pull request would lower maxSize, and be held too.
func (w *walk) joinByPull(ctx context.Context, commits []merge) (merges []merge, err error) {
	for _, next := range commits {
		if next.pull, err = w.findPull(ctx, next); err != nil {
			return nil, err
		}

		if last := len(merges) - 1; last >= 0 && next.pull != 0 && merges[last].pull == next.pull {
			next.before, next.parent = merges[last].before, merges[last].parent
			merges = merges[:last]
		}
		merges = append(merges, next)
	}
	return merges, nil
}

// findPull returns the pull request that has brought a commit, or zero.
func (w *walk) findPull(ctx context.Context, m merge) (int, error) {
	if number, err := w.askForPull(ctx, m.commit); number != 0 || err != nil {
		return number, err
	}

	// Gitea knows a pull request only by its last commit.
	for _, later := range m.later {
		w.check.mu.Lock()
		hasNone := w.check.withoutPull[later]
		w.check.mu.Unlock()
		if hasNone {
			continue
		}

		number, err := w.askForPull(ctx, later)
		if err != nil {
			return 0, err
		}
		if number != 0 {
			if isOwn, err := w.check.cfg.Reviews.IsFromPull(ctx, w.head, number, m.commit); !isOwn {
				return 0, err
			}
			return number, nil
		}

		// The host may be about to record the merge that has made the head.
		w.check.mu.Lock()
		w.check.withoutPull[later] = later != w.head
		w.check.mu.Unlock()
	}
	return 0, nil
}

// askForPull returns the pull request that the Git host names for a commit, or zero.
func (p *Pass) askForPull(ctx context.Context, commit string) (int, error) {
	return p.namedPulls.get(commit, func() (int, error) { return p.check.cfg.Reviews.FindPull(ctx, commit) })
}

// containsAny reports whether one of the files is, or is below, one of the paths.
func containsAny(paths, files []string) bool {
	return slices.ContainsFunc(files, func(file string) bool {
		return slices.ContainsFunc(paths, func(own string) bool { return own == "." || own == file || strings.HasPrefix(file, own+"/") })
	})
}

// folderOf returns the folder of a manifest, or a path that matches no file for "".
func folderOf(file string) string {
	if file == "" {
		return ""
	}
	return path.Dir(file)
}
