package identity

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
)

// A Checker records and checks the identities of clusters: the account, region, VPC and etcd volumes that each had when it was
// last observed.
type Checker struct {
	// Account returns the ID of the AWS account that the credentials belong to.
	Account func(ctx context.Context) (string, error)
	// IsAccountAssumed is set if other clusters have their own roles, and this one gets the default credentials for lack of one.
	IsAccountAssumed bool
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

	// A refusal also keeps the account out of the record, so the cluster can still be given any role.
	isNew := len(known.Volumes) == 0 && !hasVolumesOrVPC(state)
	if k.IsAccountAssumed && isNew && !cluster.Policy.Deletion {
		result.Refused[findVPC(cluster)] = condition.Of(condition.AccountNotChosen, "cluster", cluster.Name, "observed", observed.Account)
	}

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
		return record{}, observed, fmt.Errorf("read the recorded identity of %s: %w", cluster.Name, err)
	}
	return known, observed, nil
}

// Verify compares a cluster that was observed without its manifests with its recorded identity. It returns an error for another
// account or region. intact reports whether it may be repaired: it has all its recorded etcd volumes, and its deletion has not
// started.
func (k *Checker) Verify(ctx context.Context, cluster desired.Cluster, state actual.State) (intact bool, err error) {
	// A damaged record fails the plan. For a repair it counts as lost.
	known, observed, err := k.loadIdentities(ctx, cluster, state)
	if err != nil && !format.IsDamaged(err) {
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

// A Loss is a VPC or a set of etcd volumes that the cluster had, and that AWS no longer lists.
type Loss struct {
	// IDs are the lost resources. A volume whose ID was never recorded is listed by name.
	IDs []string
	// Deleted is set if AWS has confirmed that they are gone. Otherwise the account, the region or the VPC has changed.
	Deleted bool
	// Effect describes to the user what accepting the loss does.
	Effect string
}

// ConfirmLoss returns the request that a user confirms, with quorate.dev/confirm, to accept a loss. Its Confirmed field says
// whether the user has done so.
type ConfirmLoss func(Loss) confirm.Request

// A lossOutcome is what a [Loss] means for the plan. It is zero if nothing is lost.
type lossOutcome struct {
	// refused are the resources that must not be created until the loss is confirmed.
	refused map[topology.Ref]condition.Condition
	// givenUp are the IDs of the resources whose loss is confirmed.
	givenUp []string
}

// checkLocation refuses any account, region or VPC other than the recorded ones. If the loss of the recorded VPC is confirmed, it
// gives that VPC up instead.
func (k *Checker) checkLocation(
	ctx context.Context, cluster desired.Cluster, known, observed Identity, confirmLoss ConfirmLoss,
) (lossOutcome, error) {
	locationErr := checkAccountAndRegion(cluster.Name, known, observed)
	isDeleted := locationErr == nil && (cluster.Policy.Deletion || known.Deleting)
	if known.VPC == "" || known.VPC == observed.VPC || isDeleted {
		return lossOutcome{}, locationErr
	}

	loss := Loss{
		IDs:     []string{known.VPC},
		Deleted: locationErr == nil && observed.VPC == "",
		Effect:  "give up " + known.VPC + ", and create the cluster again without its data",
	}
	if loss.Deleted {
		if err := k.proveGone(ctx, known.VPC); err != nil {
			return lossOutcome{}, err
		}
	}

	request := confirmLoss(loss)
	if request.Confirmed {
		return lossOutcome{givenUp: loss.IDs}, nil
	}
	if failure, isElsewhere := errors.AsType[*condition.FailureError](locationErr); isElsewhere {
		return lossOutcome{}, condition.Fail(failure.Reason.Suffix(" (only if " + known.VPC + " is lost for good: " + request.Line() + ")"))
	}

	ref := findVPC(cluster)
	refused := map[topology.Ref]condition.Condition{}
	if loss.Deleted {
		refused[ref] = condition.Of(condition.VPCLost, "vpc", known.VPC, "confirm", request.Value)
	} else {
		refused[ref] = condition.Of(condition.VPCMismatch, "known", known.VPC, "observed", observed.VPC, "confirm", request.Value)
	}
	return lossOutcome{refused: refused}, nil
}

// findVPC returns the cluster's only VPC.
func findVPC(cluster desired.Cluster) (ref topology.Ref) {
	for _, vpc := range topology.Of[topology.VPC](cluster.Topology) {
		ref = vpc.Ref()
	}
	return ref
}

// checkVolumes refuses to recreate a lost etcd volume without a confirmation, because it may have had the only copy of the data.
func (k *Checker) checkVolumes(
	ctx context.Context, cluster desired.Cluster, state actual.State, known record, confirmLoss ConfirmLoss,
) (lossOutcome, error) {
	lostIDs := map[topology.Ref]string{}
	var volumes []topology.Volume
	loss := Loss{Deleted: true}
	for _, volume := range topology.EtcdVolumes(cluster.Topology) {
		id, err := k.findLostVolume(ctx, cluster, state, known, volume)
		if err != nil {
			return lossOutcome{}, err
		}
		if id != "" {
			lostIDs[volume.Ref()] = id
			volumes = append(volumes, volume)
			loss.IDs = append(loss.IDs, id)
		}
	}
	if len(volumes) == 0 {
		return lossOutcome{}, nil
	}

	loss.Effect = "create empty etcd volumes in place of " + strings.Join(loss.IDs, ", ")
	request := confirmLoss(loss)
	if request.Confirmed {
		return lossOutcome{givenUp: loss.IDs}, nil
	}

	refused := map[topology.Ref]condition.Condition{}
	for _, volume := range volumes {
		refused[volume.Ref()] = condition.Of(condition.EtcdVolumeLost,
			"volume", lostIDs[volume.Ref()],
			"restore", adviseRestore(volume, state),
			"confirm", request.Value,
		)
	}
	return lossOutcome{refused: refused}, nil
}

// findLostVolume returns the ID of a desired volume that existed and is gone, or its name if no ID was recorded. It returns "" if
// the volume is not lost.
func (k *Checker) findLostVolume(
	ctx context.Context, cluster desired.Cluster, state actual.State, known record, volume topology.Volume,
) (string, error) {
	_, listed := state.Topology.Get(volume.Ref())
	id, recorded := known.Volumes[volume.Name]
	switch {
	case listed, isRetired(id, state): // Quorate detached a retired volume, and its data still exists
		return "", nil
	case recorded:
		if err := k.proveGone(ctx, id); err != nil {
			return "", err
		}
		return id, nil
	case len(known.Volumes) > 0 || known.Recreated: // the record is complete, so the volume is new
		return "", nil
	}

	existed, err := k.wasMember(ctx, cluster, state, volume)
	if err != nil {
		return "", fmt.Errorf("find out whether volume %s has existed: %w", volume.Name, err)
	}
	if !existed {
		return "", nil
	}
	return volume.Name, nil
}

// wasMember reports whether a volume existed, for a cluster without a record. It did if the tags of the other volumes name its
// member, and etcd-manager has created the etcd cluster.
func (k *Checker) wasMember(ctx context.Context, cluster desired.Cluster, state actual.State, volume topology.Volume) (bool, error) {
	for _, other := range topology.Of[topology.Volume](state.Topology) {
		if other.EtcdCluster == volume.EtcdCluster && !slices.Contains(other.Members, volume.Member) {
			return false, nil
		}
	}
	return discovery.IsEtcdCreated(ctx, k.Stores, cluster.BackupStore(volume.EtcdCluster))
}

func isRetired(id string, state actual.State) bool {
	return slices.ContainsFunc(state.Facts.RetiredVolumes, func(v topology.RetiredVolume) bool { return v.ID == id })
}

func withoutRetired(ids []string, state actual.State) []string {
	return slices.DeleteFunc(ids, func(id string) bool { return isRetired(id, state) })
}

// adviseRestore returns the advice to restore etcd, as part of a message. It returns "" if a majority of the members still have
// their volumes, because they can replicate the data to an empty one.
func adviseRestore(lost topology.Volume, state actual.State) condition.Long {
	left := slices.DeleteFunc(topology.EtcdVolumes(state.Topology), func(volume topology.Volume) bool {
		return volume.EtcdCluster != lost.EtcdCluster
	})
	if 2*len(left) > len(lost.Members) {
		return condition.Long{}
	}
	return condition.Long{Whole: "run quorate backups and restore etcd, or ", Short: "restore etcd, or "}
}
