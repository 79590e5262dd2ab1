package rollouts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/git/changelog"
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
		c.Commits[i].Fields = nil
		c.Commits[i].FieldsOmitted += len(commit.Fields)
	}
	return c
}

// nextRange returns the range of a rollout that follows the records, which are ordered from new to old.
func nextRange(target Target, s status.Status, records []Record) CommitRange {
	var unfinished CommitRange
	if len(records) > 0 {
		unfinished = records[0].CommitRange
		if records[0].State == Succeeded {
			unfinished = CommitRange{Base: cmp.Or(unfinished.Head, unfinished.newestHash())}
		}
	}

	running := s.Reconcile.Change.Running
	listed, isListed := target.ListCommits(changelog.Query{
		Cluster: target.Cluster,
		Head:    target.Head,
		Base:    unfinished.Base,
		Pending: unfinished.Commits,
		IsNew:   len(records) == 0 && running != nil && len(running) == 0,
	})
	if !isListed {
		return CommitRange{
			Base:    unfinished.Base,
			Commits: unfinished.Commits,
			Carried: len(unfinished.Commits),
			Gap:     changelog.Gap{Reason: "Git could not be read, so the newest commits are listed only with the next rollout"},
		}
	}
	return CommitRange(listed)
}

// setRange gives a new record its commits. Without a new one, the rollout has another cause, such as a rotated key, and no author.
func (r *Record) setRange(commits CommitRange) {
	r.CommitRange = commits
	r.Published.Origin = len(r.Commits) == 0

	if added := r.NewCommits(); len(added) > 0 {
		r.Commit = commits.newestHash()
		r.Author = shortenText(changelog.JoinAuthors(added[len(added)-1]))
	}
}

// handOver ends an open record, because later manifests have arrived with the range next.
func (r *Record) handOver(next CommitRange, head string) {
	carried := next.Commits[:next.Carried]
	r.Commits = slices.Concat(carried, r.Commits[next.Carried:])

	// A pause that is still in Git does not keep a reverted change going. A rollout that no change has caused cannot be reverted.
	changes := slices.DeleteFunc(slices.Clone(carried), onlySteers)
	hasOtherCause := r.Maintenance || (len(changes) == 0 && len(carried) > 0)
	isStillWanted := func(commit changelog.Commit) bool { return commit.SupersededBy == "" && commit.HasManifests() }

	later := cmp.Or(next.newestHash(), head)
	if hasOtherCause || slices.ContainsFunc(changes, isStillWanted) {
		r.endUnfinished(Continued, "the rollout of commit %.10s goes on with this change", later)
		return
	}
	r.endUnfinished(Superseded, "commit %.10s changed the manifests again", later)
}

// onlySteers reports whether a commit does nothing but pause, resume or confirm.
func onlySteers(commit changelog.Commit) bool {
	isChange := func(edit changelog.Field) bool {
		return edit.Path != "metadata.annotations.quorate.dev/paused" && edit.Path != "metadata.annotations.quorate.dev/confirm"
	}
	return len(commit.Fields) > 0 && !slices.ContainsFunc(commit.Fields, isChange)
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

	if answered.Hash == r.Commit {
		origin := originOf(answered, r.Change)
		r.PullRequest = origin.PullRequest
		r.Approvers = origin.Approvers
	}
}

func originOf(commit changelog.Commit, change string) Origin {
	return Origin{
		Commit:      commit.Hash,
		Author:      shortenText(changelog.JoinAuthors(commit)),
		PullRequest: PullRequest{Number: commit.PullRequest.Number, URL: commit.PullRequest.URL},
		Approvers:   shortenText(strings.Join(commit.PullRequest.Approvers, ", ")),
		Change:      change,
	}
}

// findNodeChange returns the commit that has most likely changed the nodes of an Auto Scaling group: the newest that edits its
// InstanceGroup, or else the newest that edits what all groups share.
func findNodeChange(commits []changelog.Commit, group string) (shared changelog.Commit, found bool) {
	for _, commit := range slices.Backward(commits) {
		for _, edit := range commit.Fields {
			if commit.SupersededBy != "" || strings.HasPrefix(edit.Path, "metadata.") || keepsNodes(edit) {
				continue
			}

			name, isGroup := strings.CutPrefix(edit.Object, "InstanceGroup ")
			if isGroup && strings.HasPrefix(group+".", name+".") {
				return commit, true
			}
			if !isGroup && !found {
				shared = commit
				found = true
			}
		}
	}
	return shared, found
}

// keepsNodes reports whether an edit changes nothing that a node boots with.
func keepsNodes(edit changelog.Field) bool {
	isWithin := func(field string) bool { return strings.HasPrefix(edit.Path, field) }
	return isGroupSize(edit) || slices.ContainsFunc([]string{"spec.cloudLabels", "spec.nodeLabels", "spec.rollingUpdate"}, isWithin)
}

// keepAllNodes reports whether there are commits, and all their edits are known to be such.
func keepAllNodes(commits []changelog.Commit) bool {
	edits := 0
	for _, commit := range commits {
		if commit.FieldsOmitted > 0 || !lists.Every(commit.Fields, keepsNodes) {
			return false
		}
		edits += len(commit.Fields)
	}
	return edits > 0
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
