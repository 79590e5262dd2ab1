// Package branch decides what may be applied of the branch that the service follows.
//
// A poll makes two calls, and reports their results itself, because this package posts nothing:
//
//   - [Branch.Fetch] fetches the newest commit, and checks its history and its signature (fetch.go).
//   - [Branch.Accept] reads its rules and manifests, and checks their approvals. The result is a [Head] (head.go, manifests.go).
//
// history.go has what a reconcile asks about commits, and peek.go what a standby reads without a poll.
package branch

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/state"
)

// Config holds the dependencies of a [Branch].
type Config struct {
	Repository manifests.Repository
	// Manifests reads the service's folder of the repository.
	Manifests *manifests.Reader
	// Shard names this service among several that manage different folders of the repository; empty if there are no others.
	Shard string
	// TrustedKeysFile lists the public keys of which one must have signed the head. If it is empty, signatures are not required.
	TrustedKeysFile string
	// Approvals configures the check of approvals, to which [New] adds the readers and the saved record. It is nil for a service that
	// only plans, and so has nothing to hold.
	Approvals *authorization.Config
	// LastHead stores the last accepted commit.
	LastHead *state.Document
	Log      *slog.Logger
}

// A Branch follows one branch, tag or commit. Only one goroutine may call [Branch.Fetch] and [Branch.Accept]. The other methods are
// safe for concurrent use.
type Branch struct {
	cfg Config
	// allManifests reads the whole repository. It is nil if that is the service's folder.
	allManifests *manifests.Reader
	// approvals is nil without [Config.Approvals].
	approvals *authorization.Check

	// head is the last result of Accept. committedRules are the rules in its commit, whether or not they are in force.
	head           Head
	committedRules promotion.Rulebook

	// descendants has, for the commits that [Branch.IsInHistory] has found, the last head that had them. notInHistory has, for those
	// that it has not found, the head that lacked them.
	descendants, notInHistory sync.Map
	// listed has the last answer of [Branch.ListCommits], by cluster.
	listed sync.Map
	// idlePollTook is the duration of the last poll that found no new commit. gaveUpAt is when [Branch.AskForHead] last gave up.
	idlePollTook atomic.Int64
	gaveUpAt     atomic.Pointer[time.Time]
	// root is the last result of [Branch.FindRoot].
	root atomic.Pointer[string]

	mu      sync.Mutex
	saved   savedHead
	refused refusal
}

// savedHead is the last head that the service accepted. It outlives a restart.
type savedHead struct {
	Commit string `json:"commit"`
	// IsChecked is set if the service that accepted it checks approvals before it applies a commit. Authorized is how far they reach.
	IsChecked  bool                 `json:"checked,omitempty"`
	Authorized authorization.Record `json:"authorized,omitzero"`
}

// New returns a Branch that continues from the last accepted commit. It makes no request.
func New(cfg Config) *Branch {
	b := &Branch{cfg: cfg}
	state.Load(cfg.LastHead, &b.saved)

	own := cfg.Manifests
	if own.Path != "" {
		b.allManifests = &manifests.Reader{Repository: cfg.Repository, Expand: own.Expand, Owner: own.Owner, Parallel: own.Parallel}
	}

	if cfg.Approvals != nil {
		check := *cfg.Approvals
		check.Manifests, check.AllManifests, check.Parallel = own, b.allManifests, own.Parallel
		check.Record = b.saved.Authorized
		if !b.saved.IsChecked { // it was accepted by a release that applied whatever was merged
			check.LastHead = b.saved.Commit
		}
		b.approvals = authorization.New(check)
	}
	return b
}

// save changes the saved head and writes its document. A failure is only logged.
func (b *Branch) save(change func(*savedHead)) {
	b.mu.Lock()
	defer b.mu.Unlock()

	change(&b.saved)
	if err := b.cfg.LastHead.SaveBatched(&b.mu, func() any { return b.saved }); err != nil {
		b.cfg.Log.Warn("cannot save the last accepted commit", "error", err)
	}
}

// Baseline returns what pull requests are compared with in place of the head.
func (b *Branch) Baseline() authorization.Baseline {
	if b.approvals == nil {
		return nil
	}
	return b.approvals.Baseline()
}

// VerifyAuthorized returns a wait if a cluster's state store has a verdict on approvals that the last poll has not seen.
func (b *Branch) VerifyAuthorized(ctx context.Context, cluster desired.Cluster, commit string) condition.Condition {
	if b.approvals == nil {
		return condition.Condition{}
	}
	return b.approvals.Verify(ctx, cluster, commit)
}
