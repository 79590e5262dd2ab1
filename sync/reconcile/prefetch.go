package reconcile

import (
	"context"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/identity"
)

// prefetched is what a plan reads from S3 and STS. None of it depends on kops or on what else AWS has.
type prefetched struct {
	identity *identity.Checker
	stored   stored
	// err is that of [Planner.loadStored].
	err error
}

// startPrefetch reads in the background. wait must be called before the plan returns.
func (p Planner) startPrefetch(ctx context.Context, c desired.Cluster) (wait func() prefetched) {
	got := prefetched{identity: p.Identity}
	var reads sync.WaitGroup
	if c.ConfigBase != "" { // else the plan reports that
		reads.Go(func() {
			got.err = awsapi.Together(func() error {
				got.identity = p.Identity.Prefetch(awsapi.WithConfiguration(ctx), c)
				return nil
			}, func() (err error) {
				if got.stored, err = p.loadStored(ctx, c); err == nil && p.Prefetch != nil && !c.Policy.Deletion {
					p.Prefetch(awsapi.WithConfiguration(ctx), c)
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
