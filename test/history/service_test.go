package history

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// The intervals are longer than the defaults, because a history costs what its reconciles cost. The odd milliseconds keep two
// timers from firing at the same moment, where their goroutines would race.
const (
	pollInterval   = time.Minute + 13*time.Millisecond
	healthInterval = time.Minute + 29*time.Millisecond
	waitInterval   = time.Minute + 47*time.Millisecond
	leaseTime      = 2*time.Minute + 71*time.Millisecond
	driftInterval  = 10 * time.Minute // the default
	// jitter replaces the scheduler's random numbers.
	jitter = 0.137
)

// A service is Quorate as the chart runs it: a process that ends is replaced by one with an empty disk.
type service struct {
	world *world
	kops  *cachedKops
	// replicas has one process, or two with the trait standby. leader is the one that has last polled Git for the clusters.
	replicas []*process
	leader   *process
	// interruptedAt is when a leader last died or was shut down.
	interruptedAt time.Time
}

// outputs are what the service has said about one cluster.
type outputs struct {
	// status is what its API last showed, and notices has all notifications.
	status  status.Status
	notices []notice
	// syncedAt is when the status was last Synced, and steadyAt is when it was Healthy twice in a row with nothing pending.
	syncedAt, steadyAt time.Time
	// haltedAt is since when the status has shown a halt, or zero.
	haltedAt time.Time
	// failing is when it has last shown a failed control-plane node, after it had applied its manifests.
	failing period
}

// hasNotified reports whether a notification of one of the kinds was sent at or after a time.
func (o outputs) hasNotified(since time.Time, kinds ...notify.Kind) bool {
	return slices.ContainsFunc(o.notices, func(n notice) bool { return !n.at.Before(since) && slices.Contains(kinds, n.Kind) })
}

// shows reports whether the status has a condition with the message.
func (o outputs) shows(id condition.MessageID) bool {
	return slices.ContainsFunc(o.status.Conditions, func(reason condition.Condition) bool { return reason.Is(id) })
}

type notice struct {
	notify.Notice
	at time.Time
	// isInHalt means that a rollout had halted before, and still was.
	isInHalt bool
}

// A process is one run of the service.
type process struct {
	world *world
	api   http.Handler
	stop  func()
	// disk is its --cache-dir.
	disk string

	// diedAt is zero while it lives. Afterwards it reaches nothing.
	diedAt time.Time
	// writesLeft, if positive, is the number of writes after which it dies.
	writesLeft int
	// isTerminating means that it gets SIGTERM before the next minute.
	isTerminating bool
}

func (p *process) isDead() bool { return !p.diedAt.IsZero() }

func (p *process) die() {
	p.world.logf("the service dies")
	p.diedAt = time.Now()
	p.world.service.interruptedAt = time.Now()
}

// start starts a process. The caller must not hold the world's lock.
func (s *service) start() *process {
	p := &process{world: s.world}
	p.run(s.configure(p))
	return p
}

// configure connects a process to the world.
func (s *service) configure(p *process) sync.Config {
	w := s.world
	if p.disk == "" {
		p.disk = testprocess.MemoryDir(w.t)
	}

	kubernetes := map[string]*kubeclient.Cluster{}
	for _, c := range w.clusters {
		kubernetes[c.name] = new(c.kube.client(p))
	}

	// Every reconcile begins by connecting. The delay decides which of two clusters asks first for a slot.
	connect := func(cluster string) *kubeclient.Cluster {
		awaitTurn(cluster)
		return kubernetes[cluster]
	}

	reach := rig.NewAccess(p.callAWS)
	reach.Environment.Etcd = etcdClient{p}
	reach.Environment.Kubernetes = connect
	reach.Environment.Renderer = s.renderer()

	cfg := rig.NewConfig(w.repository.remote, p.disk, reach)
	cfg.Schedule = schedule.Config{
		Poll:         pollInterval,
		WaitInterval: waitInterval,
		FirstRetry:   waitInterval,
		Rand:         func() float64 { return jitter },
	}
	cfg.StateStore = "s3://" + stateBucket
	cfg.HealthInterval = healthInterval
	cfg.Receivers = []notify.Receiver{pager{p}}
	cfg.Log = slog.New(logReader{p})
	cfg.Listeners = sync.Listeners{OnPoll: p.recordLeadership, OnResult: p.recordResult}
	return cfg
}

func (s *service) renderer() bootfiles.Renderer {
	if s.world.clusters[0].keys.first != nil {
		return keyedKops{s.kops}
	}
	return s.kops
}

func (p *process) run(cfg sync.Config) {
	running := rig.Start(p.world.t.Context(), p.world.t, cfg)
	p.api = running.WebHandler()
	p.stop = running.Stop
	synctest.Wait()
}

// addReplica starts one more process. The caller must not hold the world's lock.
func (s *service) addReplica() { s.replicas = append(s.replicas, s.start()) }

func (s *service) stop() {
	for _, p := range s.replicas {
		p.stop()
	}
}

// replaceEnded replaces the processes that have died or are to shut down. The caller must not hold the world's lock.
func (s *service) replaceEnded() {
	for at, p := range s.replicas {
		if !p.isDead() && !p.isTerminating {
			continue
		}

		p.stop()
		s.world.act(func() {
			p.diedAt = time.Now()
			s.interruptedAt = time.Now()
		})
		s.replicas[at] = s.start()
	}
}

// isAway reports whether no process need be working, because the lease of the last leader has not expired.
func (s *service) isAway() bool { return time.Since(s.interruptedAt) < leaseTime+pollInterval }

// readStatus asks the leader's API, as quorate status --server does.
func (s *service) readStatus() {
	var page struct{ Clusters []web.Cluster }
	if !s.leader.isDead() {
		request := httptest.NewRequest(http.MethodGet, "http://localhost/api/clusters", nil)
		request.RemoteAddr = "127.0.0.1:1"
		s.world.must(json.Unmarshal(rig.Serve(s.leader.api, request).Body.Bytes(), &page))
	}

	shown := map[string]status.Status{}
	for _, listed := range page.Clusters {
		summary := listed.Summarize()
		shown[summary.Name] = summary
	}

	for _, c := range s.world.clusters {
		current, isListed := shown[c.name]
		if !isListed {
			current = status.NotReconciled(c.name)
		}
		c.recordStatus(current)
	}
}

func (c *cluster) recordStatus(now status.Status) {
	before := c.status
	c.status = now

	if now.Sync == status.Synced {
		c.syncedAt = time.Now()
		c.recordFinishedRollouts()
		for _, made := range c.operator.commits {
			made.wasSynced = made.wasSynced || made.hash == now.Commit
		}
	}
	if now.Health.IsSteady() && before.Health.IsSteady() {
		c.steadyAt = time.Now()
	}
	c.haltedAt = cmp.Or(c.haltedAt, time.Now())
	if !now.Operation.Halted {
		c.haltedAt = time.Time{}
	}

	lacksNode := func(s status.Status) bool { return s.Health.WorstFinding().Is(condition.ControlPlaneNodeDown) }
	if lacksNode(now) && c.settledAt.After(c.operator.committedAt) {
		c.failing.to = time.Now()
		if !lacksNode(before) {
			c.failing.from = time.Now()
		}
	}

	if worst := now.Health.WorstFinding(); now.Health.State != before.Health.State || worst.Code != before.Health.WorstFinding().Code {
		c.logf("health: %s [%s] %s%s", now.Health.State, worst.Code, worst.Cause(), describeRemedy(worst.Remedy()))
	}
	if reason := now.SyncReason(); now.Sync != before.Sync || !reason.IsSame(before.SyncReason()) {
		c.logf("sync: %s [%s] %s%s", now.Sync, reason.Code, c.service.hidePath(reason.Cause()), describeRemedy(reason.Remedy()))
	}
}

func describeRemedy(remedy string) string {
	if remedy == "" {
		return ""
	}
	return "; next: " + remedy
}

// recordFinishedRollouts is called when the status is Synced. It cannot wait for a tick, because the next event may come first.
func (c *cluster) recordFinishedRollouts() {
	for _, g := range c.groups {
		isTried := g.proven[g.Launches] || !g.hasSwitched
		if isTried && c.count(g, (*instance).isOutdated) == 0 {
			g.finished = g.Launches
		}
	}
}

// hidePath keeps the temporary directory out of the trace.
func (s *service) hidePath(text string) string {
	return strings.ReplaceAll(text, s.world.repository.remote, "REPOSITORY")
}

// A pager receives the notifications of a process.
type pager struct{ *process }

func (pager) Service() string { return "pager" }

func (p pager) Send(_ context.Context, n notify.Notice) error {
	w := p.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.isDead() {
		return errKilled
	}

	for _, c := range w.clusters {
		if n.Cluster == c.name || n.Cluster == "repository" {
			c.logf("notification: %s [%s] %s%s", n.Kind, n.Code, w.service.hidePath(n.Sentence), describeRemedy(n.Remedy))
			w.checker.onNotice(c, n)
			hasHaltTag := slices.ContainsFunc(c.groups, func(g *group) bool { return g.Tags[haltTag] != "" })
			c.notices = append(c.notices, notice{Notice: n, at: time.Now(), isInHalt: hasHaltTag || c.status.Operation.Halted})
			c.reach(string(n.Kind))
		}
	}
	w.checker.reached["notification "+string(n.Kind)]++
	return nil
}

func (p *process) recordLeadership(string, error) {
	p.world.act(func() {
		if !p.isDead() {
			p.world.service.leader = p
		}
	})
}

func (p *process) recordResult(_ schedule.Reason, wanted desired.Cluster, result reconcile.Result) {
	p.world.act(func() {
		if c := p.world.clusterOf(result.Planned.Plan.Cluster); c != nil {
			c.recordPlan(result.Planned)
		}
		if c := p.world.clusterOf(wanted.Name); c != nil && !p.isDead() {
			c.recordVerdict(result.Status)
		}

		p.world.checker.reached["reconcile"]++
		for _, c := range result.Status.Conditions {
			p.world.checker.reached["condition "+string(c.Code)+"/"+string(c.MessageID)]++
		}
	})
}

// A logReader counts the operations and the halts in the service's log. No rule depends on it.
type logReader struct{ *process }

func (logReader) Enabled(context.Context, slog.Level) bool { return true }
func (r logReader) WithAttrs([]slog.Attr) slog.Handler     { return r }
func (r logReader) WithGroup(string) slog.Handler          { return r }

func (r logReader) Handle(_ context.Context, record slog.Record) error {
	w := r.world
	w.mu.Lock()
	defer w.mu.Unlock()

	for attr := range record.Attrs {
		switch {
		case record.Message == "decision" && attr.Key == "operation":
			w.checker.reached["operation "+attr.Value.String()]++
		case record.Message == "halting the rollout" && attr.Key == "rule":
			w.checker.reached["halt "+attr.Value.String()]++
		}
	}
	if *withLog {
		w.logf("    log: %s %v", record.Message, slices.Collect(record.Attrs))
	}
	return nil
}
