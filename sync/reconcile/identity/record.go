package identity

import (
	"context"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// document is the name of the record in the cluster's folder of the state store.
const document = "identity.json"

// Save records the identity that a check found. It writes nothing if that is recorded already, or if the check refused
// something. Manifests that may not proceed cannot give up a resource.
func (k *Checker) Save(ctx context.Context, c desired.Cluster, r Result, proceeds bool) error {
	givesUp := c.Policy.Deletion || len(c.Policy.Lost) > 0
	if r.known == nil || len(r.Refused) > 0 || givesUp && !proceeds {
		return nil
	}
	if r.known.stored != nil && cmp.Equal(*r.known.stored, r.Identity, cmpopts.EquateEmpty()) {
		return nil
	}
	store, err := k.Store(ctx, c)
	if err != nil {
		return err
	}
	return state.Update(ctx, store, document, func(stored **Identity) error {
		*stored = &r.Identity
		return nil
	})
}

// PruneCreated carries over the recorded creations that an observation which started at now does not show.
func (r *Result) PruneCreated(shown topology.Topology, now time.Time) {
	if r.known != nil && r.known.stored != nil {
		r.Identity.Created = r.known.stored.Created.Prune(shown, now)
	}
}

// SaveCreated merges changes into the recorded creations.
func (k *Checker) SaveCreated(ctx context.Context, c desired.Cluster, changes creation.Log) error {
	store, err := k.Store(ctx, c)
	if err != nil {
		return err
	}
	return state.Update(ctx, store, document, func(stored *Identity) error {
		stored.Created = stored.Created.With(changes)
		return nil
	})
}

// A record is what earlier reconciles knew of a cluster.
type record struct {
	Identity
	// stored is nil if the state store has no record. Identity is then the audit log's, or empty, and has no volumes.
	stored *Identity
}

// load reads the record. If there is none and AWS lists no VPC either, the bucket may be another account's, too: then
// only the audit log can tell.
func (k *Checker) load(ctx context.Context, c desired.Cluster, observed Identity) (r record, err error) {
	store, err := k.Store(ctx, c)
	if err != nil {
		return r, err
	}
	stored, found, err := state.Get[Identity](ctx, store, document)
	switch {
	case err != nil:
		return r, err
	case found:
		r.Identity, r.stored = stored, &stored
		r.Recreated = r.Recreated || r.Account == "" // a deletion leaves an empty record
	case k.Audited != nil && observed.VPC == "":
		r.Identity, err = k.Audited(ctx, c.Name)
	}
	return r, err
}
