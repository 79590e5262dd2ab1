package history

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/web"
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

// A service is Quorate as a Deployment runs it: a process that dies is replaced by one with an empty disk.
type service struct {
	world   *world
	kops    *cachedKops
	process *process

	// status and notices are its outputs: what its API last showed, and all notifications.
	status  status.Status
	notices []notice
	// syncedAt is when the status was last Synced, and steadyAt is when it was Healthy twice in a row with nothing pending.
	syncedAt, steadyAt time.Time
}

type notice struct {
	notify.Notice
	at time.Time
	// quietFor is how long nothing had moved in the world by then.
	quietFor time.Duration
}

// A process is one run of the service.
type process struct {
	world *world
	api   http.Handler
	stop  func()

	startedAt time.Time
	// diedAt is zero while it lives. Afterwards it reaches nothing.
	diedAt time.Time
	// writesLeft, if positive, is the number of writes after which it dies.
	writesLeft int
	// isRestart is set if it must wait for the lease of a dead process.
	isRestart bool
}

func (p *process) isDead() bool { return !p.diedAt.IsZero() }

func (p *process) die() {
	p.world.logf("the service dies")
	p.diedAt = time.Now()
}

// start starts a process. The caller must not hold the world's lock.
func (s *service) start() {
	w := s.world
	p := &process{world: w, startedAt: time.Now(), isRestart: s.process != nil}
	kubernetes := w.kube.client(p)

	running, err := sync.New(sync.Config{
		Repository: sync.RepositoryConfig{Git: gitrepo.Config{URL: w.operator.remote}},
		Schedule: schedule.Config{
			Poll:         pollInterval,
			WaitInterval: waitInterval,
			FirstRetry:   waitInterval,
			Rand:         func() float64 { return jitter },
		},
		StateDir:       w.t.TempDir(),
		StateStore:     "s3://" + stateBucket,
		HealthInterval: healthInterval,
		Access: access.Config{Environment: access.Environment{
			HTTP:       &http.Client{Transport: transport(p.callAWS)},
			MaxBackoff: awsapi.NoBackoff,
			Etcd:       etcdClient{p},
			Kubernetes: func() apply.Kubernetes { return kubernetes },
			Channel:    kopsnode.FetchChannel,
			Renderer:   s.kops,
		}},
		Receivers: []notify.Receiver{pager{p}},
		Log:       slog.New(logReader{p}),
		Listeners: sync.Listeners{OnResult: p.countConditions},
	})
	w.must(err)

	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan error)
	p.api = running.WebHandler()
	p.stop = func() {
		cancel()
		w.must(<-done)
	}
	s.process = p

	go func() { done <- running.Run(ctx) }()
	synctest.Wait()
}

func (s *service) stop() { s.process.stop() }

// restartIfDead must be called without the world's lock.
func (s *service) restartIfDead() {
	if s.process.isDead() {
		s.stop()
		s.start()
	}
}

// isAway reports whether no process can work, because the last one has died and its lease has not expired.
func (s *service) isAway() bool {
	p := s.process
	return p.isDead() || (p.isRestart && time.Since(p.startedAt) < leaseTime+pollInterval)
}

// readStatus asks the service's API, as quorate status --server does.
func (s *service) readStatus() {
	request := httptest.NewRequest(http.MethodGet, "http://localhost/api/clusters", nil)
	request.RemoteAddr = "127.0.0.1:1"
	response := httptest.NewRecorder()
	s.process.api.ServeHTTP(response, request)

	var page struct{ Clusters []web.Cluster }
	s.world.must(json.Unmarshal(response.Body.Bytes(), &page))

	before := s.status
	s.status = status.NotReconciled(clusterName)
	if len(page.Clusters) > 0 {
		s.status = page.Clusters[0].Summarize()
	}

	if s.status.Sync == status.Synced {
		s.syncedAt = time.Now()
	}
	if s.status.Health.IsSteady() && before.Health.IsSteady() {
		s.steadyAt = time.Now()
	}

	if now := s.status; now.Health.State != before.Health.State {
		s.world.logf("health: %s %s", now.Health.State, now.Health.WorstFinding().Cause())
	}
	if now := s.status; now.Sync != before.Sync || !now.SyncReason().IsSame(before.SyncReason()) {
		s.world.logf("sync: %s [%s] %.300s", now.Sync, now.SyncReason().Code, s.hidePath(now.SyncReason().String()))
	}
}

// hidePath keeps the temporary directory out of the trace.
func (s *service) hidePath(text string) string {
	return strings.ReplaceAll(text, s.world.operator.remote, "REPOSITORY")
}

// hasNotified reports whether a notification of one of the kinds was sent at or after a time.
func (s *service) hasNotified(since time.Time, kinds ...notify.Kind) bool {
	return slices.ContainsFunc(s.notices, func(n notice) bool { return !n.at.Before(since) && slices.Contains(kinds, n.Kind) })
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

	w.logf("notification: %s [%s] %.200s", n.Kind, n.Code, w.service.hidePath(n.Sentence))
	w.service.notices = append(w.service.notices, notice{Notice: n, at: time.Now(), quietFor: time.Since(w.progressAt)})
	w.checker.reached["notification "+string(n.Kind)]++
	return nil
}

func (p *process) countConditions(_ schedule.Reason, _ desired.Cluster, result reconcile.Result) {
	p.world.act(func() {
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
