package sync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
)

// Repository is where the manifests come from; gitrepo.Repo is one.
type Repository interface {
	Head(ctx context.Context) (gitrepo.Commit, error)
	Units(commit, dir string) (gitrepo.Listing, error)
}

// controllerConfig is what a controller works with.
type controllerConfig struct {
	Repository Repository
	// Path is the folder of the repository that holds the clusters; empty for all of it.
	Path string
	// Own, if set, says which clusters are run from this branch; the others are not its business.
	Own func(cluster string) bool
	// Claimant, if set, is this repository among others of the same service.
	Claimant *Claimant
	Poster   commitstatus.Poster
	// Pending are the statuses that were posted and never ended, of all commits.
	Pending func() []commitstatus.Status
	// Statuses are the last ones of each context on a commit.
	Statuses func(commit string) []commitstatus.Status
	// Title names the ref among those of the service; empty for the only one.
	Title string
	// Auditor, if set, is told what every reconcile came to.
	Auditor audit.Recorder
	// Signatures, if set, decide which commits are applied at all.
	Signatures *signature.Verifier
	// Promotion knows the rules of the repository; Run asks it for approval.
	Promotion *promotion.Promotion
	Schedule  *schedule.Schedule
	// Inventory stores the clusters that were accepted from this ref.
	Inventory document
	// Run does one reconcile.
	Run func(context.Context, task) reconcile.Result
	// Judge, if set, says what else is wrong with manifests that have an error.
	Judge desired.Judge
	// Expand expands the templates of clusters.
	Expand templates.ExpandFunc
	// Schema, if set, finds the fields of manifests that kops does not know.
	Schema desired.SchemaFunc
	// Plan plans for a cluster without changing anything; [reconcile.Planner.Plan] does.
	Plan func(ctx context.Context, c desired.Cluster) (reconcile.Planned, error)
	// Slots bound the clusters at work at once, and may be shared.
	Slots Slots
	Log   *slog.Logger
	// OnResult hears the end of every reconcile with what brought it about. It
	// may be called from several goroutines.
	OnResult func(reason schedule.Reason, c desired.Cluster, r reconcile.Result)
	// OnTurn hears of each turn of the loop, and OnPoll how each poll of the repository ended.
	OnTurn func()
	OnPoll func(commit string, err error)
	// OnHead hears which commit counts from now on, with its manifests by path, and the clusters that are reconciled.
	OnHead func(commit gitrepo.Commit, units map[string]manifests.Unit, clusters []string)
	// OnRemoved is called when a cluster is no longer managed. It must not call the controller.
	OnRemoved func(cluster string)
	// Leads is asked before each poll of the repository. Nothing is checked and nothing said while it is false.
	Leads func(context.Context) bool
}

// Slots are places for clusters at work.
type Slots chan struct{}

// NewSlots makes n places.
func NewSlots(n int) Slots { return make(Slots, max(n, 1)) }

// A controller is the loop around the reconciles of one ref. It keeps in memory only what a restart finds
// again: which manifests were read at which commit.
type controller struct {
	cfg       controllerConfig
	manifests *manifests.Reader
	tasks     sync.WaitGroup

	mu        sync.Mutex
	head      gitrepo.Commit
	refused   string                    // the head of the branch, if it is not applied
	units     map[string]manifests.Unit // by path
	clusters  map[string]*member        // by name
	inventory map[string]inventoryEntry // by name
	removing  map[string]bool           // the clusters whose manifests are gone, until that has been posted

	// rollUpMu is taken before mu. rollUp is the one that was posted last.
	rollUpMu sync.Mutex
	rollUp   commitstatus.Status
}

// A task is one reconcile of one cluster.
type task struct {
	cluster desired.Cluster
	commit  string
	// skip, if set, is why there are no manifests to plan.
	skip error
	// accepted is where the cluster was last accepted; zero if it never was.
	accepted leader.Location
	// memo and waited are those of [reconcile.Request].
	memo   *reconcile.Memo
	waited bool
	// files and touches are the member's when the reconcile began.
	files   string
	touches int
	// etcdCompacted is [reconcile.Request.EtcdCompacted].
	etcdCompacted map[string]int64
}

// member is a cluster that the head of the branch asks for.
type member struct {
	want desired.Cluster
	unit string
	// files is the hash of the unit.
	files  string
	status clusterStatus
	// supersededBy is the last commit for which earlier pending ones were ended. Only the running reconcile touches it.
	supersededBy string
	// skip, if set, is why the cluster has no valid manifests. want then only says where it is.
	skip    error
	running bool
	// again is the reason for another reconcile right after the one that runs.
	again schedule.Reason
	// wait is what its last reconcile waited for; only the reconcile that runs has it in hand.
	wait wait
	// memo is that of its last result. Only the running reconcile touches it.
	memo *reconcile.Memo
	// noDriftCommit is the commit at which it was said last, at noDriftAt, that there is no drift; empty if something
	// else was said since. Only the reconcile at work touches the two.
	noDriftCommit string
	noDriftAt     time.Time
	// changes is what the audit log said last of the commit changesOf. Only the reconcile at work touches the two.
	changesOf, changes string
	// succeeded is the commit whose last status is a success. Only the running reconcile touches it.
	succeeded string
	// unobserved counts the reconciles that could not observe it since its manifests were removed.
	unobserved int
	// observed says that a reconcile was made since the service started. Only the reconcile at work touches it.
	observed bool
	// forecast, etcdCompacted and postponed are for followMaintenance. Only the running reconcile touches them.
	forecast      etcdForecast
	etcdCompacted map[string]int64
	postponed     condition.Condition
	// final is set if the last reconcile ended in a status that is not pending.
	final bool
}

func newController(cfg controllerConfig) *controller {
	s := &controller{cfg: cfg, manifests: &manifests.Reader{Repository: cfg.Repository, Path: cfg.Path, Judge: cfg.Judge, Expand: cfg.Expand, Schema: cfg.Schema}, clusters: map[string]*member{}, inventory: map[string]inventoryEntry{}, removing: map[string]bool{}}
	s.manifests.Owner = s.ownerUnit
	s.loadInventory()
	return s
}

// Run polls and reconciles until ctx ends. Then it lets the calls in progress finish, posts what it knows, and returns.
func (s *controller) Run(ctx context.Context) {
	// Polls have their own goroutine: a Git host that hangs must not delay repairs and rollouts.
	polls := make(chan schedule.Reason, 1)
	s.tasks.Go(func() {
		for reason := range polls {
			s.cfg.OnTurn()
			s.pollAndStart(ctx, reason)
		}
	})
	for trigger := range s.cfg.Schedule.Triggers(ctx) {
		switch trigger.Reason {
		case schedule.Poll, schedule.Webhook:
			select {
			case polls <- trigger.Reason:
			default: // one is due already
			}
		default:
			for _, name := range s.triggeredClusters(trigger) {
				s.start(ctx, name, trigger.Reason)
			}
		}
	}
	close(polls)
	s.tasks.Wait()
}

// pollAndStart reconciles the clusters whose manifests changed. Until a commit could be read, it falls back on the inventory.
func (s *controller) pollAndStart(ctx context.Context, reason schedule.Reason) {
	if ctx.Err() != nil || !s.cfg.Leads(ctx) {
		return
	}
	s.flushAuditLog(ctx)
	changed, err := s.poll(ctx)
	if ctx.Err() != nil {
		return
	}
	for _, name := range append(changed, s.withoutRepository(cmp.Or(err, errNoCommit))...) {
		s.start(ctx, name, reason)
	}
	s.mu.Lock()
	head := s.head.Hash
	s.mu.Unlock()
	s.cfg.OnPoll(head, err)
}

var errNoCommit = errors.New("the head of the branch was not accepted; see its commit status")

// triggeredClusters are the clusters that a trigger is about. Those that have a drift schedule of their own are not
// checked with all others.
func (s *controller) triggeredClusters(trigger schedule.Trigger) []string {
	if trigger.Cluster != "" {
		return []string{trigger.Cluster}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.clusters)), func(name string) bool {
		return trigger.Reason == schedule.Drift && s.clusters[name].want.Policy.DriftSchedule != ""
	})
}

// start runs a reconcile for the cluster, or another one right after the one that runs.
func (s *controller) start(ctx context.Context, name string, reason schedule.Reason) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, known := s.clusters[name]
	switch {
	case !known:
	case m.running:
		m.again = reason
	default:
		m.running = true
		s.tasks.Go(func() { s.work(ctx, m, reason) })
	}
}

// work reconciles one cluster until no further reconcile is due at once.
func (s *controller) work(ctx context.Context, m *member, reason schedule.Reason) {
	for reason != "" {
		s.cfg.Slots <- struct{}{}
		s.reconcile(ctx, m, reason)
		<-s.cfg.Slots

		s.mu.Lock()
		reason, m.again = m.again, ""
		if ctx.Err() != nil {
			reason = ""
		}
		m.running = reason != ""
		s.mu.Unlock()
	}
}

func (s *controller) reconcile(ctx context.Context, m *member, reason schedule.Reason) {
	s.mu.Lock()
	entry, head, began := s.inventory[m.want.Name], s.head, time.Now()
	t := task{cluster: m.want, commit: head.Hash, skip: m.skip, accepted: entry.Location, memo: m.memo, waited: reason == schedule.Retry, files: m.files, touches: m.status.touches}
	gone := s.clusters[m.want.Name] != m
	s.mu.Unlock()
	if gone {
		return // its manifest was removed while it waited for its turn, and that is reported
	}
	want := t.cluster
	t.etcdCompacted = m.etcdCompacted
	if t.skip == nil && reason != schedule.Drift && reason != schedule.Retry && s.claimStatus(m, want.Name, t.commit, false) {
		m.succeeded = ""
		s.postStatus(ctx, commitstatus.Status{Commit: t.commit, Context: applyContext(want.Name), State: commitstatus.Pending, Description: "observing AWS", First: !m.observed})
	}
	result := s.runRecovering(ctx, t)
	m.memo = result.Memo
	s.recordAccepted(m, t, result)
	state, text := s.reportResult(ctx, m, t, result)
	if ctx.Err() == nil || state == commitstatus.Success {
		s.postRollUp(ctx)
	}
	m.observed, m.final = true, state != commitstatus.Pending
	head.Hash = cmp.Or(head.Hash, entry.Commit) // a repair is audited also without Git
	s.audit(ctx, head, reason, want, result, began)
	s.scheduleNext(want.Name, result)
	s.followMaintenance(m, want, result)
	if t.skip == nil {
		s.recordProgress(ctx, head, want, result)
	}
	if state == commitstatus.Error { // a status may have no room for all of it
		s.cfg.Log.Warn("a reconcile failed", "cluster", want.Name, "error", result.Reason())
	}
	if hint := result.Planned.OverrideHint(); hint != "" { // nor for this
		s.cfg.Log.Warn("the preflight refused the plan", "cluster", want.Name, "reason", result.Reason(), "remedy", hint)
	}
	code := result.Why().Code
	if wasCancelledByShutdown(ctx, result) {
		code = condition.ServiceStopping
	}
	s.cfg.Log.Info("reconciled", "cluster", want.Name, "commit", head.Hash, "trigger", reason, "mode", result.Mode, "state", state,
		"changes", len(result.Planned.Plan.Changes), "text", text, "code", code)
	s.cfg.OnResult(reason, want, result)
	if errors.Is(t.skip, errManifestGone) {
		s.releaseRemoved(ctx, m, result)
	}
}

// reportResult posts the statuses of a reconcile, and returns that of the commit.
func (s *controller) reportResult(ctx context.Context, m *member, t task, result reconcile.Result) (commitstatus.State, string) {
	want, commit := t.cluster, t.commit
	m.wait = m.wait.after(result, time.Now())
	state, text := result.Status(time.Since(m.wait.since))
	if wasCancelledByShutdown(ctx, result) {
		state, text = commitstatus.Pending, commitstatus.Describe(condition.Of(condition.ServiceStopping))
	}
	if s.reportShutdown(ctx, m, t, result, state, text) {
		return state, text
	}
	s.mu.Lock()
	gone := s.clusters[want.Name] != m || errors.Is(m.skip, errManifestGone)
	s.mu.Unlock()
	if state == commitstatus.Pending && gone {
		state, text = commitstatus.Failure, commitstatus.Describe(condition.Of(condition.ManifestGone))
	}
	if result.Hold.Code == condition.NewerCommit {
		return state, text // the next reconcile reports on that commit; this one keeps its status
	}
	if t.skip != nil {
		if commit != "" && !gone { // reportRemovedManifest says more
			s.reportApply(ctx, m, t, false, state, "", text)
		}
		return state, text
	}
	if state != commitstatus.Success || m.changesOf != commit || m.changes == "" { // a success that stands costs no request
		m.changesOf, m.changes = commit, s.changes(ctx, want, state, commit)
	}
	if m.succeeded = ""; state == commitstatus.Success {
		m.succeeded = commit
	}
	s.reportApply(ctx, m, t, result.Planned.Cluster.Policy.Paused != "", state, m.changes, text)
	if state != commitstatus.Pending || m.supersededBy != commit {
		m.supersededBy = commit
		s.endPending(ctx, commit, want, state, text)
	}
	if !result.Cached {
		s.reportDrift(ctx, m, commit, want, result)
	}
	return state, m.changes + text
}

// reportShutdown reports whether it has dealt with the result. A shutdown also fails probes and steps without an error of the
// reconcile, and none of that replaces a result of the commit.
func (s *controller) reportShutdown(ctx context.Context, m *member, t task, result reconcile.Result, state commitstatus.State, text string) bool {
	switch {
	case ctx.Err() == nil || state == commitstatus.Success || t.commit == "":
		return false
	case m.succeeded == t.commit:
		return true
	case !m.final && m.observed || result.Report.Acted():
		return false
	}
	if s.claimStatus(m, t.cluster.Name, t.commit, false) { // the result may be from before a restart
		s.postStatus(ctx, commitstatus.Status{Commit: t.commit, Context: applyContext(t.cluster.Name), State: state, Description: text, First: true})
	}
	return true
}

// wasCancelledByShutdown reports whether the shutdown of the service cancelled the reconcile.
func wasCancelledByShutdown(ctx context.Context, r reconcile.Result) bool {
	return ctx.Err() != nil && errors.Is(r.Err, context.Canceled)
}

// runRecovering keeps a bug in one cluster's reconcile from ending the whole service.
func (s *controller) runRecovering(ctx context.Context, t task) (result reconcile.Result) {
	defer condition.Recover(&result.Err)
	return s.cfg.Run(ctx, t)
}

// scheduleNext says when the cluster is run next, by how this reconcile ended. What a person must
// repair first is left to the next commit, or the next check for drift.
func (s *controller) scheduleNext(cluster string, r reconcile.Result) {
	switch {
	case r.Idle():
		s.cfg.Schedule.Settles(cluster)
	case r.Memo.Rolls():
		s.cfg.Schedule.Rolls(cluster, r.Memo.Unchanged())
	case errors.Is(r.Err, lease.ErrHeld), r.InProgress():
		s.cfg.Schedule.Waits(cluster, r.Memo.Unchanged())
	case r.Failed():
		s.cfg.Schedule.Fails(cluster)
	case r.Decision == nil || r.Decision.Until.IsZero(): // the rules answer otherwise when another cluster's reconcile changes what they go by
		s.cfg.Schedule.Settles(cluster)
	default:
		s.cfg.Schedule.At(cluster, r.Decision.Until)
	}
}
