package planning

import (
	"context"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// prefetched holds what a plan reads from S3 and STS. None of it depends on kops or on the observation of AWS.
type prefetched struct {
	identity *identity.Checker
	stored   records.Stored
	// err is the error from reading stored.
	err error
}

// startPrefetch starts the reads from S3 and STS in the background. The caller must call wait before it returns.
func (p Planner) startPrefetch(ctx context.Context, cluster desired.Cluster) (wait func() prefetched) {
	read := prefetched{identity: p.Identity}
	readIdentity := func() error { //nolint:unparam // the signature is that of RunConcurrently
		read.identity = p.Identity.Prefetch(ctx, cluster)
		return nil
	}
	readStore := func() (err error) {
		// Load checks that the stores belong to this cluster, so nothing else is read before it.
		if read.stored, err = p.Store.Load(ctx, cluster, p.Identity); err != nil {
			return err
		}
		if p.Prefetch != nil && !cluster.Policy.Deletion {
			p.Prefetch(ctx, cluster)
		}
		return nil
	}

	var reads sync.WaitGroup
	if cluster.ConfigBase != "" { // planning reports a missing configBase later
		reads.Go(func() { read.err = awsapi.RunConcurrently(readIdentity, readStore) })
	}

	return func() prefetched {
		reads.Wait()
		return read
	}
}
