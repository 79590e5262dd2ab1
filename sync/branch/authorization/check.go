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
	ListSteps(between gitrepo.Line, head string) ([]gitrepo.Step, error)
	File(commit, path string) ([]byte, error)
}

// An Assessor finds the risks of a difference, as for a pull request.
type Assessor interface {
	// Assess returns the risks of a change. base is nil for a new cluster. The error wraps [ErrUnrenderable] if kops refuses merged.
	Assess(ctx context.Context, base *desired.Cluster, merged desired.Cluster) (Assessment, error)
}

// Reviews answers for the Git host.
type Reviews interface {
	Assessor
	// FindPull returns the number of the pull request that the Git host names for a commit of the branch, or zero.
	FindPull(ctx context.Context, commit string) (int, error)
	// IsFromPull reports whether a commit in the history of head is one of a pull request's own, or a rebased copy of one.
	IsFromPull(ctx context.Context, head string, number int, commit string) (bool, error)
	// FindApproval searches for the pull request in which a difference had its approvals.
	FindApproval(context.Context, Query) (Approval, error)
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

	// Head is the newest commit of the branch. Parent is the commit before the merge that has completed the difference, or "".
	Head, Parent string
	// Pull is the pull request that the Git host names for that merge, or zero.
	Pull int
	// Recurs is set if the branch gets the same version or the same edits again later. A comment that has shown it then speaks of the later one.
	Recurs bool
	// Used and UsedHeads have the pull requests that must not count, by their number and by their head.
	Used      []int
	UsedHeads []string
}

// An Approval is the answer to a [Query].
type Approval struct {
	// Number and Head are those of the pull request, or zero if there is none.
	Number int
	Head   string
	// Missing says which approvals the difference lacks. It is empty if it had them.
	Missing string
}

// A Hold keeps a cluster at its last authorized manifests.
type Hold struct {
	// Reason is one of the code NotApproved.
	Reason condition.Condition
	// Cluster has those manifests, with the pause and the added workers of the head. It is zero if the cluster is new, or if they are
	// unknown. Commit is where they are from.
	Cluster desired.Cluster
	Commit  string

	// id releases the hold, if the state store of confirmIn has it. wanted is the head's version.
	id        string
	wanted    Version
	confirmIn desired.Cluster
}

// Equal reports whether two holds keep the same manifests, and say the same.
func (h Hold) Equal(other Hold) bool {
	return h.Reason.String() == other.Reason.String() && h.Cluster.Digest == other.Cluster.Digest
}

// A Baseline has what pull requests are compared with in place of the head of the branch, by cluster name or [RulesKey].
type Baseline map[string]Base

// A Base is the last authorized version of what the head has in another.
type Base struct {
	Version
	// IsHeld is set if the head's version lacks its approvals. Otherwise it is invalid or gone.
	IsHeld bool
	// IsUnknown is set in place of the version of a cluster that exists. A change then needs every approval.
	IsUnknown bool
}

// Equal reports whether two baselines have the same versions.
func (b Baseline) Equal(other Baseline) bool {
	return maps.EqualFunc(b, other, func(x, y Base) bool {
		return x.IsHeld == y.IsHeld && x.IsUnknown == y.IsUnknown && x.identity() == y.identity()
	})
}

// Config holds the dependencies of a [Check].
type Config struct {
	History History
	Reviews Reviews
	// Manifests reads the service's folder. AllManifests reads the whole repository, and is needed only if that is more.
	Manifests, AllManifests *manifests.Reader
	// StateStore, if set, is the state store of the manifests that name none, under rules that name none either.
	StateStore string

	// ClusterStore opens the cluster's folder of Quorate's state.
	ClusterStore func(context.Context, desired.Cluster) (*state.Store, error)
	// ChangesExisting reports whether AWS has the cluster already, and these manifests would change it.
	ChangesExisting func(context.Context, desired.Cluster) (bool, error)
	// HasClaimConflict reports whether the manifests name a store or a resource of another cluster.
	HasClaimConflict func(context.Context, desired.Cluster) bool
	// LastAudited returns the commit that the audit log has as the last that was applied to a cluster, or "".
	LastAudited func(ctx context.Context, cluster string) (string, error)
	// OnlyMonitors reports whether another process may be the leader. Nothing is written to a cluster's state store then.
	OnlyMonitors func() bool

	// Record is the one that was last saved. Without one, LastHead is the head that an earlier release has last accepted, if any.
	Record   Record
	LastHead string
	// IsCommand is set for a check that runs once. Each of its runs is a first start, so it cannot trust the head that it finds.
	IsCommand bool
	// Parallel is how many clusters are judged at once.
	Parallel int
	Log      *slog.Logger
}

// A Check judges each new head of the branch. Only [Check.Baseline], [Check.Verify] and [Check.ListCommits] may be called concurrently
// with another method.
type Check struct {
	cfg    Config
	record Record
	holds  map[string]Hold
	// head is the commit of the last pass, and headSince is when it was first judged.
	head      string
	headSince time.Time
	// headRules are the rules of that commit, or nil if they are invalid.
	headRules *Version
	// dueAt is when that commit is to be judged again, or zero if the result would be the same.
	dueAt time.Time

	mu       sync.Mutex
	baseline Baseline
	// known has what each cluster's state store was last found to have, or was given.
	known map[string]knownStore
	// withoutPull has the commits behind a hold for which the Git host has named no pull request.
	withoutPull map[string]bool
}

// A knownStore is what a [Check] knows of one cluster's [Stored].
type knownStore struct {
	Stored
	// isStale is set once the state store has been found with another document.
	isStale bool
}

// New returns a check that continues from the saved record.
func New(cfg Config) *Check {
	return &Check{cfg: cfg, record: cfg.Record, known: map[string]knownStore{}, withoutPull: map[string]bool{}}
}

// Baseline returns what the last pass has not authorized. The result must not be modified.
func (c *Check) Baseline() Baseline {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.baseline
}

// Verify returns a wait unless the last pass has judged a cluster from what its state store has now. Call it with the cluster's lease,
// before anything is applied.
//
// Say that on call adds workers with quorate apply. If the service went on from its own verdict, it would remove them again, which no
// one has approved. The next pass begins at what the command has stored.
func (c *Check) Verify(ctx context.Context, cluster desired.Cluster, commit string) condition.Condition {
	c.mu.Lock()
	known, wasRead := c.known[cluster.Name]
	c.mu.Unlock()
	if hasNone := wasRead && known.Serial == 0 && !known.isStale; hasNone || cluster.ConfigBase == "" {
		return condition.Condition{}
	}

	stored, err := c.load(ctx, cluster)
	if err != nil {
		return refusal{commit: commit, err: err}.describeWait()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	known = c.known[cluster.Name] // a pass may have ended meanwhile
	known.isStale = known.isStale || stored.Serial != known.Serial
	c.known[cluster.Name] = known

	// A document that is lost or older does not change the verdict. The next pass writes it again.
	isSuperseded := known.Serial != 0 && known.Identity != Version{Cluster: cluster}.identity()
	if stored.Serial > known.Serial || isSuperseded {
		return refusal{commit: commit, err: errChanged}.describeWait()
	}
	return condition.Condition{}
}

func (c *Check) load(ctx context.Context, cluster desired.Cluster) (Stored, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	store, err := c.cfg.ClusterStore(ctx, cluster)
	if err != nil {
		return Stored{}, err
	}
	return Load(ctx, store)
}

// remember notes what a cluster's state store has.
func (c *Check) remember(name string, stored Stored) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known[name] = knownStore{Stored: stored}
}

func (c *Check) findKnown(name string) knownStore {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[name]
}

// storeTimeout keeps the state store of one cluster from stopping the polls for all.
const storeTimeout = 15 * time.Second

// IsDue reports whether the same head must be judged again: the Git host could not answer, it may have learned of a merge since, a
// state store has changed, or an operator has confirmed a hold. Without a hold, it makes no request.
func (c *Check) IsDue(ctx context.Context) bool {
	c.takeConfirmations(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, known := range c.known {
		if known.isStale {
			return true
		}
	}
	return !c.dueAt.IsZero() && !time.Now().Before(c.dueAt)
}

// takeConfirmations authorizes the head for each held cluster whose ID an operator has given.
func (c *Check) takeConfirmations(ctx context.Context) {
	for name, hold := range c.holds {
		if !c.isConfirmed(ctx, hold) {
			continue
		}

		c.cfg.Log.Warn("an operator has confirmed a commit that lacks its approvals", "cluster", name, "commit", c.head, "id", hold.id)
		entry := Entry{Used: c.record.Entries[name].Used, Serial: nextSerial(c.record.Entries[name].Serial)}
		c.record.Entries[name] = entry.withVersion(hold.wanted, c.head)

		// Say that the head's quorate.yaml is invalid. Its empty text would be stored as "no rules", and end every other hold.
		if rulesEntry := c.record.Entries[RulesKey]; !rulesEntry.HeldSince.IsZero() && c.headRules != nil {
			c.record.Entries[RulesKey] = Entry{Used: rulesEntry.Used}.withVersion(*c.headRules, c.head)
		}
		delete(c.holds, name)
		c.dueAt = time.Now()
	}
}

func (c *Check) isConfirmed(ctx context.Context, hold Hold) (isConfirmed bool) {
	if hold.id == "" || hold.confirmIn.ConfigBase == "" {
		return false
	}

	store, err := c.cfg.ClusterStore(ctx, hold.confirmIn)
	if err == nil {
		isConfirmed, err = IsConfirmed(ctx, store, hold.id)
	}
	if err != nil && ctx.Err() == nil {
		c.cfg.Log.Warn("cannot read whether an operator has confirmed a commit", "cluster", hold.confirmIn.Name, "error", err)
	}
	return isConfirmed
}
