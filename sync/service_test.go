package sync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/state/lease"
)

func newService(t testing.TB, cfg Config) *Service {
	t.Helper()
	cfg.StateDir, cfg.Log = cmp.Or(cfg.StateDir, t.TempDir()), cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func exampleCluster(t *testing.T) desired.Cluster {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: examples.HA}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	return clusters[0]
}

// stateBucket starts a simulated region with the example's state bucket, and points the AWS SDK at it.
func stateBucket(t *testing.T) *awssim.Region {
	t.Helper()
	region := awssim.New(awssim.Config{})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	region.AddBucket("state.example.com")
	return region
}

func TestOnlyOneServiceUsesAStateDirectory(t *testing.T) {
	dir := t.TempDir()
	first := newService(t, Config{StateDir: dir})
	second := newService(t, Config{StateDir: dir})
	unlock, err := first.lockStateDir(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop() // so that the second service tries only once
	if _, err := second.lockStateDir(stopped); !errors.Is(err, durable.ErrLocked) {
		t.Errorf("while the first service runs: error = %v, want ErrLocked", err)
	}

	unlock()
	unlock, err = second.lockStateDir(stopped)
	if err != nil {
		t.Fatalf("after the first service has ended: %v", err)
	}
	unlock()
}

func TestApplyIsLockedOutWhileAServiceHasTheLease(t *testing.T) {
	stateBucket(t)
	cluster := exampleCluster(t)
	claim := lease.Claim{Holder: access.Identity("quorate run")}
	taken, err := newService(t, Config{}).access.AcquireLease(t.Context(), cluster, claim)
	if err != nil {
		t.Fatal(err)
	}
	_, err = newService(t, Config{}).OpenSession(t.Context(), cluster)
	if !errors.Is(err, lease.ErrHeld) {
		t.Errorf("OpenSession: error = %v, want ErrHeld", err)
	}
	if err := taken.Release(t.Context()); err != nil {
		t.Error(err)
	}
}
