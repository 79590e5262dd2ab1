package rollouts

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/status"
)

// A CommitRange has the commits that a rollout applies: all that have changed the manifests since these were last applied in full.
// Its carried commits were left unfinished by earlier rollouts.
type CommitRange changelog.Range

// NewCommits returns the commits that no earlier rollout has.
func (c CommitRange) NewCommits() []changelog.Commit { return c.Commits[c.Carried:] }

// newestHash returns the last commit that is known to have changed the manifests, or "" if there is none.
func (c CommitRange) newestHash() string {
	if len(c.Commits) == 0 {
		return c.Base
	}
	return c.Commits[len(c.Commits)-1].Hash
}

// trimForComments returns what the comments on pull requests need of a range that is in the audit log or in a later range.
func (c CommitRange) trimForComments() CommitRange {
	c.Gap = changelog.Gap{}
	c.Commits = slices.Clone(c.Commits)
	for i, commit := range c.Commits {
		if commit.OnlySteers() {
			continue // without its edits, it would count as a cause
		}
		c.Commits[i].Fields = nil
		c.Commits[i].FieldsOmitted += len(commit.Fields)
	}
	return c
}

// nextRange returns the range of a rollout of a part. It follows the records, which are ordered from new to old.
func nextRange(target Target, s status.Status, records []Record, part Part) (CommitRange, Part) {
	running := s.Reconcile.Change.Running
	query := changelog.Query{Cluster: target.Cluster, Head: target.Head, IsNew: len(records) == 0 && running != nil && len(running) == 0}

	var unfinished []changelog.Commit
	if len(records) > 0 {
		last := records[0]
		query.Base, query.Pending = last.Base, last.listLine()
		part.Ahead = last.listAhead()

		if last.State != Succeeded {
			unfinished = last.Commits
		} else if !last.Partial {
			query.Base, query.Pending = cmp.Or(last.Head, last.newestHash()), nil
		}
	}

	listed, isListed := target.ListCommits(query)
	if !isListed {
		listed = changelog.Range{
			Base:    query.Base,
			Commits: query.Pending,
			Gap:     changelog.Gap{Reason: "Git could not be read, so the newest commits are listed only with the next rollout"},
		}
	}
	return part.choose(CommitRange(listed), unfinished)
}

// setRange gives a new record its commits. If none has caused it, the rollout has another cause, such as a rotated key, and no author.
func (r *Record) setRange(commits CommitRange, part Part) {
	r.CommitRange, r.Part = commits, part
	r.Published.Origin = len(r.Commits) == 0

	switch causes := r.Causes(); {
	case len(causes) > 0:
		r.setCommit(causes[len(causes)-1])
	case len(r.NewCommits()) > 0:
		r.Commit = commits.newestHash()
	case r.Partial:
		r.Commit = cmp.Or(r.Base, r.Commit) // the head may be one of those that wait
	}
}

// handOver ends an open record, because later manifests or another part of them have arrived with the range next.
func (r *Record) handOver(next CommitRange, part Part, head string) {
	carried := next.Commits[:next.Carried]
	r.Commits = updateCommits(r.Commits, carried)

	// A pause that is still in Git does not keep a reverted change going. A rollout that no change has caused cannot be reverted.
	changes := slices.DeleteFunc(slices.Clone(carried), changelog.Commit.OnlySteers)
	hasOtherCause := r.Maintenance || (len(changes) == 0 && len(carried) > 0)
	isStillWanted := func(commit changelog.Commit) bool { return commit.SupersededBy == "" && commit.HasManifests() }
	waits := func(commit changelog.Commit) bool { return slices.Contains(part.Waiting, commit.Hash) }

	later := cmp.Or(next.newestHash(), head)
	switch {
	case slices.ContainsFunc(r.Commits, waits) && part.Partial:
		r.Postponed = slices.Clone(part.Waiting)
		r.endUnfinished(Continued, "it waits while other edits of commit %.10s are applied", head)
	case hasOtherCause || slices.ContainsFunc(changes, isStillWanted):
		r.endUnfinished(Continued, "the rollout of commit %.10s goes on with this change", later)
	default:
		r.endUnfinished(Superseded, "commit %.10s changed the manifests again", later)
	}
}

// SetPullRequest saves what the Git host has said about one of the record's commits.
func (r *Record) SetPullRequest(answered changelog.Commit) {
	at := changelog.Index(r.Commits, answered.Hash)
	if at < 0 {
		return
	}

	r.Commits = slices.Clone(r.Commits) // readers may hold the old slice
	r.Commits[at].PullRequest = answered.PullRequest
	r.Commits[at].Time = answered.Time
	r.Commits[at].MergedBy = answered.MergedBy
	r.Commits[at].HostFailed = answered.HostFailed

	described := cause.Describe(answered)
	if answered.Hash == r.Commit {
		r.setCommit(described)
	}
	if answered.Hash == r.HaltedBy.Hash {
		r.HaltedBy.PullRequest, r.HaltedBy.Approvers = described.PullRequest, described.Approvers
	}
}

func isGroupSize(edit changelog.Field) bool { return diff.Setting{Path: edit.Path}.IsGroupSize() }

// ResizingCommits returns the commits that change the size of a group, with only those fields. More workers are all that a rollout
// applies before it has started.
func (c CommitRange) ResizingCommits() (resizing []changelog.Commit) {
	for _, commit := range c.Commits {
		commit.Fields = slices.DeleteFunc(slices.Clone(commit.Fields), func(edit changelog.Field) bool { return !isGroupSize(edit) })
		if len(commit.Fields) > 0 && commit.SupersededBy == "" {
			resizing = append(resizing, commit)
		}
	}
	return resizing
}
