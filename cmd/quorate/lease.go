package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// leaseTimeVariable gives all leases of a process another time than the usual. It is for simulated regions, where reads
// lag behind writes for less than they do at AWS.
const leaseTimeVariable = "QUORATE_LEASE_TIME"

func leaseTime() time.Duration {
	if d, err := time.ParseDuration(os.Getenv(leaseTimeVariable)); err == nil && d > 0 {
		return d
	}
	return lease.Time
}

// clockVariable says by how much the clock that leases are measured with is ahead, so that a test can have instances whose
// clocks disagree. Whatever it is, it makes no difference.
const clockVariable = "QUORATE_CLOCK_AHEAD"

func leaseClock() time.Time {
	ahead, _ := time.ParseDuration(os.Getenv(clockVariable)) // zero for none
	return time.Now().Add(ahead)
}

// thisProcess is how others know who holds a lease.
func thisProcess(service string) lease.Holder {
	host, err := os.Hostname()
	if err != nil {
		host = "a computer without a name"
	}
	return lease.Holder{Service: service, Host: host, Process: os.Getpid()}
}

// onlyNotes lets clients write objects and nothing else. Those that have it are used for our own notes alone.
func onlyNotes(_ context.Context, operation string) error {
	if operation != "PutObject" && operation != "DeleteObject" {
		return fmt.Errorf("%s was not sent: these clients keep notes", operation)
	}
	return nil
}

// notebooks open our notes beside the state stores of a region, also those that say who may change anything.
func (r *reach) notebooks(cluster desired.Cluster) *kopsstore.Buckets {
	return kopsstore.NewBuckets(cluster.Region, func(ctx context.Context, region string) (awsapi.Clients, error) {
		o := r.options(cluster.Name, region)
		o.MaxAttempts, o.MaxBackoff = 3, time.Second
		if !r.readOnly {
			o.Guard = onlyNotes
		}
		return awsapi.Load(ctx, o)
	})
}

// notes are those beside a cluster's folder.
func (r *reach) notes(ctx context.Context, cluster desired.Cluster) (kopsstore.Notes, error) {
	a, err := r.to(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return a.notes.Notes(ctx, cluster.ConfigBase)
}

func leaseOf(notes kopsstore.Notes, cluster string) lease.Object {
	return kopsstore.Note{Notes: notes, Key: cluster + "/lease.json"}
}

// take takes the lease of a cluster.
func (r *reach) take(ctx context.Context, cluster desired.Cluster, claim lease.Claim) (*lease.Lease, error) {
	notes, err := r.notes(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("the lease of %s cannot be read: %w", cluster.Name, err)
	}
	claim.Of, claim.Time, claim.Now = cluster.Name, leaseTime(), leaseClock
	held, err := lease.Take(ctx, leaseOf(notes, cluster.Name), claim)
	if err != nil {
		return nil, err
	}
	if err := held.Settle(ctx); err != nil {
		return nil, errors.Join(err, held.Release(ctx))
	}
	return held, nil
}

// holder says who holds the lease of a cluster; empty if it is free.
func (r *reach) holder(ctx context.Context, cluster desired.Cluster) (string, error) {
	notes, err := r.notes(ctx, cluster)
	if err != nil {
		return "", err
	}
	p, err := lease.Observe(ctx, leaseOf(notes, cluster.Name))
	if err != nil || p.Free {
		return "", err
	}
	return fmt.Sprintf("%s, and was last heard of at %s by its clock", p, p.Renewed.Format(time.RFC3339)), nil
}

// holds are the leases that a service keeps between reconciles while something is in progress, by cluster.
type holds struct {
	mu sync.Mutex
	of map[string]*hold
}

type hold struct {
	*lease.Lease
	unused *time.Timer
}

// keptUnused is after what time without a reconcile a lease is given back: its manifest may be gone.
const keptUnused = 2 * time.Minute

// take gives the lease that was kept, if it still is ours.
func (h *holds) take(cluster string) *lease.Lease {
	h.mu.Lock()
	defer h.mu.Unlock()
	kept := h.of[cluster]
	if kept == nil || !kept.unused.Stop() {
		return nil
	}
	delete(h.of, cluster)
	select {
	case <-kept.Lost():
		return nil
	default:
		return kept.Lease
	}
}

// keep keeps a lease for the next reconcile.
func (h *holds) keep(cluster string, held *lease.Lease) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.of == nil {
		h.of = map[string]*hold{}
	}
	kept := &hold{Lease: held}
	kept.unused = time.AfterFunc(keptUnused, func() {
		h.mu.Lock()
		if h.of[cluster] == kept {
			delete(h.of, cluster)
		}
		h.mu.Unlock()
		_ = held.Release(context.Background()) // one that cannot be given back ends by itself
	})
	h.of[cluster] = kept
}

// end gives all of them back.
func (h *holds) end(ctx context.Context) {
	h.mu.Lock()
	all := h.of
	h.of = nil
	h.mu.Unlock()
	for _, kept := range all {
		if kept.unused.Stop() {
			_ = kept.Release(ctx) // one that cannot be given back ends by itself
		}
	}
}
