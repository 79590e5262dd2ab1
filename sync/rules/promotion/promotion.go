package promotion

import (
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/state"
)

// Config holds the dependencies of a [Promotion].
type Config struct {
	// State persists the progress of the clusters across restarts.
	State *state.Document
	Log   *slog.Logger
}

// A Promotion applies the rules in quorate.yaml to all clusters of one repository. It is safe for concurrent use.
type Promotion struct {
	cfg Config

	mu       sync.Mutex
	head     gitrepo.Commit
	rulebook Rulebook
	clusters []Cluster           // the clusters at the head, sorted by name
	blocked  map[string]bool     // the clusters that the rules currently block
	progress map[string]progress // by cluster; [Config.State] holds it
	revision int                 // counts the outcomes that concern other clusters
	looks    looks
}

// A Cluster is a cluster as the head of the branch describes it.
type Cluster struct {
	Name string
	// Path is the file with its Cluster document.
	Path string
	// Digest is the SpecDigest of the manifests. If they cannot be read, Digest is empty and ReadError explains why.
	Digest, ReadError string
	// UnsizedDigest leaves out the sizes of the worker groups. An admission is for this digest, so a scale-up stops no rollout.
	UnsizedDigest string
	// Sizes are those that it leaves out. An admission ends if one of them is lowered.
	Sizes map[string]desired.Size
	// Unmanaged is true if the cluster is outside the service's folder. Such a cluster has no Digest.
	Unmanaged bool
	// ImageUses are the images that the manifests ask for.
	ImageUses []desired.ImageUse
}

// withPart returns the cluster as if the head had only a part of its edits. part may be nil.
func (c Cluster) withPart(part *desired.Cluster) Cluster {
	if part != nil {
		c.Digest, c.UnsizedDigest, c.Sizes = part.SpecDigest, part.UnsizedDigest, part.WorkerSizes()
	}
	return c
}

// New creates a Promotion and loads the state that an earlier process saved.
func New(cfg Config) *Promotion {
	p := &Promotion{cfg: cfg, progress: map[string]progress{}, blocked: map[string]bool{}, looks: newLooks()}
	state.Load(cfg.State, &p.progress)
	return p
}

// CurrentRulebook returns the rules at the head.
func (p *Promotion) CurrentRulebook() Rulebook {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rulebook
}

// EnvironmentOf returns the name of a cluster's environment at the head, or "" if it is in none. isKnown is false unless the rules
// and the cluster's manifests are valid.
func (p *Promotion) EnvironmentOf(name string) (environment string, isKnown bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	cluster, found := p.findCluster(name)
	if !found || len(p.rulebook.Problems) > 0 {
		return "", false
	}
	return p.rulebook.Rules.EnvironmentFor(cluster.Path).Name, true
}

// ListEnvironments returns the names of the environments at the head. isKnown is false without a head, or if its rules are invalid.
func (p *Promotion) ListEnvironments() (names []string, isKnown bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.head.Hash == "" || len(p.rulebook.Problems) > 0 {
		return nil, false
	}
	return p.rulebook.listEnvironments(), true
}

// SetHead makes the rules and clusters of a commit the current ones. It returns the clusters that were blocked, which the caller
// must reconcile again.
func (p *Promotion) SetHead(commit gitrepo.Commit, rulebook Rulebook, clusters []Cluster) []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.head = commit
	p.rulebook = rulebook
	p.clusters = clusters
	slices.SortFunc(p.clusters, func(a, b Cluster) int { return strings.Compare(a.Name, b.Name) })

	// Drop the progress of removed clusters only if all manifests are readable. A missing cluster may be in an unreadable one.
	isUnreadable := func(c Cluster) bool { return c.Digest == "" && !c.Unmanaged }
	if !slices.ContainsFunc(p.clusters, isUnreadable) {
		maps.DeleteFunc(p.progress, func(name string, _ progress) bool { return !p.isReadable(name) })
	}

	p.saveState()

	unblocked := slices.Sorted(maps.Keys(p.blocked))
	clear(p.blocked)
	clear(p.looks.lastWait)
	clear(p.looks.askedAt)
	return unblocked
}

// findCluster returns the named cluster at the head. found is false if it has no readable manifests. The caller holds p.mu.
func (p *Promotion) findCluster(name string) (cluster Cluster, found bool) {
	// Several manifests may have the name, and not all of them need be readable.
	first, _ := slices.BinarySearchFunc(p.clusters, name, func(c Cluster, name string) int { return strings.Compare(c.Name, name) })
	for i := first; i < len(p.clusters) && p.clusters[i].Name == name; i++ {
		if p.clusters[i].Digest != "" {
			return p.clusters[i], true
		}
	}
	return Cluster{}, false
}

// isReadable reports whether the head has readable manifests for the cluster. The caller holds p.mu.
func (p *Promotion) isReadable(name string) bool {
	_, found := p.findCluster(name)
	return found
}

// unblockAllExcept clears the blocked mark of every cluster but one, and returns the cleared names. The caller holds p.mu.
func (p *Promotion) unblockAllExcept(except string) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.blocked)), func(name string) bool { return name == except })
	maps.DeleteFunc(p.blocked, func(name string, _ bool) bool { return name != except })
	return names
}

// setProgress records how far a cluster has got with applying its manifests, and saves the state if it changed. The caller holds
// p.mu.
func (p *Promotion) setProgress(cluster string, updated progress) {
	if before, isRecorded := p.progress[cluster]; !isRecorded || !reflect.DeepEqual(before, updated) {
		p.progress[cluster] = updated
		p.saveState()
	}
}

// saveState saves the progress of all clusters, and logs a failure. The caller holds p.mu.
func (p *Promotion) saveState() {
	if err := p.cfg.State.SaveBatched(&p.mu, func() any { return p.progress }); err != nil {
		p.cfg.Log.Warn("cannot save the progress of the clusters; a restart would lose it", "error", err)
	}
}
