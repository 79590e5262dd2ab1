package authorization

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

// History reads the commits of the branch. [gitrepo.Repo] implements it.
type History interface {
	HasCommit(commit string) bool
	IsDescendant(commit, older string) (bool, error)
	FindLine(base, head string) (gitrepo.Line, error)
	ListSteps(line gitrepo.Line, head string) ([]gitrepo.Step, error)
	File(commit, path string) ([]byte, error)
}

// Service is what a check needs of the service that runs it.
type Service interface {
	// ReadUnits returns the manifests of a commit. store is the state store of those that name none.
	ReadUnits(commit, store string) (map[string]manifests.Unit, error)
	// LastApplied returns the commit that was last applied to a cluster, or "" if none was.
	LastApplied(ctx context.Context, cluster string) (string, error)
	// ClusterStore opens the cluster's folder of Quorate's state.
	ClusterStore(context.Context, desired.Cluster) (*state.Store, error)
	// SaveAuthorized stores the record.
	SaveAuthorized(Record)
}

// Reviews judges a difference as a pull request is judged.
type Reviews interface {
	// Assess returns the risks of a change. base is nil for a new cluster. The error wraps [ErrUnrenderable] if kops refuses merged.
	Assess(ctx context.Context, base *desired.Cluster, merged desired.Cluster) (Assessment, error)
	// FindApproval searches for the pull request in which a difference had its approvals.
	FindApproval(context.Context, Query) (Approval, error)
	// IsOneMerge reports whether a difference is that of one pull request. It ignores the needs.
	IsOneMerge(context.Context, Query) (bool, error)
}

// ErrUnrenderable means that the risks of manifests are unknown, because kops cannot render them.
var ErrUnrenderable = errors.New("its risks are unknown")

// An Assessment has the risks of the difference between two commits.
type Assessment struct {
	rules.ClusterChange
	// DependsOnAWS is set if only a plan against AWS shows all risks, as for a confirmation that retries whatever has halted.
	DependsOnAWS bool
}

// A Query describes a difference that has reached the branch.
type Query struct {
	// Key is the name of a cluster or [RulesKey], and Digest is the result of [Digest].
	Key, Digest string
	// Needs are the approvals for its risks. It has those of MayNeed too, unless a pull request's plan has shown that it has not.
	Needs, MayNeed rules.Needs

	// Head is the newest commit of the branch. The merge that has completed the difference ends at one of Commits.
	Head    string
	Commits []string
	// FirstCommits is like Commits, for the first of several commits that are judged together. Otherwise it is nil.
	FirstCommits []string
	// Recurs is set if the branch gets the same version or the same edits again later. A comment that has shown it then speaks of the later one.
	Recurs bool
	// Used has the pull requests that must not count.
	Used []int
}

// An Approval is the answer to a [Query].
type Approval struct {
	// Number is that of the pull request, or zero if there is none.
	Number int
	// Missing says which approvals the difference lacks. It is empty if it had them.
	Missing string
}

// A Hold keeps a cluster at its last authorised manifests.
type Hold struct {
	// Reason is one of the code NotApproved.
	Reason condition.Condition
	// Cluster has those manifests, with the pause and the added workers of the head. It is zero if the cluster is new, or if a force
	// push has dropped them. Commit is where they are from.
	Cluster desired.Cluster
	Commit  string

	// id releases the hold, if the state store of confirmIn has it. wanted is the identity of the head's version.
	id, wanted string
	confirmIn  desired.Cluster
}

// Equal reports whether two holds keep the same manifests, and say the same.
func (h Hold) Equal(other Hold) bool {
	return h.Reason.String() == other.Reason.String() && h.Cluster.Digest == other.Cluster.Digest
}

// A Baseline has what pull requests are compared with in place of the head of the branch, by cluster name or [RulesKey].
type Baseline map[string]Base

// A Base is the last authorised version of what the head has in another.
type Base struct {
	Version
	// IsHeld is set if the head's version lacks its approvals. Otherwise it is invalid or gone.
	IsHeld bool
}

// Equal reports whether two baselines have the same versions.
func (b Baseline) Equal(other Baseline) bool {
	return maps.EqualFunc(b, other, func(x, y Base) bool { return x.IsHeld == y.IsHeld && x.identity() == y.identity() })
}

// Config holds the dependencies of a [Check].
type Config struct {
	History History
	Service Service
	Reviews Reviews
	// Record is the one that was last saved. Without one, LastHead is the head that an earlier release has last accepted, if any.
	Record   Record
	LastHead string
	// Parallel is how many clusters are judged at once.
	Parallel int
	Log      *slog.Logger
}

// A Check judges each new head of the branch. Only [Check.Baseline] may be called concurrently with another method.
type Check struct {
	cfg    Config
	record Record
	holds  map[string]Hold
	// head is the commit of the last pass, and headRules the text of its rules. headSince is when it was first judged.
	head, headRules string
	headSince       time.Time
	// dueAt is when that commit is to be judged again, or zero if the result would be the same.
	dueAt time.Time

	mu       sync.Mutex
	baseline Baseline
}

// New returns a check that continues from the saved record.
func New(cfg Config) *Check { return &Check{cfg: cfg, record: cfg.Record} }

// Baseline returns what the last pass has not authorised. The result must not be modified.
func (c *Check) Baseline() Baseline {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.baseline
}

// IsDue reports whether the same head must be judged again: the Git host could not answer, it may have learned of a merge since, or
// an operator has confirmed a hold. It must be called before each pass. Without a hold, it makes no request.
func (c *Check) IsDue(ctx context.Context) bool {
	for name, hold := range c.holds {
		if !c.isConfirmed(ctx, hold) {
			continue
		}

		c.cfg.Log.Warn("an operator has confirmed a commit that lacks its approvals", "cluster", name, "commit", c.head, "id", hold.id)
		c.record.Entries[name] = Entry{Commit: c.head, Identity: hold.wanted, Used: c.record.Entries[name].Used}
		if book := c.record.Entries[RulesKey]; !book.HeldSince.IsZero() {
			c.record.Entries[RulesKey] = Entry{Commit: c.head, Identity: c.headRules, Used: book.Used}
		}
		delete(c.holds, name)
		c.dueAt = time.Now()
	}
	return !c.dueAt.IsZero() && !time.Now().Before(c.dueAt)
}

func (c *Check) isConfirmed(ctx context.Context, hold Hold) bool {
	if hold.id == "" || hold.confirmIn.Name == "" {
		return false
	}

	var saved Confirmation
	store, err := c.cfg.Service.ClusterStore(ctx, hold.confirmIn)
	if err == nil {
		saved, _, err = state.Get[Confirmation](ctx, store, ConfirmationFile)
	}
	if err != nil && ctx.Err() == nil {
		c.cfg.Log.Warn("cannot read whether an operator has confirmed a commit", "cluster", hold.confirmIn.Name, "error", err)
	}
	return saved.ID == hold.id
}
