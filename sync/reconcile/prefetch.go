package reconcile

import (
	"context"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/identity"
)

// prefetched holds what a plan reads from S3 and STS. None of it depends on kops or on the observation of AWS.
type prefetched struct {
	identity *identity.Checker
	stored   storedState
	// err is the error from reading stored: the cluster's settings, etcd restores and pause.
	err error
}

// startPrefetch starts the reads from S3 and STS in the background. The caller must call wait before it returns.
func (p Planner) startPrefetch(ctx context.Context, c desired.Cluster) (wait func() prefetched) {
	got := prefetched{identity: p.Identity}
	var reads sync.WaitGroup
	if c.ConfigBase != "" { // planning reports a missing configBase later
		reads.Go(func() {
			got.err = awsapi.RunConcurrently(func() error {
				got.identity = p.Identity.Prefetch(ctx, c)
				return nil
			}, func() (err error) {
				got.stored, err = p.loadStored(ctx, c)
				if err == nil && p.Prefetch != nil && !c.Policy.Deletion {
					p.Prefetch(ctx, c)
				}
				return err
			})
		})
	}

	return func() prefetched {
		reads.Wait()
		return got
	}
}
