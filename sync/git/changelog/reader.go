package changelog

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"k8s.io/utils/lru"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

// These bound the cost of one listing, and the size of the records that hold it.
const (
	maxCommits = 200
	maxFields  = 500
)

// A Reader reads the history of clusters from the mirror. It is safe for concurrent use.
type Reader struct {
	Repository *gitrepo.Repo
	// Units returns the manifests of a commit, like [manifests.Reader.At].
	Units func(commit string) (map[string]manifests.Unit, error)

	createCache   sync.Once
	unitsByCommit *lru.Cache
}

// A Query asks for the commits of a cluster from Base to Head.
type Query struct {
	Cluster, Head string
	// Base is the commit that was last applied in full, or empty if that is unknown.
	Base string
	// Pending are the commits of an earlier range with the same base. Those that are still on the branch are not read again.
	Pending []Commit
	// IsNew means that the cluster does not exist yet, so that none of its commits has been applied.
	IsNew bool
}

// A Range has the commits that have changed a cluster's manifests from Base to Head.
type Range struct {
	Base string `json:"base,omitempty"`
	// Head is empty if Git could not be read.
	Head string `json:"head,omitempty"`
	// Commits are ordered from old to new. The first Carried of them are from [Query.Pending].
	Commits []Commit `json:"commits,omitempty"`
	Carried int      `json:"carried,omitempty"`
	// Gap is zero if the commits explain every field that differs between Base and Head.
	Gap Gap `json:"incomplete,omitzero"`
}

// List returns the commits that have changed the cluster since the base, and checks them against the real difference. Without a
// base, as when Quorate takes over a cluster, it cannot tell which commits were applied before, and returns only the newest.
func (r *Reader) List(query Query) (Range, error) {
	head, err := r.readVersion(query.Head, query.Cluster, "")
	if err != nil {
		return Range{}, err
	}
	if !head.isReadable() {
		return Range{}, fmt.Errorf("commit %.10s has no readable manifests of %s", query.Head, query.Cluster)
	}

	line, carried, err := r.findLine(query)
	if err != nil {
		return Range{}, err
	}
	base, err := r.readBase(query.Base, query.Cluster)
	if err != nil {
		return Range{}, err
	}

	walk := lineWalk{reader: r, query: query, line: line, base: base}
	added, err := walk.listCommits(head)
	if err != nil {
		return Range{}, err
	}

	listed := Range{Base: query.Base, Head: query.Head, Commits: slices.Concat(carried, added), Carried: len(carried)}
	MarkSuperseded(listed.Commits)

	// The range of a new cluster begins with its first manifests.
	first := slices.IndexFunc(listed.Commits, func(commit Commit) bool { return commit.AddsCluster })
	if query.Base == "" && first >= 0 {
		if base, err = r.readBase(listed.Commits[first].Hash, query.Cluster); err != nil {
			return Range{}, err
		}
	}

	listed.Gap = findGap(base, head, listed.Commits)
	return listed, nil
}

// findLine returns the line from the head back to the newest pending commit on the branch, and the pending commits up to that one.
// Without such a commit, the line goes to the base. It is zero if the mirror lacks that.
func (r *Reader) findLine(query Query) (line gitrepo.Line, carried []Commit, err error) {
	for i, commit := range slices.Backward(query.Pending) {
		if !commit.HasManifests() {
			continue
		}

		line, err = r.Repository.FindLine(commit.Hash, query.Head)
		if err != nil {
			return gitrepo.Line{}, nil, err
		}
		if line.ReachesBase {
			return line, query.Pending[:i+1], nil
		}
	}

	line, err = r.Repository.FindLine(query.Base, query.Head)
	return line, nil, err
}

// readBase is readVersion for a commit that may be unknown, or gone from the mirror after a force push.
func (r *Reader) readBase(commit, cluster string) (version, error) {
	if !r.Repository.HasCommit(commit) {
		return version{commit: commit}, nil
	}
	return r.readVersion(commit, cluster, "")
}

// A lineWalk reads the changes of one cluster along a line, from new to old.
type lineWalk struct {
	reader *Reader
	query  Query
	line   gitrepo.Line
	base   version
	// steps counts the commits that were read.
	steps int
}

// listCommits returns the commits that have led to a version, oldest first.
func (w *lineWalk) listCommits(current version) (all []Commit, err error) {
	for current.isReadable() && !w.isAtStart(current, all) {
		var commits []Commit
		commits, current, err = w.readChange(current)
		if err != nil {
			return nil, fmt.Errorf("read the changes of %s: %w", w.query.Cluster, err)
		}
		all = slices.Concat(commits, all)
	}
	return all, nil
}

// isAtStart reports whether the commits before a version may have been applied, although the line goes on.
func (w *lineWalk) isAtStart(current version, listed []Commit) bool {
	switch {
	case w.line.IsZero():
		return len(listed) > 0 && !w.query.IsNew
	case w.line.ReachesBase:
		return false
	}

	// A force push can give the applied commits new hashes.
	return w.base.isReadable() && len(ListEdits(w.base.objects, current.objects)) == 0
}

// readChange compares a version with the last readable one before it, which it returns as previous if the line has one. commits
// ends with the commit that has made the version, after those that have broken or removed the manifests in between. It is empty
// if the versions differ only in their layout.
func (w *lineWalk) readChange(made version) (commits []Commit, previous version, err error) {
	var steps []step
	for current := made; ; current = previous {
		next, found, err := w.readStep(current)
		if err != nil {
			return nil, version{}, err
		}
		if !found {
			break
		}

		previous = next.before
		if next.before.exists || next.after.exists {
			steps = slices.Insert(steps, 0, next)
		}

		isBeforeFirstManifests := !previous.exists && w.line.IsZero()
		if previous.isReadable() || isBeforeFirstManifests {
			break
		}
	}

	var edits []ManifestEdit
	if previous.isReadable() {
		edits = ListEdits(previous.objects, made.objects)
	}
	if len(steps) == 0 || (previous.isReadable() && len(edits) == 0) {
		return nil, previous, nil
	}

	commits, err = w.describeSteps(steps, edits)
	if err != nil {
		return nil, version{}, err
	}
	commits[len(commits)-1].AddsCluster = !previous.exists
	return commits, previous, nil
}

// A step is a commit of the line that changes the files of the cluster.
type step struct {
	gitrepo.ChangeDescription
	hash          string
	before, after version
}

// readStep returns the step that has made a version. It finds none at the end of the line, or beyond the limits.
func (w *lineWalk) readStep(after version) (next step, found bool, err error) {
	if w.steps++; w.steps > maxCommits {
		return step{}, false, nil
	}

	hash, err := w.reader.Repository.LastChange(w.line, after.commit, after.hasFile)
	if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) {
		return step{}, false, err
	}
	if hash == "" {
		return step{}, false, nil
	}

	described, err := w.reader.Repository.DescribeChange(w.line, hash)
	if err != nil {
		return step{}, false, err
	}
	before, err := w.reader.readVersion(described.Parent, w.query.Cluster, after.path)
	if err != nil {
		return step{}, false, err
	}
	return step{ChangeDescription: described, hash: hash, before: before, after: after}, true, nil
}

// describeSteps converts the steps from one readable version to the next. The last gets the edits of them all.
func (w *lineWalk) describeSteps(steps []step, edits []ManifestEdit) (commits []Commit, err error) {
	// Any commit that cannot be parsed may have made any of the edits.
	var suspects []string
	for i, current := range steps {
		var ownEdits []ManifestEdit
		if i == len(steps)-1 {
			ownEdits = edits
		}

		commit, err := newBlame(w.reader, w.query.Cluster, current).describe(ownEdits, suspects)
		if err != nil {
			return nil, fmt.Errorf("find the authors of commit %.10s: %w", current.hash, err)
		}
		if commit.Unreadable {
			suspects = appendNew(suspects, commit.Authors...)
		}
		commits = append(commits, commit)
	}
	return commits, nil
}
