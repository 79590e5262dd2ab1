package identity

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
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

	known *record // nil if nothing was checked
}

// DeletionBegan reports that an earlier reconcile was allowed to delete the cluster.
func (r Result) DeletionBegan() bool { return r.known != nil && r.known.Deleting }

// Check compares what AWS lists with the record. After an error nothing may be changed: the cluster is in another account
// or region, AWS has a resource that it did not list, or a request failed.
func (k *Checker) Check(ctx context.Context, c desired.Cluster, state actual.State) (Result, error) {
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
	if slices.Contains(c.Policy.Lost, known.VPC) && known.VPC != observed.VPC {
		if observed.VPC == "" && samePlace(c.Name, known.Identity, observed) == nil {
			if err := k.proveGone(ctx, known.VPC); err != nil {
				return Result{}, err
			}
		}
		known.Identity = Identity{Recreated: true} // the author has given up the VPC, and all that was in it
	}
	if err := samePlace(c.Name, known.Identity, observed); err != nil {
		return Result{}, err
	}
	r := Result{Identity: known.merge(observed), Refused: map[topology.Ref]condition.Condition{}, known: &known}
	switch {
	case c.Policy.Deletion && remains(state):
		r.Identity.Deleting = true
	case c.Policy.Deletion:
		r.Identity, err = Identity{}, k.proveGone(ctx, withoutRetired(known.unlisted(observed), state)...)
	case known.Deleting: // and the author took that back
		r.Identity, err = Identity{Recreated: true}.merge(observed), k.proveGone(ctx, withoutRetired(known.unlisted(observed), state)...)
	default:
		if err = k.checkVPC(ctx, c, known.VPC, observed.VPC, r.Refused); err == nil {
			err = k.checkVolumes(ctx, c, state, known, r.Refused)
		}
		if err == nil && len(r.Refused) == 0 {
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

// checkVPC refuses every VPC but the known one.
func (k *Checker) checkVPC(ctx context.Context, c desired.Cluster, known, observed string, refused map[topology.Ref]condition.Condition) error {
	var ref topology.Ref
	for _, v := range topology.Of[topology.VPC](c.Topology) {
		ref = v.Ref()
	}
	switch {
	case known == observed && slices.Contains(c.Policy.Lost, known):
		refused[ref] = condition.Of(condition.VPCNotLost, "vpc", known)
		return nil
	case known == "" || known == observed:
		return nil
	case observed != "":
		refused[ref] = condition.Of(condition.VPCExchanged, "known", known, "observed", observed)
		return nil
	}
	refused[ref] = condition.Of(condition.VPCLost, "vpc", known)
	return k.proveGone(ctx, known)
}

// checkVolumes refuses to create an etcd volume that existed before: it may have had the only copy of the data.
func (k *Checker) checkVolumes(ctx context.Context, c desired.Cluster, state actual.State, known record, refused map[topology.Ref]condition.Condition) error {
	for _, v := range topology.EtcdVolumes(c.Topology) {
		if _, listed := state.Topology.Get(v.Ref()); listed {
			continue
		}
		var err error
		id, existed := known.Volumes[v.Name]
		if isRetired(id, state) {
			continue // Quorate took it out of use, and its data is still there
		}
		if existed {
			err = k.proveGone(ctx, id)
		} else if len(known.Volumes) == 0 && !known.Recreated {
			id = v.Name // its id was never recorded
			existed, err = k.wasMember(ctx, c, state, v)
		}
		if err != nil {
			return err
		}
		if existed && !slices.Contains(c.Policy.Lost, id) {
			refused[v.Ref()] = condition.Of(condition.EtcdVolumeLost, "volume", id, "restore", adviseRestore(v, state))
		}
	}
	return nil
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
	return "set quorate.dev/restore, or "
}
