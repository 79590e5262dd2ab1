package branch

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// PeekClusters returns the clusters of the newest commit, or none if its signature is refused. It does not count as a poll.
func (b *Branch) PeekClusters(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := b.cfg.Repository.Peek(ctx)
	if err != nil {
		return nil, err
	}
	if !b.isTrusted(commit) {
		return nil, nil
	}

	all, _, err := b.clustersAt(ctx, commit)
	return all, err
}

// maxInvalidCommits bounds the search through history for valid manifests. All manifests are parsed again for each commit.
const maxInvalidCommits = 20

// FindLastValidClusters returns the clusters of the newest commit that is trusted and has valid manifests.
func (b *Branch) FindLastValidClusters(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := b.cfg.Repository.Peek(ctx)
	if err != nil {
		return nil, err
	}

	for tried := 0; commit != "" && tried < maxInvalidCommits; tried++ {
		if b.isTrusted(commit) {
			clusters, invalid, err := b.clustersAt(ctx, commit)
			if err != nil {
				return nil, err
			}
			if len(clusters) > 0 || !invalid {
				return clusters, nil
			}
		}

		commit, err = b.cfg.Repository.Parent(commit)
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// clustersAt returns the clusters that a commit describes, and whether any of its manifests are invalid.
func (b *Branch) clustersAt(ctx context.Context, commit string) (all []desired.Cluster, invalid bool, err error) {
	data, err := b.cfg.Repository.File(commit, rules.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // without the rules, each manifest must name its state store
		b.cfg.Log.Warn("cannot read the rules", "commit", commit, "error", err)
	}
	committed, _ := rules.Read(data) // problems are reported in the commit's status

	reader := manifests.Reader{Repository: b.cfg.Repository, Path: b.cfg.Manifests.Path, Expand: access.ExpandTemplates(ctx)}
	units, err := reader.At(commit, committed.StateStore)
	if err != nil {
		return nil, false, err
	}

	for _, name := range slices.Sorted(maps.Keys(units)) {
		all = append(all, units[name].Clusters...)
		invalid = invalid || len(units[name].Errors()) > 0
	}
	return all, invalid, nil
}
