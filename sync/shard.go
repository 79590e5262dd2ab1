package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

// pollsPerHeartbeat is the number of poll intervals after which a shard renews a report that has not changed. A shard is a
// service that manages one folder of a repository. Its report, a Git note, tells the other shards how far its clusters have got.
const pollsPerHeartbeat = 10

// shardNamePattern allows only short names, because a shard's name becomes part of the names of its pull request comments.
var shardNamePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$`)

func checkShardName(name string) error {
	if name != "" && (!shardNamePattern.MatchString(name) || strings.Contains(name, shardSeparator)) {
		return fmt.Errorf("--shard %q: write at most 20 lower-case letters, digits and single dashes", name)
	}
	return nil
}

// normalizePath returns the canonical form of a folder in a repository, which is "" for the root. Replicas must agree on it,
// because it is part of the name of the leader's lease.
func normalizePath(folder string) string { return strings.TrimPrefix(path.Clean("/"+folder), "/") }

// shardConfig returns the shard that this ref manages. It returns nil if the service manages the whole repository or is
// plan-only, and for an extra ref that some clusters are pinned to.
func (r *repository) shardConfig() *promotion.Shard {
	cfg := r.service.cfg
	if r.Path == "" || cfg.PlanOnly || r.isPinnedRef() {
		return nil
	}
	return &promotion.Shard{
		Folder: r.Path, Ref: r.Git.DescribeRef(), Name: cfg.Shard, Heartbeat: pollsPerHeartbeat * cmp.Or(cfg.Schedule.Poll, 30*time.Second),
		Write: func(ctx context.Context, change func(*gitrepo.Notes) error) error {
			if r.service.elector.IsDeposed(ctx) {
				return context.Canceled
			}
			return r.git.WriteNotes(ctx, promotion.ShardsRef, change)
		},
	}
}

// exchangeReports exchanges progress reports with the other shards, and schedules the clusters that were waiting for one of them.
// It returns an error only if a new shard has never managed to read the reports, in which case it must not apply a commit yet.
func (s *controller) exchangeReports(ctx context.Context) error {
	unblocked, err := s.cfg.Promotion.ExchangeReports(ctx)
	for _, name := range unblocked {
		s.cfg.Schedule.RequeueAt(name, time.Now())
	}
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot exchange reports with the other shards", "ref", promotion.ShardsRef, "error", err)
	}
	if conflict := s.cfg.Promotion.FindShardConflict(); conflict != "" { // logged on every poll, like other configuration errors
		s.cfg.Log.Error("two shards conflict", "reason", conflict)
	}
	if errors.Is(err, promotion.ErrReportsUnread) {
		return err
	}
	return nil
}

// readForeignClusters returns the clusters outside the shard's folder, which the rules in quorate.yaml need for their order and
// limits. own are the units, each a folder or file of manifests, inside the folder. It adds an error to each of them that
// duplicates a cluster of another folder.
func (s *controller) readForeignClusters(commit string, book promotion.Rulebook, own map[string]manifests.Unit) (map[string]promotion.Cluster, error) {
	shard := s.cfg.Shard
	if shard == nil || !shard.IsNamed() && book.Text == "" {
		return nil, nil
	}
	units, err := s.repoManifests.At(commit, book.Rules.StateStore)
	if err != nil {
		return nil, fmt.Errorf("read the clusters outside of %s: %w", shard.Folder, err)
	}
	foreign := map[string]promotion.Cluster{}
	ownClusters := manifests.Clusters(own)
	for unitPath, u := range units {
		switch {
		case shard.Contains(unitPath):
			refuseDuplicates(own, u.Duplicates)
		case len(u.Errors()) > 0:
			c := describeInvalidUnit(unitPath, u)
			c.InOtherShard = true
			foreign[unitPath] = c
		default:
			for _, c := range u.Clusters {
				if _, managed := ownClusters[c.Name]; !managed {
					foreign[c.Name] = promotion.Cluster{Name: c.Name, Unit: unitPath, Path: c.File, Inputs: u.Inputs, Files: u.Hash, Digest: c.Digest, InOtherShard: true}
				}
			}
		}
	}
	return foreign, nil
}

// refuseDuplicates adds an error to each own unit that names one of the duplicated clusters. This keeps a shard from applying a
// copy of another shard's manifests to that shard's cluster.
func refuseDuplicates(own map[string]manifests.Unit, duplicates map[string]desired.Problem) {
	for _, name := range slices.Sorted(maps.Keys(duplicates)) {
		for unitPath, u := range own {
			if _, refused := u.Duplicates[name]; !refused && slices.Contains(u.Names, name) {
				own[unitPath] = u.WithConflicts(duplicates[name])
			}
		}
	}
}

// movedTo returns the folder of a cluster that another shard now manages, or "" for any other cluster. The caller must hold s.mu.
func (s *controller) movedTo(cluster string) string {
	if c := s.foreign[cluster]; c.Digest != "" && s.cfg.Shard.IsNamed() {
		return c.Unit
	}
	return ""
}

func describeMove(folder string) string {
	return "moved to " + folder + ", which another shard manages"
}

// startMoveReport ends, in the background, the pending statuses that a moved cluster has on earlier commits. The new shard posts
// the status on the commit that moved it. The caller must hold s.mu.
func (s *controller) startMoveReport(ctx context.Context, commit string, c desired.Cluster, folder string) {
	s.cfg.Log.Info("a cluster was moved to another shard", "cluster", c.Name, "commit", commit, "path", folder)
	s.tasks.Go(func() {
		for _, old := range s.cfg.Pending() {
			if old.Context == applyContext(c.Name) && old.Commit != commit {
				s.postApplyStatus(ctx, old.Commit, c.Name, commitstatus.Success, describeMove(folder))
			}
		}
		s.postRollUp(ctx)
	})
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
	return shardHost{h, shard}
}

func (h shardHost) UpsertComment(ctx context.Context, number int, c host.StickyComment) error {
	c.Name += shardSeparator + h.shard
	return h.Host.UpsertComment(ctx, number, c)
}

func (h shardHost) StickyComments(ctx context.Context, number int) (map[string]host.Comment, error) {
	all, err := h.Host.StickyComments(ctx, number)
	own := map[string]host.Comment{}
	for name, c := range all {
		if name, found := strings.CutSuffix(name, shardSeparator+h.shard); found {
			own[name] = c
		}
	}
	return own, err
}
