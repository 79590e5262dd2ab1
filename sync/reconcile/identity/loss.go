package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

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

	var ref topology.Ref // of the only VPC
	for _, vpc := range topology.Of[topology.VPC](cluster.Topology) {
		ref = vpc.Ref()
	}

	request := confirmLoss(loss)
	if request.Confirmed {
		return lossOutcome{givenUp: loss.IDs}, nil
	}
	if failure, isElsewhere := errors.AsType[*condition.FailureError](locationErr); isElsewhere {
		return lossOutcome{}, condition.Fail(failure.Reason.Suffix(" (only if " + known.VPC + " is lost for good: " + request.Line() + ")"))
	}

	refused := map[topology.Ref]condition.Condition{}
	if loss.Deleted {
		refused[ref] = condition.Of(condition.VPCLost, "vpc", known.VPC, "confirm", request.Value)
	} else {
		refused[ref] = condition.Of(condition.VPCMismatch, "known", known.VPC, "observed", observed.VPC, "confirm", request.Value)
	}
	return lossOutcome{refused: refused}, nil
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
