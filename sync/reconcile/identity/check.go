package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// A Checker records and checks the identities of clusters.
type Checker struct {
	// Account asks AWS whose credentials these are.
	Account func(ctx context.Context) (string, error)
	// Gone asks AWS for a resource by its id; [actual.Gone] does.
	Gone func(ctx context.Context, id string) (bool, error)
	// Stores opens kops's files, and Store the cluster's folder of Quorate's state.
	Stores kopsstore.Opener
	Store  func(context.Context, desired.Cluster) (*state.Store, error)
	// ManagedClaims are those of the other clusters of a service; nil for a command.
	ManagedClaims func() []desired.Claims
	// Audited is the identity in the audit log; nil for a command that has no repository.
	Audited func(ctx context.Context, cluster string) (Identity, error)

	prefetched func() (stored Identity, found bool, err error)
}

// A Result is what one check found.
type Result struct {
	// Identity is what is known now.
	Identity Identity
	// Refused are the resources that the plan must not create, each with its reason.
	Refused map[topology.Ref]condition.Condition
	// GivenUp are the IDs of the lost resources that the plan may create anew.
	GivenUp []string

	known *record // nil if nothing was checked
}

// A Loss is a VPC, or some etcd volumes, that the cluster had and AWS no longer shows.
type Loss struct {
	// IDs has the name of a volume whose ID was never recorded.
	IDs []string
	// Deleted is set if AWS has confirmed that they are gone. Otherwise the cluster is only asked to be elsewhere.
	Deleted bool
	// Effect is that of giving them up; see [confirm.Request.Effect].
	Effect string
}

// ConfirmLoss says whether a loss is accepted, and otherwise how to confirm it.
type ConfirmLoss func(Loss) confirm.Request

// DeletionBegan reports that an earlier reconcile was allowed to delete the cluster.
func (r Result) DeletionBegan() bool { return r.known != nil && r.known.Deleting }

// Check compares what AWS lists with the record. After an error nothing may be changed: the cluster is in another account
// or region, AWS has a resource that it did not list, or a request failed.
func (k *Checker) Check(ctx context.Context, c desired.Cluster, state actual.State, confirmLoss ConfirmLoss) (Result, error) {
	if c.ConfigBase == "" { // the planner reports a missing state store
		return Result{}, nil
	}
	account, err := k.Account(ctx)
	if err != nil {
		return Result{}, err
	}
	observed := observe(account, c, state)
	known, err := k.load(ctx, c, observed)
	if err != nil {
		return Result{}, fmt.Errorf("find out where %s lives: %w", c.Name, err)
	}
	r := Result{Refused: map[topology.Ref]condition.Condition{}, known: &known}
	if err := k.checkPlace(ctx, c, observed, confirmLoss, &r); err != nil {
		return Result{}, err
	}
	r.Identity = known.merge(observed)
	switch {
	case c.Policy.Deletion && remains(state):
		r.Identity.Deleting = true
	case c.Policy.Deletion:
		r.Identity, err = Identity{}, k.proveGone(ctx, withoutRetired(known.unlisted(observed), state)...)
	case known.Deleting: // and the author took that back
		r.Identity, err = Identity{Recreated: true}.merge(observed), k.proveGone(ctx, withoutRetired(known.unlisted(observed), state)...)
	case len(r.Refused) == 0:
		if err = k.checkVolumes(ctx, c, state, confirmLoss, &r); err == nil && len(r.Refused) == 0 {
			err = k.proveGone(ctx, known.missing(c.Topology, state.Bindings)...)
		}
	}
	return r, err
}

// Verify is [Checker.Check] for a cluster that was observed without its manifests. whole reports that it has every etcd
// volume on record, and that its deletion has not started, so that it may be repaired.
func (k *Checker) Verify(ctx context.Context, c desired.Cluster, state actual.State) (whole bool, err error) {
	account, err := k.Account(ctx)
	if err != nil {
		return false, err
	}
	observed := observe(account, c, state)
	known, err := k.load(ctx, c, observed)
	if err != nil {
		return false, err
	}
	if err := samePlace(c.Name, known.Identity, observed); err != nil {
		return false, err
	}
	known.VPC = "" // it is not observed; the volumes stand for it
	return !known.Deleting && len(observed.Volumes) > 0 && len(known.unlisted(observed)) == 0, nil
}

// samePlace is an error if the account or the region is not the known one.
func samePlace(cluster string, known, observed Identity) error {
	switch {
	case known.Account != "" && known.Account != observed.Account:
		return condition.Fail(condition.Of(condition.AnotherAccount, "cluster", cluster, "known", known.Account, "observed", observed.Account))
	case known.Region != "" && known.Region != observed.Region:
		return condition.Fail(condition.Of(condition.AnotherRegion, "cluster", cluster, "known", known.Region, "observed", observed.Region))
	}
	return nil
}

// remains reports that AWS still lists a volume of the cluster, or a VPC that it owns.
func remains(state actual.State) bool {
	return len(topology.Of[topology.Volume](state.Topology)) > 0 ||
		slices.ContainsFunc(topology.Of[topology.VPC](state.Topology), func(v topology.VPC) bool { return v.Ownership == topology.Owned })
}

// checkPlace refuses every account, region and VPC but the known ones, unless the VPC is given up. The record then starts over.
func (k *Checker) checkPlace(ctx context.Context, c desired.Cluster, observed Identity, confirmLoss ConfirmLoss, r *Result) error {
	known := r.known
	elsewhere := samePlace(c.Name, known.Identity, observed)
	isDeleted := elsewhere == nil && (c.Policy.Deletion || known.Deleting)
	if known.VPC == "" || known.VPC == observed.VPC || isDeleted {
		return elsewhere
	}
	loss := Loss{IDs: []string{known.VPC}, Deleted: elsewhere == nil && observed.VPC == "", Effect: "give up " + known.VPC + ", and create the cluster again without its data"}
	if loss.Deleted {
		if err := k.proveGone(ctx, known.VPC); err != nil {
			return err
		}
	}
	var ref topology.Ref
	for _, v := range topology.Of[topology.VPC](c.Topology) {
		ref = v.Ref()
	}
	failure, isElsewhere := errors.AsType[*condition.FailureError](elsewhere)
	switch request := confirmLoss(loss); {
	case request.Confirmed:
		r.GivenUp = loss.IDs
		known.Identity = Identity{Recreated: true}
	case isElsewhere:
		return condition.Fail(failure.Reason.Suffix(" (only if " + known.VPC + " is lost for good: " + request.Line() + ")"))
	case loss.Deleted:
		r.Refused[ref] = condition.Of(condition.VPCLost, "vpc", known.VPC, "confirm", request.Value)
	default:
		r.Refused[ref] = condition.Of(condition.VPCExchanged, "known", known.VPC, "observed", observed.VPC, "confirm", request.Value)
	}
	return nil
}

// checkVolumes refuses to create an etcd volume that existed before: it may have had the only copy of the data.
func (k *Checker) checkVolumes(ctx context.Context, c desired.Cluster, state actual.State, confirmLoss ConfirmLoss, r *Result) error {
	var volumes []topology.Volume
	loss := Loss{Deleted: true}
	for _, v := range topology.EtcdVolumes(c.Topology) {
		id, err := k.findLostVolume(ctx, c, state, *r.known, v)
		if err != nil {
			return err
		}
		if id != "" {
			volumes = append(volumes, v)
			loss.IDs = append(loss.IDs, id)
		}
	}
	if len(volumes) == 0 {
		return nil
	}
	loss.Effect = "create empty etcd volumes in place of " + strings.Join(loss.IDs, ", ")
	request := confirmLoss(loss)
	if request.Confirmed {
		r.GivenUp = append(r.GivenUp, loss.IDs...)
		return nil
	}
	for i, v := range volumes {
		r.Refused[v.Ref()] = condition.Of(condition.EtcdVolumeLost, "volume", loss.IDs[i], "restore", adviseRestore(v, state), "confirm", request.Value)
	}
	return nil
}

// findLostVolume returns the ID of a wanted volume that existed and is gone; empty for any other.
func (k *Checker) findLostVolume(ctx context.Context, c desired.Cluster, state actual.State, known record, v topology.Volume) (string, error) {
	_, listed := state.Topology.Get(v.Ref())
	id, recorded := known.Volumes[v.Name]
	switch {
	case listed, isRetired(id, state): // Quorate took it out of use, and its data is still there
		return "", nil
	case recorded:
		return id, k.proveGone(ctx, id)
	case len(known.Volumes) > 0 || known.Recreated:
		return "", nil
	}
	if existed, err := k.wasMember(ctx, c, state, v); err != nil || !existed {
		return "", err
	}
	return v.Name, nil
}

// proveGone asks for each resource by its id. It is an error if AWS has one: its list was wrong, or the tags were removed.
func (k *Checker) proveGone(ctx context.Context, ids ...string) error {
	for _, id := range ids {
		gone, err := k.Gone(ctx, id)
		if err != nil {
			return err
		}
		if !gone {
			return condition.Fail(condition.Of(condition.ResourceUnlisted, "id", id))
		}
	}
	return nil
}

// wasMember tells without a record whether a volume existed: the tags of the other volumes name its member, and
// etcd-manager has created the etcd cluster.
func (k *Checker) wasMember(ctx context.Context, c desired.Cluster, state actual.State, v topology.Volume) (bool, error) {
	for _, other := range topology.Of[topology.Volume](state.Topology) {
		if other.EtcdCluster == v.EtcdCluster && !slices.Contains(other.Members, v.Member) {
			return false, nil
		}
	}
	return actual.EtcdCreated(ctx, k.Stores, c.BackupStore(v.EtcdCluster))
}

func isRetired(id string, state actual.State) bool {
	return slices.ContainsFunc(state.Facts.RetiredVolumes, func(v topology.RetiredVolume) bool { return v.ID == id })
}

func withoutRetired(ids []string, state actual.State) []string {
	return slices.DeleteFunc(ids, func(id string) bool { return isRetired(id, state) })
}

// adviseRestore is empty if most members of the volume's etcd cluster still have theirs, and can fill an empty one.
func adviseRestore(lost topology.Volume, state actual.State) string {
	left := slices.DeleteFunc(topology.EtcdVolumes(state.Topology), func(v topology.Volume) bool { return v.EtcdCluster != lost.EtcdCluster })
	if 2*len(left) > len(lost.Members) {
		return ""
	}
	return "restore etcd, or "
}
