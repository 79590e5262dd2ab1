package chaos

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/net/proxy"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/chaos/observer"
)

// serviceVariable is the environment variable that makes this program run as the service.
const serviceVariable = "QUORATE_CHAOS_SERVICE"

// serviceConfig is what the service reads from its standard input. The service exits when that input is closed.
type serviceConfig struct {
	Repository string // a directory
	StateDir   string
	Kops       Kops
	Proxy      string // address of the SOCKS5 server in front of the instances
	Clock      string // the file with the region's time
	// Wrong is the clock skew of the service's host.
	Wrong time.Duration
	// Alone is true for an operator who runs quorate apply, and takes no part in leader election.
	Alone bool
}

const (
	// leaseTime is three minutes of the region's time. A host that is busy with etcd must be able to renew a lease within it.
	leaseTime = 3 * time.Second
	// pollInterval is the service's default of 30 s, in the region's time.
	pollInterval = 30 * time.Second / speed
)

// reconcileReport is the line of JSON that the service prints for each reconcile.
type reconcileReport struct {
	Commit    string // the digest of its manifest
	State     string
	Reason    string
	Err       string
	Converged bool
	// Stopped is true if a rollout has halted, and the service has finished its own reaction to the halt.
	Stopped bool
	// Panicked is true if the service has recovered from a panic in the reconcile.
	Panicked bool
}

// Main runs the service if this process was started as one. Programs that run chaos tests call it before anything else, as they
// do kopsnode.Main.
func Main() (code int, isService bool) {
	if os.Getenv(serviceVariable) == "" {
		return 0, false
	}
	var cfg serviceConfig
	if err := json.NewDecoder(os.Stdin).Decode(&cfg); err != nil {
		fmt.Fprintln(os.Stderr, "service: read the assignment:", err)
		return 1, true
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	if err := cfg.serve(ctx, json.NewEncoder(os.Stdout)); err != nil {
		fmt.Fprintln(os.Stderr, "service:", err)
		return 1, true
	}
	return 0, true
}

// serve does what quorate run does, with the clock and the intervals scaled to the region's time.
func (cfg serviceConfig) serve(ctx context.Context, out *json.Encoder) error {
	clock, err := openClockReader(cfg.Clock, 0)
	if err != nil {
		return err
	}
	dial, err := cfg.dialer()
	if err != nil {
		return err
	}
	env := cfg.Kops.environment(cfg.Kops.renderer(), dial, clock.now)
	report := func(_ schedule.Reason, c desired.Cluster, r reconcile.Result) {
		line := reconcileReport{Commit: c.Digest, Converged: r.Status.Converged}
		if r.Err != nil {
			line.Err = r.Err.Error()
			line.Panicked = apply.ReasonOf(r.Err).Is(condition.ReconcileCrashed)
		} else {
			line.State, line.Reason, line.Stopped = string(r.Report.State()), r.Report.Reason(), r.Report.IsHaltedForAuthor() && !r.Report.Acted()
		}
		if ctx.Err() == nil {
			_ = out.Encode(line) // fails only after the run has ended
		}
	}
	if cfg.Alone {
		return cfg.apply(ctx, env, report)
	}
	service, err := sync.New(sync.Config{
		Repository: sync.RepositoryConfig{Git: gitrepo.Config{URL: cfg.Repository}}, StateDir: cfg.StateDir,
		Schedule: schedule.Config{Poll: pollInterval, WaitInterval: reconcilePause, FirstRetry: reconcilePause, MaxRetry: time.Second, Drift: "@every 1s", DriftJitter: time.Millisecond},
		Access:   access.Config{UseKeys: true, Environment: env}, Listeners: sync.Listeners{OnResult: report}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	return service.Run(ctx)
}

// apply simulates an operator who repeatedly runs quorate apply on the working tree.
func (cfg serviceConfig) apply(ctx context.Context, env access.Environment, report func(schedule.Reason, desired.Cluster, reconcile.Result)) error {
	for ; ctx.Err() == nil; wait(ctx, reconcilePause) {
		text, err := os.ReadFile(filepath.Join(cfg.Repository, manifestFile))
		if err != nil {
			return err
		}
		c, err := buildCluster(text)
		if err != nil {
			return err
		}
		session, err := openSession(ctx, c, env, sync.Listeners{})
		if err != nil {
			continue // a service has the lease, or a fault hit the request
		}
		for done := false; !done && ctx.Err() == nil; wait(ctx, reconcilePause) {
			r := session.Reconcile(ctx, c, c.Digest, reconcile.Operator{})
			report("", c, r)
			done = !r.Status.Operation.InFlight
		}
		_ = session.Close(ctx) // a lease that cannot be released expires
	}
	return nil
}

func (cfg serviceConfig) dialer() (observer.Dial, error) {
	d, err := proxy.FromURL(&url.URL{Scheme: "socks5", Host: cfg.Proxy}, proxy.Direct)
	if err != nil {
		return nil, err
	}
	return d.(proxy.ContextDialer).DialContext, nil
}

func buildCluster(text []byte) (desired.Cluster, error) {
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: text}})
	if len(clusters) != 1 {
		return desired.Cluster{}, fmt.Errorf("the manifest is refused: %v", problems)
	}
	return clusters[0], nil
}

func fingerprint(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:20])
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
