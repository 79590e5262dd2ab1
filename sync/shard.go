package sync

import (
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/promotion"
)

// shardNamePattern matches the name of a shard, one of several services that each manage one folder of a repository. The name is
// short, because it becomes part of the names of pull request comments.
var shardNamePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$`)

func checkShardName(name string) error {
	if name == "" {
		return nil
	}
	if !shardNamePattern.MatchString(name) || strings.Contains(name, shardSeparator) {
		return fmt.Errorf("--shard %q: write at most 20 lower-case letters, digits and single dashes", name)
	}
	return nil
}

// normalizePath returns the canonical form of a folder in a repository, which is "" for the root. Replicas must agree on it,
// because it is part of the name of the leader's lease.
func normalizePath(folder string) string { return strings.TrimPrefix(path.Clean("/"+folder), "/") }

// readUnmanagedClusters returns the clusters outside the service's folder, so that the rules do not take their environments for
// empty. own are the units, each a folder or file of manifests, inside the folder. It adds an error to each of them that
// duplicates a cluster outside.
func (p *poller) readUnmanagedClusters(
	commit string, book promotion.Rulebook, own map[string]manifests.Unit,
) ([]promotion.Cluster, error) {
	folder := p.cfg.Path
	isStandalone := p.cfg.Shard == "" && book.Text == ""
	if folder == "" || isStandalone {
		return nil, nil
	}

	units, err := p.repoManifests.At(commit, book.Rules.StateStore)
	if err != nil {
		return nil, fmt.Errorf("read the clusters outside of %s: %w", folder, err)
	}

	var unmanaged []promotion.Cluster
	for unitPath, unit := range units {
		switch {
		case unitPath == folder || strings.HasPrefix(unitPath, folder+"/"):
			refuseDuplicates(own, unit.Duplicates)
		case len(unit.Errors()) > 0:
			placeholder := describeInvalidUnit(unitPath, unit)
			placeholder.Unmanaged = true
			unmanaged = append(unmanaged, placeholder)
		default:
			for _, cluster := range unit.Clusters {
				unmanaged = append(unmanaged, promotion.Cluster{
					Name:      cluster.Name,
					Path:      cluster.File,
					Unmanaged: true,
				})
			}
		}
	}
	return unmanaged, nil
}

// refuseDuplicates adds an error to each own unit that names one of the duplicated clusters. This keeps a shard from applying a
// copy of another shard's manifests to that shard's cluster.
func refuseDuplicates(own map[string]manifests.Unit, duplicates map[string]desired.Problem) {
	for _, name := range slices.Sorted(maps.Keys(duplicates)) {
		for unitPath, unit := range own {
			if _, refused := unit.Duplicates[name]; !refused && slices.Contains(unit.Names, name) {
				own[unitPath] = unit.WithConflicts(duplicates[name])
			}
		}
	}
}

// shardSeparator comes between the name of a comment and the name of its shard.
const shardSeparator = "--"

// shardHost gives a shard its own comments on pull requests, by appending the shard's name to the name of each comment.
type shardHost struct {
	host.Host
	shard string
}

func withShard(h host.Host, shard string) host.Host {
	if shard == "" {
		return h
	}
	return shardHost{Host: h, shard: shard}
}

func (h shardHost) UpsertComment(ctx context.Context, number int, c host.StickyComment) error {
	c.Name += shardSeparator + h.shard
	return h.Host.UpsertComment(ctx, number, c)
}

func (h shardHost) StickyComments(ctx context.Context, number int) (map[string]host.Comment, error) {
	all, err := h.Host.StickyComments(ctx, number)
	if err != nil {
		return nil, err
	}

	own := map[string]host.Comment{}
	for fullName, comment := range all {
		if name, isOwn := strings.CutSuffix(fullName, shardSeparator+h.shard); isOwn {
			own[name] = comment
		}
	}
	return own, nil
}
