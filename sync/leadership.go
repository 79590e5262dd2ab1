package sync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/view/notify"
)

// awaitLeadership blocks until this service leads; nil if ctx ends first.
func (s *Service) awaitLeadership(ctx context.Context, repos []*repository) *leader.Term {
	var sources []string
	for _, r := range repos {
		sources = append(sources, r.source())
	}
	slices.Sort(sources)
	known := map[*repository][]desired.Cluster{}
	return s.elector.Await(ctx, leader.Candidacy{
		Source:    strings.Join(sources, "\n"),
		Locations: func(ctx context.Context) (map[string]leader.Location, error) { return s.locations(ctx, repos) },
		Check: s.selfCheck(repos, func(ctx context.Context, r *repository) ([]desired.Cluster, error) {
			clusters, err := r.trustedClusters(ctx)
			if err == nil {
				known[r] = clusters
			}
			return known[r], err
		}),
	})
}

// selfCheck tests what a leader needs. poll contacts a repository; it returns the known clusters even with an error.
func (s *Service) selfCheck(repos []*repository, poll func(context.Context, *repository) ([]desired.Cluster, error)) leader.Check {
	return func(ctx context.Context) map[string]error {
		results := map[string]error{"the state directory": durable.WriteCache(s.cfg.StateDir, filepath.Join(s.cfg.StateDir, "writable"), []byte("ok\n"))}
		_, results["kops"] = s.access.Renderer()
		var all []desired.Cluster
		for _, r := range repos {
			clusters, err := poll(ctx, r)
			results["repository "+r.git.String()+" "+r.Git.Follows()] = err
			all = append(all, clusters...)
		}
		for cluster, err := range s.access.Probe(ctx, all) {
			results["AWS for "+cluster] = err
		}
		return results
	}
}

// pollAsLeader is the leader's poll for [Service.selfCheck].
func pollAsLeader(ctx context.Context, r *repository) ([]desired.Cluster, error) {
	_, err := r.git.Peek(ctx)
	return slices.Collect(maps.Values(r.clusters())), err
}

// active reports whether this service may poll and post.
func (s *Service) active(ctx context.Context) bool {
	if s.cfg.PlanOnly {
		return ctx.Err() == nil
	}
	return s.elector.Active(ctx)
}

// source identifies where the manifests of this ref come from. Replicas may pin their clusters differently.
func (r *repository) source() string { return r.git.String() + " " + r.Git.Follows() + " " + r.Path }

func locationOf(c desired.Cluster) leader.Location {
	return leader.Location{Cluster: c.Name, Region: c.Region, ConfigBase: c.ConfigBase}
}

// locations are the state stores of all clusters, by URL. Without Git or valid manifests they come from the cached
// inventory, or else from the operator, or else from earlier commits.
func (s *Service) locations(ctx context.Context, repos []*repository) (map[string]leader.Location, error) {
	found := map[string]leader.Location{}
	var failed error
	for _, r := range repos {
		clusters, err := r.trustedClusters(ctx)
		failed = errors.Join(failed, err)
		for _, c := range clusters {
			found[locationOf(c).Store()] = locationOf(c)
		}
	}
	if len(found) > 0 {
		return found, failed
	}
	for _, r := range repos {
		var inventory map[string]inventoryEntry
		_ = r.inventory.Load(&inventory) // it is a cache
		for _, entry := range inventory {
			found[entry.Store()] = entry.Location
		}
	}
	if store := strings.TrimSuffix(s.cfg.StateStore, "/"); len(found) == 0 && store != "" {
		at := leader.Location{Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"), ConfigBase: store + "/any"}
		found[at.Store()] = at
	}
	if len(found) > 0 || failed != nil {
		return found, failed
	}
	for _, r := range repos {
		for _, c := range r.lastReadableClusters(ctx) {
			found[locationOf(c).Store()] = locationOf(c)
		}
	}
	return found, nil
}

// trustedClusters are those of the last trusted commit where commits must be signed, and else of the newest.
func (r *repository) trustedClusters(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := r.git.Peek(ctx)
	if err != nil {
		return nil, err
	}
	if anchor := r.signatures.Anchor; anchor.InForce {
		commit = anchor.Commit
	}
	all, _, err := r.clustersAt(ctx, commit)
	return all, err
}

// maxInvalidCommits bounds the search for valid manifests. Each commit costs a parse of all of them.
const maxInvalidCommits = 20

// lastReadableClusters are those of the commit before the manifests became invalid. Where commits must be signed there are
// none: the history of a trusted commit need not be trusted.
func (r *repository) lastReadableClusters(ctx context.Context) []desired.Cluster {
	commit, err := r.git.Peek(ctx)
	for range maxInvalidCommits {
		if err != nil || commit == "" || r.signatures.Anchor.InForce {
			break
		}
		if clusters, invalid, _ := r.clustersAt(ctx, commit); len(clusters) > 0 || !invalid {
			return clusters
		}
		commit, err = r.git.Parent(commit)
	}
	return nil
}

// clustersAt also reports whether any manifests of the commit are invalid.
func (r *repository) clustersAt(ctx context.Context, commit string) (all []desired.Cluster, invalid bool, err error) {
	data, _ := r.git.File(commit, rules.File) // without one, each manifest names its store
	book, _ := rules.Read(data)               // the commit's status reports its problems
	units, err := (&manifests.Reader{Repository: r.git, Path: r.Path, Expand: access.ExpandTemplates(ctx)}).At(commit, book.StateStore)
	for _, name := range slices.Sorted(maps.Keys(units)) {
		all, invalid = append(all, units[name].Clusters...), invalid || len(units[name].Errors()) > 0
	}
	return all, invalid, err
}

// leaderHost is a Git host to which a deposed leader posts nothing.
type leaderHost struct {
	host.Host
	elector *leader.Elector
}

func (h leaderHost) Post(ctx context.Context, s commitstatus.Status) error {
	if h.elector.Deposed(ctx) {
		return nil
	}
	return h.Host.Post(ctx, s)
}

func (h leaderHost) Keep(ctx context.Context, number int, c host.StickyComment) error {
	if h.elector.Deposed(ctx) {
		return nil
	}
	return h.Host.Keep(ctx, number, c)
}

// leaderReceiver is a receiver that a deposed leader does not notify.
type leaderReceiver struct {
	notify.Receiver
	elector *leader.Elector
}

func (r leaderReceiver) Send(ctx context.Context, n notify.Notice) error {
	if r.elector.Deposed(ctx) {
		return nil
	}
	return r.Receiver.Send(ctx, n)
}
