package changelog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/diff"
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

	cache unitCache
}

// A Query asks for the commits of a cluster up to Head.
type Query struct {
	Cluster, Head string
	// Known are commits that an earlier listing has returned. The range begins after the newest of them that is on the branch.
	Known []string
	// IsNew means that the cluster does not exist yet, so that none of its commits has been applied.
	IsNew bool
}

// A Range has the commits that follow After, oldest first. After is empty unless it is one of [Query.Known].
type Range struct {
	After   string
	Commits []Commit
}

// List returns the commits that have changed the cluster since a known one. If none is on the branch, as when Quorate takes over a
// cluster, it cannot tell which commits were applied before, and returns only the newest.
func (r *Reader) List(query Query) (Range, error) {
	var found Range
	current, err := r.readVersion(query.Head, query.Cluster, "")
	if err != nil {
		return Range{}, err
	}

	needsOnlyNewest := len(query.Known) == 0 && !query.IsNew
	for read := 0; current.exists && read < maxCommits; read++ {
		hash, err := r.Repository.LastChange(current.commit, current.hasFile)
		if errors.Is(err, gitrepo.ErrTooLarge) {
			return found, nil // the change before these is thousands of commits old
		}
		if err != nil {
			return Range{}, fmt.Errorf("find the last change of %s: %w", query.Cluster, err)
		}
		if slices.Contains(query.Known, hash) {
			found.After = hash
			return found, nil
		}

		commits, previous, err := r.readChange(query.Cluster, hash, current)
		if err != nil {
			return Range{}, fmt.Errorf("read what commit %.10s changes in %s: %w", hash, query.Cluster, err)
		}
		found.Commits = slices.Concat(commits, found.Commits)
		current = previous

		if needsOnlyNewest && len(found.Commits) > 0 {
			return found, nil
		}
	}

	if !query.IsNew && len(found.Commits) > 1 {
		found.Commits = found.Commits[len(found.Commits)-1:]
	}
	return found, nil
}

// readChange compares the version that a commit has made with the last readable one before it, which it returns as previous.
// commits has that commit, after the unreadable ones between the two. It is empty if the versions differ only in their layout.
func (r *Reader) readChange(cluster, hash string, made version) (commits []Commit, previous version, err error) {
	for previous = made; len(commits) < maxCommits; {
		described, err := r.Repository.DescribeChange(hash, previous.hasFile)
		if err != nil {
			return nil, version{}, err
		}
		commits = slices.Insert(commits, 0, Commit{
			Hash:       hash,
			Subject:    described.Subject,
			Time:       described.Time,
			Authors:    described.Authors,
			Merged:     described.Merged,
			MergedBy:   described.MergedBy,
			Unreadable: previous.isUnreadable,
		})

		previous, err = r.readVersion(described.Parent, cluster, previous.path)
		if err != nil {
			return nil, version{}, err
		}
		if !previous.isUnreadable {
			break
		}

		hash, err = r.Repository.LastChange(previous.commit, previous.hasFile)
		if err != nil {
			return nil, version{}, err
		}
	}

	newest := &commits[len(commits)-1]
	if !previous.exists {
		newest.AddsCluster = true
		return commits, previous, nil
	}

	edits := diff.ListEdits(previous.objects, made.objects)
	if len(edits) == 0 {
		return nil, previous, nil
	}
	newest.Fields = edits[:min(len(edits), maxFields)]
	newest.FieldsOmitted = len(edits) - len(newest.Fields)
	return commits, previous, nil
}
