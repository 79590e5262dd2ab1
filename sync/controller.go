package sync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/actual/inventory"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/git/signature"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/leader"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/statustext"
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
	// Shard is set if other services may manage the rest of the repository.
	Shard *promotion.Shard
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
	// Queue runs the reconciles, and may be shared.
	Queue *queue.Queue
	Fleet fleetConfig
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

// A controller is the loop around the reconciles of one ref. It keeps in memory only what a restart finds
// again: which manifests were read at which commit.
type controller struct {
	cfg       controllerConfig
	manifests *manifests.Reader
	// everything reads the whole repository, for a shard.
	everything *manifests.Reader
	tasks      sync.WaitGroup

	mu        sync.Mutex
	head      gitrepo.Commit
	refused   string                       // the head of the branch, if it is not applied
	units     map[string]manifests.Unit    // by path
	clusters  map[string]*member           // by name
	inventory map[string]inventoryEntry    // by name
	foreign   map[string]promotion.Cluster // those of other shards, by name
	removing  map[string]bool              // the clusters whose manifests are gone, until that has been posted
	checking  map[*inventory.Account]bool  // the fleets whose scheduled check has not ended

	// rollUpMu is taken before mu. rollUp is the one that was posted last.
	rollUpMu sync.Mutex
	rollUp   commitstatus.Status
	// rollUpStale says that a reconcile has changed what the roll-ups are made from.
	rollUpStale atomic.Bool
	digests     commitDigests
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
	// fleet is [reconcile.Request.Inventory].
	fleet *inventory.Account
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
	skip error
	// running is set while a reconcile is queued or runs. next is the reason of the one that is queued, and priority its priority.
	running  bool
	next     schedule.Reason
	priority queue.Priority
	// started and startedAt are the same for a reconcile that got a worker at once, until its goroutine runs.
	started   schedule.Reason
	startedAt queue.Priority
	// turn has a value while a reconcile runs, or a quick check reports.
	turn chan struct{}
	// retry is the priority of its next retry. unreachable counts the reconciles in a row that could not reach it.
	retry       queue.Priority
	unreachable int
	// fleet is nil unless it is checked through an inventory.
	fleet  *inventory.Account
	checks checkState
	// wait is what its last reconcile waited for; only the reconcile that runs has it in hand.
	wait wait
	// memo is that of its last result. Only the running reconcile touches it.
	memo *reconcile.Memo
	// noDriftCommit is the commit whose last drift status is "no drift". Only the running reconcile touches it.
	noDriftCommit string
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
	s := &controller{cfg: cfg, manifests: &manifests.Reader{Repository: cfg.Repository, Path: cfg.Path, Judge: cfg.Judge, Expand: cfg.Expand, Schema: cfg.Schema, Parallel: runtime.GOMAXPROCS(0)}, clusters: map[string]*member{}, inventory: map[string]inventoryEntry{}, removing: map[string]bool{}}
	s.manifests.Owner = s.ownerUnit
	s.checking = map[*inventory.Account]bool{}
	s.everything = &manifests.Reader{Repository: cfg.Repository, Expand: cfg.Expand, Owner: s.ownerUnit, Parallel: s.manifests.Parallel}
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
			if trigger.Cluster == "" {
				s.checkAll(ctx)
			} else {
				s.start(ctx, trigger.Cluster, trigger.Reason)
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
	s.mu.Lock()
	first := s.head.Hash == ""
	s.mu.Unlock()
	changed, err := s.poll(ctx)
	if ctx.Err() != nil {
		return
	}
	changed = append(changed, s.withoutRepository(cmp.Or(err, errNoCommit))...)
	s.mu.Lock()
	if len(changed) > 0 {
		s.assignFleets()
	}
	for _, name := range changed {
		if m := s.clusters[name]; m != nil {
			s.enqueue(ctx, m, reason, s.pollPriority(name, m, first))
		}
	}
	head := s.head.Hash
	s.mu.Unlock()
	s.cfg.OnPoll(head, err)
}

var errNoCommit = errors.New("the head of the branch was not accepted; see its commit status")

// pollPriority is that of a push, except after a start: then every cluster is reconciled, and most have not changed. It needs the lock.
func (s *controller) pollPriority(name string, m *member, first bool) queue.Priority {
	switch entry, known := s.inventory[name]; {
	case entry.InFlight:
		return queue.Rollout
	case first && (!known || entry.Files == m.files):
		return queue.Check
	}
	return queue.Push
}

// priorityFor is for a retry or a scheduled check. It needs the lock.
func (m *member) priorityFor(reason schedule.Reason) queue.Priority {
	if reason == schedule.Drift {
		return max(m.retry, queue.Check)
	}
	return m.retry
}

// start queues a retry or a check of the cluster.
func (s *controller) start(ctx context.Context, name string, reason schedule.Reason) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m, known := s.clusters[name]; known {
		s.enqueue(ctx, m, reason, m.priorityFor(reason))
	}
}

// enqueue merges a reconcile with one that is queued already. If one is running, this one follows it. It needs the lock.
func (s *controller) enqueue(ctx context.Context, m *member, reason schedule.Reason, p queue.Priority) {
	if m.turn == nil {
		m.turn = make(chan struct{}, 1)
	}
	if !m.running {
		m.running = true
		s.tasks.Add(1)
	}
	if m.next == "" || p < m.priority {
		m.priority = p
	}
	// A retry may use cached responses, and a check does not report a new commit as pending, so neither replaces a stronger reason.
	if weaker := []schedule.Reason{"", schedule.Retry}; slices.Contains(weaker, m.next) || reason != schedule.Retry && reason != schedule.Drift {
		m.next = reason
	}
	m.checks.baseline = nil
	if s.cfg.Queue.Add(ctx, m, p, func(ctx context.Context) { s.work(ctx, m) }) {
		m.started = m.next
		m.startedAt = m.priority
		m.next = "" // or what comes next would be merged or not, by chance
	}
}

// work runs the reconcile that is queued for a cluster.
func (s *controller) work(ctx context.Context, m *member) {
	s.mu.Lock()
	reason := m.started
	priority := m.startedAt
	if m.started = ""; reason == "" {
		reason = m.next
		priority = m.priority
		m.next = ""
	}
	s.mu.Unlock()
	if reason == "" {
		return // the job before this one took it
	}
	if ctx.Err() == nil || priority == queue.Push && reason != schedule.Retry { // a commit that the shutdown leaves behind still gets a status
		m.turn <- struct{}{}
		s.reconcile(ctx, m, reason, priority)
		<-m.turn
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.running = m.next != ""; !m.running {
		s.tasks.Done()
	}
}

func (s *controller) reconcile(ctx context.Context, m *member, reason schedule.Reason, priority queue.Priority) {
	s.mu.Lock()
	entry := s.inventory[m.want.Name]
	head := s.head
	began := time.Now()
	t := task{cluster: m.want, commit: head.Hash, skip: m.skip, accepted: entry.Location, memo: m.memo, waited: reason == schedule.Retry, files: m.files, touches: m.status.touches}
	if priority >= queue.Check && !m.checks.differs {
		t.fleet = m.fleet
	}
	m.checks.recording = t.fleet != nil && !t.waited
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
		s.updateRollUp(ctx)
	}
	m.observed = true
	m.final = state != commitstatus.Pending
	head.Hash = cmp.Or(head.Hash, entry.Commit) // a repair is audited also without Git
	s.audit(ctx, head, reason, want, result, began)
	s.scheduleNext(m, want.Name, result, began)
	s.followMaintenance(m, want, result)
	if t.skip == nil {
		s.recordProgress(ctx, head, want, result)
	}
	why := result.Status.SyncReason()
	if result.Status.Sync == status.Failed { // a status may have no room for all of it
		s.cfg.Log.Warn("a reconcile failed", "cluster", want.Name, "error", why.String())
	}
	if hint := result.Planned.OverrideHint(); hint != "" { // nor for this
		s.cfg.Log.Warn("the preflight refused the plan", "cluster", want.Name, "reason", why.String(), "remedy", hint)
	}
	code := why.Code
	if wasCancelledByShutdown(ctx, result) {
		code = condition.ServiceStopping
	}
	s.cfg.Log.Info("reconciled", "cluster", want.Name, "commit", head.Hash, "trigger", reason, "mode", result.Mode, "state", state,
		"changes", len(result.Planned.Plan.Changes), "text", text, "code", code, "health", result.Status.Health.State, "sync", result.Status.Sync)
	s.cfg.OnResult(reason, want, result)
	if errors.Is(t.skip, errManifestGone) {
		s.releaseRemoved(ctx, m, result)
	}
}

// reportResult posts the statuses of a reconcile, and returns that of the commit.
func (s *controller) reportResult(ctx context.Context, m *member, t task, result reconcile.Result) (commitstatus.State, string) {
	want := t.cluster
	commit := t.commit
	m.wait = m.wait.after(result.Status, time.Now())
	state, text := statustext.CommitStatus(result.Status, time.Since(m.wait.since))
	if wasCancelledByShutdown(ctx, result) {
		state, text = commitstatus.Pending, commitstatus.Describe(condition.Of(condition.ServiceStopping))
	}
	if s.reportShutdown(ctx, m, t, result, state, text) {
		return state, text
	}
	s.mu.Lock()
	gone := s.clusters[want.Name] != m || errors.Is(m.skip, errManifestGone)
	moved := s.movedTo(want.Name)
	s.mu.Unlock()
	if state == commitstatus.Pending && moved != "" {
		state, text = commitstatus.Success, describeMove(moved)
	} else if state == commitstatus.Pending && gone {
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
	paused := result.Status.Reconcile.Paused
	if !s.claimApplyStatus(m, t, paused, state, text) {
		m.changes = "" // the audit log is read only for a status
	} else if state != commitstatus.Success || m.changesOf != commit || m.changes == "" { // a success that stands costs no request
		m.changesOf, m.changes = commit, s.changes(ctx, want, state, commit)
	}
	if m.succeeded = ""; state == commitstatus.Success {
		m.succeeded = commit
	}
	s.reportApply(ctx, m, t, paused, state, m.changes, text)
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
	defer func() {
		if result.Status.Sync == "" {
			result = result.WithStatus()
		}
	}()
	defer condition.Recover(&result.Err)
	return s.cfg.Run(ctx, t)
}

// scheduleNext says when the cluster is run next, by how this reconcile ended. What a person must
// repair first is left to the next commit, or the next check for drift.
func (s *controller) scheduleNext(m *member, cluster string, r reconcile.Result, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.checks.reconciled = began
	m.checks.reread = began
	m.checks.recording = false
	if m.checks.differs = !r.Planned.Plan.Empty() || r.Planned.Drift != nil && len(r.Planned.Drift.Blocked) > 0; m.next == "" {
		m.checks.baseline = r.Baseline
	}
	unreachable := m.unreachable
	m.retry = queue.Push
	m.unreachable = 0
	switch next := r.Status.Reconcile; {
	case r.Memo.Rolls():
		m.retry = queue.Rollout
		s.cfg.Schedule.Rolls(cluster, r.Memo.Unchanged())
	case next.Requeue == status.RequeueUnreachable:
		m.retry = queue.Unreachable
		m.unreachable = unreachable + 1
		m.memo = nil
		s.cfg.Schedule.Unreachable(cluster, unreachable)
	case next.Requeue == status.RequeueSoon:
		m.retry = queue.Rollout
		s.cfg.Schedule.Waits(cluster, r.Memo.Unchanged())
	case next.Requeue == status.RequeueFailed:
		if !s.inventory[cluster].InFlight {
			m.retry = queue.Check
		}
		s.cfg.Schedule.Fails(cluster)
	case next.RequeueAt.IsZero(): // the rules answer otherwise when another cluster's reconcile changes what they go by
		s.cfg.Schedule.Settles(cluster)
	default:
		s.cfg.Schedule.At(cluster, next.RequeueAt)
	}
}
