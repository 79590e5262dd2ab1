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

	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"

	"golang.org/x/net/proxy"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/chaos/observer"
)

// serviceVariable in the environment makes this program the service.
const serviceVariable = "QUORATE_CHAOS_SERVICE"

// assignment is what the service reads from its standard input, whose end is its own end too.
type assignment struct {
	Repository string // a directory
	StateDir   string
	Kops       Kops
	Proxy      string // address of the SOCKS5 server in front of the instances
	Clock      string // the file that tells the region's time
	// Wrong is by how much the clock of its computer is wrong.
	Wrong time.Duration
	// Alone is set for an operator who applies by hand, and takes no part in the election.
	Alone bool
}

const (
	// leaseTime is three minutes of the region's time: a computer that is busy with etcd must be able to renew a lease in it.
	leaseTime = 3 * time.Second
	// pollInterval is the service's default of 30 s, in the region's time.
	pollInterval = 30 * time.Second / speed
)

// told is what the service says of each reconcile, one line each.
type told struct {
	Commit    string // the digest of its manifest
	State     string
	Reason    string
	Err       string
	Converged bool
	// Stopped is set when a roll halted and all that the service does about it by itself is done.
	Stopped bool
}

// Main makes this process the service if it was started as one. Programs that play chaos call it before
// anything else, as they call kopsnode.Main.
func Main() (code int, isService bool) {
	if os.Getenv(serviceVariable) == "" {
		return 0, false
	}
	var a assignment
	if err := json.NewDecoder(os.Stdin).Decode(&a); err != nil {
		fmt.Fprintln(os.Stderr, "service: read the assignment:", err)
		return 1, true
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	if err := a.serve(ctx, json.NewEncoder(os.Stdout)); err != nil {
		fmt.Fprintln(os.Stderr, "service:", err)
		return 1, true
	}
	return 0, true
}

// serve is quorate run, with its clock and its intervals scaled to the region's time.
func (a assignment) serve(ctx context.Context, out *json.Encoder) error {
	clock, err := openWatch(a.Clock, 0)
	if err != nil {
		return err
	}
	dial, err := a.dialer()
	if err != nil {
		return err
	}
	env := a.Kops.environment(a.Kops.renderer(), dial, clock.now)
	report := func(_ schedule.Reason, c desired.Cluster, r reconcile.Result) {
		t := told{Commit: c.Digest, Converged: r.Status.Converged}
		if r.Err != nil {
			t.Err = r.Err.Error()
		} else {
			t.State, t.Reason, t.Stopped = string(r.Report.State()), r.Report.Reason(), r.Report.IsHaltedForAuthor() && !r.Report.Acted()
		}
		if ctx.Err() == nil {
			_ = out.Encode(t) // the reader is gone when the day is over
		}
	}
	if a.Alone {
		return a.apply(ctx, env, report)
	}
	service, err := sync.New(sync.Config{
		Repository: repositories.Repository{Git: gitrepo.Config{URL: a.Repository}}, StateDir: a.StateDir,
		Schedule: schedule.Config{Poll: pollInterval, WaitInterval: reconcilePause, FirstRetry: reconcilePause, MaxRetry: time.Second, Drift: "@every 1s", DriftJitter: time.Millisecond},
		Access:   access.Config{UseKeys: true, Environment: env}, Listeners: sync.Listeners{OnResult: report}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	return service.Run(ctx)
}

// apply is an operator who runs quorate apply on the working tree again and again.
func (a assignment) apply(ctx context.Context, env access.Environment, report func(schedule.Reason, desired.Cluster, reconcile.Result)) error {
	for ; ctx.Err() == nil; wait(ctx, reconcilePause) {
		text, err := os.ReadFile(filepath.Join(a.Repository, manifestFile))
		if err != nil {
			return err
		}
		c, err := build(text)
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

func (a assignment) dialer() (observer.Dial, error) {
	d, err := proxy.FromURL(&url.URL{Scheme: "socks5", Host: a.Proxy}, proxy.Direct)
	if err != nil {
		return nil, err
	}
	return d.(proxy.ContextDialer).DialContext, nil
}

func build(text []byte) (desired.Cluster, error) {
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
