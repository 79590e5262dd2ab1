package rollouts

import (
	"slices"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/status"
)

// A Part says which of the commits since the base a rollout is not about. It is zero while they are applied in their order.
//
// Say that Ada's commit waits for a freeze, and Bob's later one has an override. His gets a record that is Partial, with hers in
// Waiting. Once that has succeeded, hers gets a record with his in Ahead. Both have the base from before her commit.
type Part struct {
	// Waiting is [status.Change.Waiting]. If Partial is set, these commits are not among those of the record.
	Waiting []string `json:"waiting,omitempty"`
	Partial bool     `json:"partial,omitempty"`
	// Ahead has the commits since the base that an earlier rollout has applied.
	Ahead []string `json:"ahead,omitempty"`
	// Line has all commits since the base in the order of the branch, unless the record's own are just those. It is dropped when the
	// next rollout begins.
	Line []changelog.Commit `json:"line,omitempty"`
}

// partOf returns the part that a status is about. last is the cluster's newest record.
func partOf(s status.Status, last Record) Part {
	change := s.Reconcile.Change

	// A reconcile that has failed does not know what waits. Its silence must not make the waiting commits part of the rollout.
	if len(change.Waiting) == 0 && s.NoUsablePlan {
		return Part{Waiting: last.Waiting, Partial: last.Partial && last.State != Succeeded}
	}
	return Part{Waiting: change.Waiting, Partial: len(change.Waiting) > 0 && !change.AdmittedDone}
}

// isFor reports whether the record is about this part of the manifests with a digest.
func (r Record) isFor(digest string, part Part) bool {
	return r.Digest == digest && r.Partial == part.Partial && (!part.Partial || slices.Equal(r.Waiting, part.Waiting))
}

// listLine returns all commits since the base, with what the Git host has said of the record's own.
func (r Record) listLine() []changelog.Commit {
	if len(r.Line) == 0 {
		return r.Commits
	}
	return updateCommits(r.Line, r.Commits)
}

// updateCommits returns a copy of commits in which each one that newer has too is taken from there.
func updateCommits(commits, newer []changelog.Commit) []changelog.Commit {
	commits = slices.Clone(commits)
	for i, commit := range commits {
		if at := changelog.Index(newer, commit.Hash); at >= 0 {
			commits[i] = newer[at]
		}
	}
	return commits
}

// listAhead returns [Part.Ahead] for the next record.
func (r Record) listAhead() []string {
	if r.State != Succeeded {
		return r.Ahead
	}
	if !r.Partial {
		return nil
	}

	ahead := slices.Clone(r.Ahead)
	for _, commit := range r.Commits {
		ahead = append(ahead, commit.Hash)
	}
	return ahead
}

// choose returns the range with only the commits of the part, and the part with its Line. unfinished are the commits that the last
// rollout has left. They come first, also if an older commit has waited for them.
func (p Part) choose(listed CommitRange, unfinished []changelog.Commit) (CommitRange, Part) {
	line := listed.Commits
	isChosen := func(commit changelog.Commit) bool {
		if slices.Contains(p.Waiting, commit.Hash) {
			return !p.Partial
		}
		return !slices.Contains(p.Ahead, commit.Hash)
	}

	var carried, added []changelog.Commit
	for _, commit := range line {
		switch {
		case !isChosen(commit):
		case changelog.Index(unfinished, commit.Hash) >= 0:
			carried = append(carried, commit)
		default:
			added = append(added, commit)
		}
	}
	listed.Commits = p.markSuperseded(slices.Concat(carried, added))
	listed.Carried = len(carried)

	if !slices.EqualFunc(line, listed.Commits, func(a, b changelog.Commit) bool { return a.Hash == b.Hash }) {
		p.Line = line
	}
	return listed, p
}

// markSuperseded returns a copy of a record's commits in which only they supersede each other, and only once they no longer wait.
func (p Part) markSuperseded(commits []changelog.Commit) []changelog.Commit {
	commits = slices.Clone(commits)
	changelog.MarkSuperseded(commits)
	for i, commit := range commits {
		if slices.Contains(p.Waiting, commit.Hash) {
			commits[i].SupersededBy = ""
		}
	}
	return commits
}

// asAdmittedDone returns the status that the admitted edits would have by themselves, from the head's once they are done.
func asAdmittedDone(head status.Status) status.Status {
	change := head.Reconcile.Change
	return status.Status{
		Name:      head.Name,
		Sync:      status.Synced,
		Applied:   true,
		Converged: true,
		Reconcile: status.Reconcile{
			Outcome: status.OutcomeConverged,
			Change:  status.Change{AppliesPlan: true, Waiting: change.Waiting, Running: change.Running, Held: change.Held},
		},
	}
}

// asStillWaiting returns the status of the commits that wait, from that of a reconcile which applies none of them, and replaces no node.
func asStillWaiting(s status.Status) status.Status {
	change := status.Change{Waiting: s.Reconcile.Change.Waiting, AdmittedDone: true}
	return status.Status{Name: s.Name, Sync: status.Waiting, Reconcile: status.Reconcile{Change: change}}
}
