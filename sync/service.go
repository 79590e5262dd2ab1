package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/sandbox"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/branch/signature"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/metrics"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/leader"
)

// A Service reconciles clusters: all those of its repository in [Service.Run], or a single one in a [Session].
type Service struct {
	cfg        Config
	log        *slog.Logger
	access     *access.Provider
	reconciler *reconcile.Reconciler
	elector    *leader.Elector

	health  *web.Health
	board   *web.Board
	plans   *web.Plans
	metrics *metrics.Metrics

	receivers *notify.Source

	// term points to the running term, or to nil.
	term atomic.Pointer[term]
}

// New builds the service. The quorate command, the demo, the chaos suite and the scenario tests all call it. It touches
// neither the network nor the disk.
func New(cfg Config) (*Service, error) {
	if cfg.Log == nil {
		return nil, errors.New("sync.Config.Log is required")
	}
	if err := host.CheckShardName(cfg.Shard); err != nil {
		return nil, err
	}

	if cfg.StateDir == "" {
		cfg.StateDir = defaultStateDir()
	}
	cfg.Parallel = cmp.Or(cfg.Parallel, defaultParallel)
	cfg.Listeners = cfg.Listeners.withDefaults()

	s := &Service{
		log:     cfg.Log,
		health:  web.NewHealth(cfg.StateDir),
		board:   web.NewBoard(),
		plans:   web.NewPlans(filepath.Join(cfg.StateDir, "plans"), cfg.Log),
		metrics: metrics.New(cfg.Version),

		receivers: &notify.Source{File: cfg.NotifyFile, Extra: cfg.Receivers, Log: cfg.Log},
	}

	cfg.Access.ReadOnly = cfg.PlanOnly
	cfg.Access.OnResponse = s.newAWSResponseHandler(cfg.Access.OnResponse)
	s.cfg = cfg
	s.access = access.New(cfg.Access)

	s.elector = leader.New(leader.Config{
		Identity:       access.Identity("quorate run"),
		WebAddress:     cfg.Web.Address,
		WebhookAddress: cfg.WebhookAddress,
		LeaseTime:      access.LeaseTime(),
		Now:            access.LeaseClock,
		StateDir:       cfg.StateDir,
		OnStandby:      s.showStandby,
		Log:            cfg.Log,
		Open:           s.access.OpenLocation,
	})

	reconciler, err := s.newReconciler(s.access)
	if err != nil {
		return nil, fmt.Errorf("create the reconciler: %w", err)
	}
	s.reconciler = reconciler
	return s, nil
}

// newAWSResponseHandler returns a callback that logs and counts an AWS request, and then calls next unless that is nil.
func (s *Service) newAWSResponseHandler(next func(awsapi.RequestOutcome)) func(awsapi.RequestOutcome) {
	return func(outcome awsapi.RequestOutcome) {
		s.logWrite(outcome)
		s.metrics.RecordAWSCall(outcome.Service, outcome.Operation, outcome.Throttled)
		for _, limit := range outcome.Limits {
			s.metrics.RecordRateLimit(limit.Account, limit.Region, limit.Family, limit.PerSecond, limit.Waited)
		}
		if next != nil {
			next(outcome)
		}
	}
}

// logWrite logs a request if it is mutating. Quorate's own state is logged at debug level, because leases are renewed every few
// seconds.
func (s *Service) logWrite(request awsapi.RequestOutcome) {
	write := request.Write
	if write == nil {
		return
	}

	attrs := []any{"service", request.Service, "operation", request.Operation, "resource", write.Resource, "requestID", write.RequestID}
	if write.Err != nil {
		attrs = append(attrs, "error", cmp.Or(awscall.Code(write.Err), "no response")) // AWS's message can quote the request
	}

	if awsapi.IsOwnState(write.Resource) {
		s.log.Debug("AWS write", attrs...)
		return
	}
	s.log.Info("AWS write", attrs...)
}

func (s *Service) newReconciler(backend reconcile.Backend) (*reconcile.Reconciler, error) {
	return reconcile.New(reconcile.Config{
		Backend:  backend,
		PlanOnly: s.cfg.PlanOnly,
		CacheDir: s.cfg.StateDir,
		OnPlan:   s.cfg.Listeners.OnPlan,
		OnStep:   s.onStep,
		Log:      s.log,
		Now:      s.access.Now,
	})
}

// shutdownTimeout allows for a step of two minutes and the last statuses. It is less than the chart's grace period of 180 s.
const shutdownTimeout = 170 * time.Second

// Run watches the repository until ctx ends. It then lets the AWS calls in progress finish, and returns nil. An error
// means that the service cannot start, or that it has not stopped within 170 s and the process must exit.
func (s *Service) Run(ctx context.Context) error {
	err := s.health.Watchdog.Run(ctx, shutdownTimeout, s.serve)
	if errors.Is(err, watchdog.ErrAbandoned) {
		s.log.Error("the shutdown timed out", "error", err)
	}
	return err
}

// serve starts the servers, and runs one term after another until ctx ends.
func (s *Service) serve(ctx context.Context) error {
	if s.cfg.StateDir == "" {
		return errors.New("--cache-dir is required: this user has no cache directory")
	}
	if file := s.cfg.Repository.TrustedKeysFile; file != "" {
		if _, err := signature.ReadKeys(file); err != nil {
			return fmt.Errorf("--trusted-keys-file: %w", err)
		}
	}

	// A standby reads them too, or a mistake would show only when it has to take over.
	if err := s.receivers.Load(); err != nil {
		return err
	}

	stopWebServer, err := s.startWebServer() //nolint:contextcheck // it serves until the shutdown has finished
	if err != nil {
		return err
	}
	defer stopWebServer()

	unlock, err := s.lockStateDir(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	if err := sandbox.Check(); err != nil {
		s.log.Warn("the sandbox for kops is not enforced, so no pull request is planned without --plan-without-sandbox, and no fork",
			"reason", err)
	}

	stopWebhookServer, err := s.startWebhookServer(ctx, &s.elector.Webhooks)
	if err != nil {
		return err
	}
	defer stopWebhookServer()

	for ctx.Err() == nil {
		if err := s.runTerm(ctx); err != nil {
			return err
		}
	}

	s.log.Info("stopped")
	return nil
}

// runTerm waits until this service is the leader, and runs a term until it loses the leadership or ctx ends.
func (s *Service) runTerm(ctx context.Context) error {
	ctx, election := watchdog.Begin(ctx, "leader election")
	defer election.End()

	cache := state.NewSession(ctx, state.SessionConfig{CacheDir: s.cfg.StateDir, Log: s.log})
	defer cache.Close()
	t, err := s.openTerm(ctx, cache)
	if err != nil {
		return err
	}
	if s.cfg.PlanOnly { // a plan-only service disturbs no other and cannot write to S3, so it skips the election
		return t.run(ctx)
	}

	leadership := s.awaitLeadership(ctx, t)
	if leadership == nil {
		return nil
	}
	defer leadership.End(ctx)

	// Reopen the term with the previous leader's state. If that cannot be read, a standby may do better.
	t, err = s.openTerm(leadership.Context, leadership.State) //nolint:contextcheck // that context derives from ctx
	if err != nil {
		leadership.Resign(err)
		return nil
	}

	defer t.out.Publisher.Clear()
	leadership.Monitor(t.selfCheck(t.pollAsLeader))
	return t.run(leadership.Context) //nolint:contextcheck // that context derives from ctx
}

// lockStateDir waits until no other service uses the state directory, so a successor may start before its predecessor
// has stopped.
func (s *Service) lockStateDir(ctx context.Context) (unlock func(), err error) {
	logWait := sync.OnceFunc(func() {
		s.log.Warn("another service uses this cache directory; standing by until it stops", "folder", s.cfg.StateDir)
	})

	for {
		unlock, err := durable.Lock(s.cfg.StateDir)
		if !errors.Is(err, durable.ErrLocked) {
			return unlock, err
		}

		logWait()
		s.showStandby("another service uses the cache directory")

		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("stopped while waiting for the cache directory: %w", err)
		case <-time.After(time.Second):
		}
	}
}
