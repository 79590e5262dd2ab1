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

// pollsPerHeartbeat is how often a shard polls before it renews a report that has not changed.
const pollsPerHeartbeat = 10

// shardName is short, because it is part of the names of comments.
var shardName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,18}[a-z0-9])?$`)

func checkShardName(name string) error {
	if name != "" && (!shardName.MatchString(name) || strings.Contains(name, shardSeparator)) {
		return fmt.Errorf("--shard %q: write at most 20 lower-case letters, digits and single dashes", name)
	}
	return nil
}

// normalizePath gives a folder of a repository one spelling, which is empty for its root. Replicas find each other by it.
func normalizePath(folder string) string { return strings.TrimPrefix(path.Clean("/"+folder), "/") }

// shard is nil for a service that has the whole repository or only plans, and for a pinned ref.
func (r *repository) shard() *promotion.Shard {
	cfg := r.service.cfg
	if r.Path == "" || cfg.PlanOnly || r.owns != nil && len(r.pinned) == 0 {
		return nil
	}
	return &promotion.Shard{
		Folder: r.Path, Follows: r.Git.Follows(), Name: cfg.Shard, Heartbeat: pollsPerHeartbeat * cmp.Or(cfg.Schedule.Poll, 30*time.Second),
		Write: func(ctx context.Context, change func(*gitrepo.Notes) error) error {
			if r.service.elector.Deposed(ctx) {
				return context.Canceled
			}
			return r.git.WriteNotes(ctx, promotion.ShardsRef, change)
		},
	}
}

// exchangeReports reconciles the clusters that waited for another shard. It fails only if no commit may be accepted yet.
func (s *controller) exchangeReports(ctx context.Context) error {
	unblocked, err := s.cfg.Promotion.ExchangeReports(ctx)
	for _, name := range unblocked {
		s.cfg.Schedule.At(name, time.Now())
	}
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot exchange reports with the other shards", "ref", promotion.ShardsRef, "error", err)
	}
	if conflict := s.cfg.Promotion.FindShardConflict(); conflict != "" { // in each poll, like other errors of the configuration
		s.cfg.Log.Error("two shards conflict", "reason", conflict)
	}
	if errors.Is(err, promotion.ErrReportsUnread) {
		return err
	}
	return nil
}

// readForeignClusters reads the clusters outside of the shard's folder, for the rules. own are the units in it; those that
// duplicate a cluster of another folder get an error.
func (s *controller) readForeignClusters(commit string, book promotion.Rulebook, own map[string]manifests.Unit) (map[string]promotion.Cluster, error) {
	shard := s.cfg.Shard
	if shard == nil || !shard.Declared() && book.Text == "" {
		return nil, nil
	}
	units, err := s.everything.At(commit, book.Rules.StateStore)
	if err != nil {
		return nil, fmt.Errorf("read the clusters outside of %s: %w", shard.Folder, err)
	}
	foreign := map[string]promotion.Cluster{}
	here := manifests.Clusters(own)
	for at, u := range units {
		switch {
		case shard.Contains(at):
			refuseDuplicates(own, u.Duplicates)
		case len(u.Errors()) > 0:
			c := describeInvalidUnit(at, u)
			c.Foreign = true
			foreign[at] = c
		default:
			for _, c := range u.Clusters {
				if _, managed := here[c.Name]; !managed {
					foreign[c.Name] = promotion.Cluster{Name: c.Name, Unit: at, Path: c.File, Inputs: u.Inputs, Files: u.Hash, Digest: c.Digest, Foreign: true}
				}
			}
		}
	}
	return foreign, nil
}

// refuseDuplicates keeps a shard from applying a copy of another shard's manifests to that shard's cluster.
func refuseDuplicates(own map[string]manifests.Unit, duplicates map[string]desired.Problem) {
	for _, name := range slices.Sorted(maps.Keys(duplicates)) {
		for at, u := range own {
			if _, refused := u.Duplicates[name]; !refused && slices.Contains(u.Names, name) {
				own[at] = u.WithConflicts(duplicates[name])
			}
		}
	}
}

// movedTo is the folder of a cluster that is now left to another shard; empty for any other. It needs the lock.
func (s *controller) movedTo(cluster string) string {
	if c := s.foreign[cluster]; c.Digest != "" && s.cfg.Shard.Declared() {
		return c.Unit
	}
	return ""
}

func describeMove(folder string) string {
	return "moved to " + folder + ", which another shard manages"
}

// startMoveReport ends the pending statuses of earlier commits. The commit of the move gets its status from the new shard. It needs
// the lock.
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

const shardSeparator = "--"

// shardHost gives a shard its own comments on pull requests.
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

func (h shardHost) Keep(ctx context.Context, number int, c host.StickyComment) error {
	c.Name += shardSeparator + h.shard
	return h.Host.Keep(ctx, number, c)
}

func (h shardHost) StickyComments(ctx context.Context, number int) (map[string]host.Comment, error) {
	all, err := h.Host.StickyComments(ctx, number)
	own := map[string]host.Comment{}
	for name, c := range all {
		if name, is := strings.CutSuffix(name, shardSeparator+h.shard); is {
			own[name] = c
		}
	}
	return own, err
}
