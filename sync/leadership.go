package sync

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/view/notify"
)

// awaitLeadership blocks until this service leads or the leader cannot be determined. It returns nil if ctx ends first.
func (s *Service) awaitLeadership(ctx context.Context, r *repository) *leader.Term {
	var known []desired.Cluster
	return s.elector.Await(ctx, leader.Candidacy{
		Source:    r.sourceID(),
		Locations: r.findStateStores,
		Check: r.selfCheck(func(ctx context.Context) ([]desired.Cluster, error) {
			clusters, err := r.trustedClusters(ctx)
			if err == nil {
				known = clusters
			}
			return known, err
		}),
	})
}

// selfCheck returns a check of everything that a leader needs: the state directory, kops, the repository and AWS. poll contacts
// the repository, and must return the known clusters even with an error.
func (r *repository) selfCheck(poll func(context.Context) ([]desired.Cluster, error)) leader.Check {
	s := r.service
	return func(ctx context.Context) map[string]error {
		results := map[string]error{"the state directory": durable.WriteCache(s.cfg.StateDir, filepath.Join(s.cfg.StateDir, "writable"), []byte("ok\n"))}
		_, results["kops"] = s.access.Renderer()
		clusters, err := poll(ctx)
		results["repository "+r.git.String()+" "+r.Git.DescribeRef()] = err
		for cluster, err := range s.access.Probe(ctx, clusters) {
			results["AWS for "+cluster] = err
		}
		return results
	}
}

// pollAsLeader tests for the leader's self-check that the Git remote answers, and returns the managed clusters.
func (r *repository) pollAsLeader(ctx context.Context) ([]desired.Cluster, error) {
	_, err := r.git.Peek(ctx)
	return slices.Collect(maps.Values(r.managedClusters())), err
}

// isActive reports whether this service may poll Git and monitor the clusters.
func (s *Service) isActive(ctx context.Context) bool {
	if s.cfg.PlanOnly {
		return ctx.Err() == nil
	}
	return s.elector.IsActive(ctx)
}

// sourceID identifies where the manifests come from: the URL, the followed ref and the folder.
func (r *repository) sourceID() string {
	return r.git.String() + " " + r.Git.DescribeRef() + " " + r.Path
}

func locationOf(c desired.Cluster) leader.Location {
	return leader.Location{Cluster: c.Name, Region: c.Region, ConfigBase: c.ConfigBase}
}

// findStateStores returns the state stores of all clusters, by URL. If Git is down or no manifests are valid, it tries in turn
// the locally cached list of clusters, the configured [Config.StateStore] and earlier commits.
func (r *repository) findStateStores(ctx context.Context) (map[string]leader.Location, error) {
	found := map[string]leader.Location{}
	clusters, err := r.trustedClusters(ctx)
	for _, c := range clusters {
		found[locationOf(c).Store()] = locationOf(c)
	}
	if len(found) > 0 {
		return found, err
	}
	var inventory map[string]inventoryEntry
	_ = r.inventory.Load(&inventory) // it is a cache
	for _, entry := range inventory {
		found[entry.Store()] = entry.Location
	}
	if store := strings.TrimSuffix(r.service.cfg.StateStore, "/"); len(found) == 0 && store != "" {
		at := leader.Location{Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1"), ConfigBase: store + "/any"}
		found[at.Store()] = at
	}
	if len(found) > 0 || err != nil {
		return found, err
	}
	for _, c := range r.lastReadableClusters(ctx) {
		found[locationOf(c).Store()] = locationOf(c)
	}
	return found, nil
}

// trustedClusters returns the clusters of the newest commit, or none if its signature is refused.
func (r *repository) trustedClusters(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := r.git.Peek(ctx)
	if err != nil {
		return nil, err
	}
	if !r.isTrusted(commit) {
		return nil, nil
	}
	all, _, err := r.clustersAt(ctx, commit)
	return all, err
}

// maxInvalidCommits bounds the search through history for valid manifests. All manifests are parsed again for each commit.
const maxInvalidCommits = 20

// lastReadableClusters returns the clusters of the newest commit that is trusted and has valid manifests.
func (r *repository) lastReadableClusters(ctx context.Context) []desired.Cluster {
	commit, err := r.git.Peek(ctx)
	for range maxInvalidCommits {
		if err != nil || commit == "" {
			break
		}
		if r.isTrusted(commit) {
			if clusters, invalid, _ := r.clustersAt(ctx, commit); len(clusters) > 0 || !invalid {
				return clusters
			}
		}
		commit, err = r.git.Parent(commit)
	}
	return nil
}

// clustersAt returns the clusters that a commit describes, and whether any of its manifests are invalid.
func (r *repository) clustersAt(ctx context.Context, commit string) (all []desired.Cluster, invalid bool, err error) {
	data, _ := r.git.File(commit, rules.File) // without a rules file, each manifest names its state store
	book, _ := rules.Read(data)               // problems are reported in the commit's status
	units, err := (&manifests.Reader{Repository: r.git, Path: r.Path, Expand: access.ExpandTemplates(ctx)}).At(commit, book.StateStore)
	for _, name := range slices.Sorted(maps.Keys(units)) {
		all = append(all, units[name].Clusters...)
		invalid = invalid || len(units[name].Errors()) > 0
	}
	return all, invalid, err
}

// leaderHost wraps a Git host, and drops statuses and comments once this service has lost the leadership.
type leaderHost struct {
	host.Host
	elector *leader.Elector
}

func (h leaderHost) Post(ctx context.Context, s commitstatus.Status) error {
	if !h.elector.MayPost(ctx) {
		return nil
	}
	return h.Host.Post(ctx, s)
}

func (h leaderHost) UpsertComment(ctx context.Context, number int, c host.StickyComment) error {
	if !h.elector.MayPost(ctx) {
		return nil
	}
	return h.Host.UpsertComment(ctx, number, c)
}

// leaderReceiver wraps a receiver, and drops notifications once this service has lost the leadership.
type leaderReceiver struct {
	notify.Receiver
	elector *leader.Elector
}

func (r leaderReceiver) Send(ctx context.Context, n notify.Notice) error {
	if r.elector.IsDeposed(ctx) {
		return nil
	}
	return r.Receiver.Send(ctx, n)
}
