// Package commits decides which commit statuses tell an author what became of a commit, and posts them.
//
// A cluster has an apply status and a drift status (cluster.go), but only on the commits that affect it. Each commit has one
// roll-up, which summarizes all clusters (rollup.go), and statuses about its manifests and rules (commit.go). The service tells a
// [Reporter] about each head with [Reporter.SetHead], and about each reconcile with [Reporter.Begin]. A [Corrector] restores what
// another writer has replaced.
package commits

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/utils/lru"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// postTimeout bounds one write of a status or an audit record, also during a shutdown.
const postTimeout = 10 * time.Second

// Posted has the statuses that commits have been given. [commitstatus.Sender] implements it.
type Posted interface {
	// Pending returns the statuses that are still pending, on all commits.
	Pending() []commitstatus.Status
	// Statuses returns the latest status of each context on a commit.
	Statuses(commit string) []commitstatus.Status
}

// Config configures a [Reporter].
type Config struct {
	// Poster is nil for a service that posts nothing.
	Poster commitstatus.Poster
	Posted Posted
	// Shard names this service among several that manage different folders of the repository; empty if there are no others.
	Shard string

	// Manifests and Promotion read earlier commits, to find out whether the head has superseded them.
	Manifests *manifests.Reader
	Promotion *promotion.Promotion
	// Auditor, if set, counts the changes that a commit has caused.
	Auditor audit.Recorder
	// Plan computes a plan without changing anything, to find out whether the deletion of a cluster has finished.
	Plan func(context.Context, desired.Cluster) (planning.Planned, error)

	Log *slog.Logger
}

// A Reporter decides which statuses a commit gets, and posts them. It is safe for concurrent use.
type Reporter struct {
	cfg Config
	// digests caches the manifest digests of all clusters by [digestKey]. One commit can supersede another for all clusters, and
	// the earlier commit should then be parsed only once.
	digests *lru.Cache
	// removalReports run in the background.
	removalReports sync.WaitGroup

	// mu also guards the first fields of each [clusterState]. No other lock is taken while it is held.
	mu   sync.Mutex
	head string
	// clusters has all managed clusters by name, and members those whose manifests the head has.
	clusters map[string]*clusterState
	members  map[string]Member
	// removing has the clusters whose removal has not been posted yet, each with the commit that removes it.
	removing map[string]string

	// rollUpMu guards rollUp, the last posted commit status that summarizes all clusters. It is locked before mu.
	rollUpMu sync.Mutex
	rollUp   commitstatus.Status
	// rollUpStale is set when a reconcile has changed a state that rollUp summarizes.
	rollUpStale atomic.Bool
}

// New returns a Reporter that knows no head yet.
func New(cfg Config) *Reporter {
	return &Reporter{cfg: cfg, digests: lru.New(maxDigestCommits), clusters: map[string]*clusterState{}, removing: map[string]string{}}
}

// A clusterState is what a [Reporter] remembers about one cluster, until [Reporter.Forget].
type clusterState struct {
	// apply and drift are the latest states, whether or not they were posted; empty if there is none yet. text describes apply.
	apply, drift commitstatus.State
	text         string
	// needsPost is set when a commit affects the cluster or a reconcile does not succeed. A success clears it.
	needsPost bool
	// generation counts the commits that affected the cluster, so that a result for an older one is not taken for the latest.
	//
	// Say that commit B arrives while commit A is reconciled. B marks the cluster as pending, and then A succeeds. Without the
	// count, that success would clear the mark, and B's roll-up would turn green before anything of B had been applied.
	generation int
	// postedOn is the last commit on which a status of the cluster was posted.
	postedOn string
	// removed is set if the cluster's manifests have left the repository.
	removed bool

	// The remaining fields are not guarded by Reporter.mu. Only the running reconcile uses them.

	// wait is what the last reconcile waited for.
	wait waitState
	// supersededBy is the last commit for which the pending statuses of earlier commits were ended.
	supersededBy string
	// heldUpCommit is the last commit that has failed only because of the fault of an earlier one.
	heldUpCommit string
	// damagingCommits has the earlier commits whose success was taken back, each with the digest of the manifests that did the damage.
	damagingCommits map[string]string
	// noDriftCommit is the commit whose last drift status is "no drift".
	noDriftCommit string
	// changeSummary caches a text such as "applied 3 changes; " for the status of changeSummaryCommit.
	changeSummaryCommit, changeSummary string
	// succeededCommit is the commit whose last status is a success.
	succeededCommit string
	// hasReconciled is set once the cluster has been reconciled since the service started.
	hasReconciled bool
	// lastStatusFinal is set if the last reconcile ended with a status other than pending.
	lastStatusFinal bool
}

// A Member describes one of the managed clusters at a new head.
type Member struct {
	// Unit is the path of the cluster's manifests. Invalid is set if they have errors, and Removed if they no longer exist.
	Unit             string
	Invalid, Removed bool
	// Changed is set if the head needs a reconcile of the cluster, and RulesChanged if it has other rules for the cluster.
	Changed, RulesChanged bool
	// Unfinished is set if an earlier process has not finished applying these manifests. It counts only at the first head.
	Unfinished bool

	cluster *clusterState
}

// stateOf returns the state of a cluster, which is zero at first. The caller must hold r.mu.
func (r *Reporter) stateOf(cluster string) *clusterState {
	if r.clusters[cluster] == nil {
		r.clusters[cluster] = &clusterState{damagingCommits: map[string]string{}}
	}
	return r.clusters[cluster]
}

// Forget drops the state of a cluster that is no longer managed.
func (r *Reporter) Forget(cluster string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.clusters, cluster)
}

// SetHead moves to a new head with these clusters, by name, and marks those that the head affects. It posts nothing.
func (r *Reporter) SetHead(commit string, members map[string]Member) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, member := range r.members {
		member.cluster.removed = true
	}
	r.members = map[string]Member{}

	for name, member := range members {
		cluster := r.stateOf(name)
		member.cluster = cluster
		cluster.removed = member.Removed
		if !member.Removed { // a removal has its own status
			r.members[name] = member
		}

		switch {
		case r.head == "": // after a start, every cluster is reconciled
			cluster.needsPost = member.Unfinished
		case member.Changed:
			cluster.apply = commitstatus.Pending
			cluster.drift = ""
			cluster.needsPost = true
			cluster.generation++
		case member.RulesChanged:
			cluster.needsPost = true
			cluster.generation++
		}
	}
	r.head = commit
}

func (r *Reporter) isRemoved(cluster *clusterState) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cluster.removed
}

// Post posts a commit status. It does so even during a shutdown, because commits would otherwise stay pending forever. A
// failure is only logged: the poster keeps the status and retries.
func (r *Reporter) Post(ctx context.Context, posted commitstatus.Status) {
	if r.cfg.Poster == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	if err := r.cfg.Poster.Post(ctx, posted); err != nil {
		r.cfg.Log.Warn("cannot post a commit status; trying again later", "context", posted.Context, "error", err)
	}
}

// PostState posts a status with the context name and a description, like [Reporter.Post].
func (r *Reporter) PostState(ctx context.Context, commit, name string, state commitstatus.State, text string) {
	r.Post(ctx, commitstatus.Status{Commit: commit, Context: name, State: state, Description: text})
}

// PostFailure posts a status with the context name that says why a commit is not applied.
func (r *Reporter) PostFailure(ctx context.Context, commit, name string, state commitstatus.State, why condition.Condition) {
	r.PostState(ctx, commit, name, state, commitstatus.Describe(why))
}
