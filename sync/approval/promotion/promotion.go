package promotion

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/state"
)

// Config is what a [Promotion] works with.
type Config struct {
	// History holds the rules, and how changes came to the branch; gitrepo.Repo does.
	History History
	// Reviews knows who approved what; nil without a Git host that has reviews.
	Reviews Reviews
	// Approvals are those that were given by a comment; nil for none.
	Approvals func(cluster, digest string) []Approval
	// IsEditedUpgrade reports that the service opened a pull request, and that a user changed what it does to the manifests with a
	// digest; nil if the service opens none.
	IsEditedUpgrade func(number int, head, digest string) bool
	// Branch is the one that is applied.
	Branch string
	// State holds the progress of the clusters and the agreed rules over restarts.
	State *state.Document
	// Shard is nil for a service that manages the whole repository.
	Shard *Shard
	Log   *slog.Logger
}

// A Promotion decides for all clusters of one repository. It is safe for concurrent use.
type Promotion struct {
	cfg     Config
	origins *origins
	// exchangeMu serializes the exchanges of reports with other shards. It is taken before mu.
	exchangeMu sync.Mutex

	mu       sync.Mutex
	head     gitrepo.Commit
	book     Rulebook
	clusters []Cluster       // of the head, sorted by name
	blocked  map[string]bool // the clusters that the rules keep waiting
	state    savedState
	shards   shardState
}

// savedState is what [Config.State] holds.
type savedState struct {
	Progress map[string]progress `json:"clusters"`
	Baseline baseline            `json:"baseline"`
}

// A Cluster is one that the head of the branch describes.
type Cluster struct {
	Name string
	// Unit is the folder of its manifests, or their file; Path is the file with its Cluster document.
	Unit, Path string
	// Inputs are [gitrepo.Unit.Inputs]. A change of one is a change of the cluster.
	Inputs []string
	// Files is the hash of its unit.
	Files string
	// Digest is of its manifests. It is empty if they cannot be read, and Trouble says why.
	Digest, Trouble string
	// Foreign says that it is outside of the folder of this shard.
	Foreign bool
}

// New makes a promotion, with what an earlier process knew of the clusters.
func New(cfg Config) *Promotion {
	p := &Promotion{cfg: cfg, origins: &origins{cfg: cfg}, state: savedState{Progress: map[string]progress{}}, blocked: map[string]bool{}}
	if err := cfg.State.Load(&p.state); err != nil {
		p.state = savedState{Progress: map[string]progress{}}
		cfg.Log.Warn("what was known of the clusters is lost: every soak begins anew", "error", err)
	}
	return p
}

// Current are the rules of the head.
func (p *Promotion) Current() Rulebook {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.book
}

// Head is the commit that the current rules are from; empty before the first.
func (p *Promotion) Head() (string, Rulebook) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.head.Hash, p.book
}

// SetHead makes the rules and clusters of a commit the current ones. It returns the clusters that were blocked: the caller
// reconciles them again.
func (p *Promotion) SetHead(commit gitrepo.Commit, book Rulebook, clusters []Cluster) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.head = commit
	p.book = book
	p.clusters = clusters
	slices.SortFunc(p.clusters, func(a, b Cluster) int { return strings.Compare(a.Name, b.Name) })
	// A cluster that seems removed may be in manifests that cannot be read.
	if !slices.ContainsFunc(p.clusters, func(c Cluster) bool { return c.Digest == "" }) {
		maps.DeleteFunc(p.state.Progress, func(name string, _ progress) bool { return p.cluster(name).Digest == "" })
	}
	p.adoptBaseline()
	p.adoptReports()
	p.noteHead()
	p.save()
	return p.unblock("")
}

// cluster is zero if the head has no readable manifests of that name. The caller holds p.mu.
func (p *Promotion) cluster(name string) Cluster {
	i, _ := slices.BinarySearchFunc(p.clusters, name, func(c Cluster, name string) int { return strings.Compare(c.Name, name) })
	for ; i < len(p.clusters) && p.clusters[i].Name == name; i++ {
		if p.clusters[i].Digest != "" {
			return p.clusters[i]
		}
	}
	return Cluster{}
}

// unblock forgets and returns the blocked clusters, except one. The caller holds p.mu.
func (p *Promotion) unblock(except string) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.blocked)), func(name string) bool { return name == except })
	maps.DeleteFunc(p.blocked, func(name string, _ bool) bool { return name != except })
	return names
}

// setProgress also saves it. A commit that left the cluster's files alone is only saved with the next change: the commits
// between it and the saved one have nothing to approve. The caller holds p.mu.
func (p *Promotion) setProgress(cluster string, now progress) {
	before := p.state.Progress[cluster]
	p.state.Progress[cluster] = now
	if before.Commit == before.Applied && now.Commit == now.Applied && before.Files != "" {
		before.Commit = now.Commit
		before.Applied = now.Applied
	}
	if before != now {
		p.save()
	}
}

func (p *Promotion) save() {
	if err := p.cfg.State.SaveBatched(&p.mu, func() any { return p.state }); err != nil {
		p.cfg.Log.Warn("what is known of the clusters is not kept over a restart", "error", err)
	}
}
