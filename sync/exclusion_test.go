package sync

import (
	"context"
	"errors"
	"testing"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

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
