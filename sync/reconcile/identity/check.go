package identity

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
)

// A Checker records and checks the identities of clusters: the account, region, VPC and etcd volumes that each had when it was
// last observed.
type Checker struct {
	// Account returns the ID of the AWS account that the credentials belong to.
	Account func(ctx context.Context) (string, error)
	// IsResourceGone requests a resource by its ID, and reports whether it no longer exists.
	IsResourceGone func(ctx context.Context, id string) (bool, error)
	// Stores opens kops state stores. Store opens the cluster's folder of Quorate's state.
	Stores kopsstore.Opener
	Store  func(context.Context, desired.Cluster) (*state.Store, error)
	// ManagedClaims returns the stores, names and resources that the service's other clusters use. It is nil for a command.
	ManagedClaims func() []desired.Claims
	// AuditedIdentity returns the identity from the audit log. It is nil for a command without a repository.
	AuditedIdentity func(ctx context.Context, cluster string) (Identity, error)

	prefetched func() (stored Identity, found bool, err error)
}

// A Result is what one check found.
type Result struct {
	// Identity is the recorded identity, updated with the observation.
	Identity Identity
	// Refused are the resources that the plan must not create, each with its reason.
	Refused map[topology.Ref]condition.Condition
	// GivenUp are the IDs of the lost resources that the plan may recreate.
	GivenUp []string

	known *record // nil if nothing was checked
}

// DeletionBegan reports whether an earlier reconcile was allowed to delete the cluster.
func (r Result) DeletionBegan() bool { return r.known != nil && r.known.Deleting }

func (r *Result) addOutcome(outcome lossOutcome) {
	maps.Copy(r.Refused, outcome.refused)
	r.GivenUp = append(r.GivenUp, outcome.givenUp...)
}

// Check compares the observed state with the recorded identity. After an error, the caller must change nothing: the cluster is in
// another account or region, AWS has a resource that it did not list, or a request failed.
func (k *Checker) Check(
	ctx context.Context, cluster desired.Cluster, state actual.State, confirmLoss ConfirmLoss,
) (Result, error) {
	if cluster.ConfigBase == "" { // the planner reports a missing state store
		return Result{}, nil
	}

	known, observed, err := k.loadIdentities(ctx, cluster, state)
	if err != nil {
		return Result{}, err
	}

	location, err := k.checkLocation(ctx, cluster, known.Identity, observed, confirmLoss)
	if err != nil {
		return Result{}, err
	}
	if len(location.givenUp) > 0 { // nothing that was recorded outlives the VPC
		known.Identity = Identity{Recreated: true}
	}

	result := Result{Identity: known.merge(observed), Refused: map[topology.Ref]condition.Condition{}, known: &known}
	result.addOutcome(location)

	var unlisted []string
	switch {
	case cluster.Policy.Deletion && hasVolumesOrVPC(state):
		result.Identity.Deleting = true
	case cluster.Policy.Deletion:
		result.Identity = Identity{}
		unlisted = withoutRetired(known.unlistedIDs(observed), state)
	case known.Deleting: // the deletion was reverted
		result.Identity = Identity{Recreated: true}.merge(observed)
		unlisted = withoutRetired(known.unlistedIDs(observed), state)
	case len(result.Refused) == 0:
		volumes, err := k.checkVolumes(ctx, cluster, state, known, confirmLoss)
		if err != nil {
			return Result{}, err
		}
		result.addOutcome(volumes)
		if len(result.Refused) == 0 {
			unlisted = known.missingNetworkIDs(cluster.Topology, state.Bindings)
		}
	}

	// The plan treats these resources as gone, and a list that omits them is no proof of that.
	if err := k.proveGone(ctx, unlisted...); err != nil {
		return Result{}, err
	}
	return result, nil
}

// loadIdentities returns the cluster's record, and the identity that the credentials and the observed state show.
func (k *Checker) loadIdentities(
	ctx context.Context, cluster desired.Cluster, state actual.State,
) (known record, observed Identity, err error) {
	account, err := k.Account(ctx)
	if err != nil {
		return record{}, Identity{}, fmt.Errorf("look up the AWS account: %w", err)
	}
	observed = observedIdentity(account, cluster, state)

	known, err = k.loadRecord(ctx, cluster, observed)
	if err != nil {
		return record{}, Identity{}, fmt.Errorf("read the recorded identity of %s: %w", cluster.Name, err)
	}
	return known, observed, nil
}

// Verify compares a cluster that was observed without its manifests with its recorded identity. It returns an error for another
// account or region. intact reports whether it may be repaired: it has all its recorded etcd volumes, and its deletion has not
// started.
func (k *Checker) Verify(ctx context.Context, cluster desired.Cluster, state actual.State) (intact bool, err error) {
	known, observed, err := k.loadIdentities(ctx, cluster, state)
	if err != nil {
		return false, err
	}
	if err := checkAccountAndRegion(cluster.Name, known.Identity, observed); err != nil {
		return false, err
	}

	known.VPC = "" // the VPC is not observed here; finding the volumes is proof enough
	hasAllVolumes := len(observed.Volumes) > 0 && len(known.unlistedIDs(observed)) == 0
	return hasAllVolumes && !known.Deleting, nil
}

// checkAccountAndRegion returns an error if the observed account or region differs from the recorded one.
func checkAccountAndRegion(cluster string, known, observed Identity) error {
	switch {
	case known.Account != "" && known.Account != observed.Account:
		return condition.Fail(condition.Of(condition.AnotherAccount,
			"cluster", cluster,
			"known", known.Account,
			"observed", observed.Account,
		))
	case known.Region != "" && known.Region != observed.Region:
		return condition.Fail(condition.Of(condition.AnotherRegion,
			"cluster", cluster,
			"known", known.Region,
			"observed", observed.Region,
		))
	}
	return nil
}

// hasVolumesOrVPC reports whether AWS still lists a volume of the cluster, or a VPC that it owns.
func hasVolumesOrVPC(state actual.State) bool {
	isOwned := func(vpc topology.VPC) bool { return vpc.Ownership == topology.Owned }
	hasVolumes := len(topology.Of[topology.Volume](state.Topology)) > 0
	return hasVolumes || slices.ContainsFunc(topology.Of[topology.VPC](state.Topology), isOwned)
}

// proveGone requests each resource by its ID, and returns an error if one still exists. Then AWS's list was wrong, or the
// resource's tags were removed.
func (k *Checker) proveGone(ctx context.Context, ids ...string) error {
	for _, id := range ids {
		gone, err := k.IsResourceGone(ctx, id)
		if err != nil {
			return err
		}
		if !gone {
			return condition.Fail(condition.Of(condition.ResourceUnlisted, "id", id))
		}
	}
	return nil
}
