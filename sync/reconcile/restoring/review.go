package restoring

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// idInterval is how often a waiting service prints a new confirmation ID. Otherwise its status would change with every reconcile.
const idInterval = 15 * time.Minute

// ReviewInput is what a request for a restore is reviewed against.
type ReviewInput struct {
	Cluster  desired.Cluster
	Observed actual.State
	// Confirmations gets the requests that a user has to confirm.
	Confirmations *confirm.Ledger
	// QuorumSeen is when this process last saw etcd with quorum.
	QuorumSeen time.Time
	// ByService is set for a service, which reviews the same request in every reconcile.
	ByService bool
}

// Review finds out whether the manifests ask for a restore, and whether it is confirmed. It adds that to state, which must have the
// log. A request that has already been run counts only with a new confirmation.
func (r Restorer) Review(ctx context.Context, in ReviewInput, state *restore.State) error {
	request := in.Cluster.Policy.Restore
	isNew := request.Repeat || !state.Log.Has(request.Text)

	if request.Text != "" && (isNew || state.Log.MayRepeat(in.Confirmations.ConfirmationIDs, r.Now())) {
		result, err := r.checkRequest(ctx, in, state)
		if err != nil {
			return err
		}

		state.Confirmation = result.Confirmed()
		state.NewRefusals = result.Refusals
		state.Requested = isNew || state.Confirmation != ""
		if state.Requested && !state.Refusal.IsSet() {
			state.Unconfirmed = result.AddTo(in.Confirmations)
		}
	}

	// An alert about etcd's data must not block the restore that replaces the data.
	if state.Confirmation == "" && !state.Log.Last().InProgress() {
		state.Alert, state.AlertAccepted = state.Log.Etcd.ReviewAlert(in.Confirmations)
	}
	return nil
}

// checkRequest chooses the backup of etcd main, and checks the given confirmation IDs against etcd's current volumes and quorum.
// It sets state.Main, and state.Refusal if the restore cannot run.
func (r Restorer) checkRequest(ctx context.Context, in ReviewInput, state *restore.State) (restore.ConfirmationResult, error) {
	choice, err := r.chooseBackup(ctx, in.Cluster, "main")
	if err != nil {
		return restore.ConfirmationResult{}, err
	}
	if choice.refusal.IsSet() {
		state.Refusal = choice.refusal
		return restore.ConfirmationResult{}, nil
	}
	state.Main = choice.backup

	situation := r.observeSituation(ctx, in.Cluster, in.Observed, state.Log)
	situation.Backup = choice.backup.Name
	situation.LastBackup = choice.newest
	if in.QuorumSeen.After(situation.QuorumSeen) {
		situation.QuorumSeen = in.QuorumSeen
	}

	printAt := situation.Now
	if in.ByService {
		printAt = printAt.Truncate(idInterval)
	}
	result := situation.Review(printAt)
	if result.Confirmed() != "" {
		return result, nil
	}

	// An ID may have been refused for a reason that a new ID would not remove.
	for _, id := range in.Cluster.Policy.Confirm {
		if why := state.Log.Refusals[id]; why.IsSet() {
			state.Refusal = why
		}
	}
	return result, nil
}

// ListRequests returns the confirmation requests for restoring the given backup of etcd main now. It needs neither kops nor valid
// manifests.
func (r Restorer) ListRequests(ctx context.Context, cluster desired.Cluster, backup string) ([]confirm.Request, error) {
	observed, err := r.Observe(ctx, cluster)
	if err != nil {
		return nil, err
	}
	log, err := r.Store.LoadRestores(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("read the restore log: %w", err)
	}

	cluster.Policy.Confirm = nil // the caller wants new IDs
	situation := r.observeSituation(ctx, cluster, observed, log)
	situation.Backup = backup
	return situation.Review(situation.Now).Requests, nil
}

// observeSituation collects the facts that a restore confirmation depends on: the etcd volumes and the state of quorum.
func (r Restorer) observeSituation(
	ctx context.Context, cluster desired.Cluster, observed actual.State, log restore.Log,
) restore.ConfirmationState {
	var volumes []string
	for _, volume := range topology.EtcdVolumes(observed.Topology) {
		volumes = append(volumes, observed.Bindings[volume.Ref()])
	}
	slices.Sort(volumes)

	quorum := r.observeQuorum(ctx, cluster, observed)
	return restore.ConfirmationState{
		Scope:      cluster.Confirmations(),
		Log:        log,
		Volumes:    volumes,
		Quorum:     quorum,
		QuorumSeen: log.Etcd.QuorumSeen,
		Now:        r.Now(),
	}
}

// observeQuorum returns the quorum state of etcd main. It reports a loss only with proof: no majority of the members has a volume
// and a running instance, or so many have no leader that the others are no majority.
func (r Restorer) observeQuorum(ctx context.Context, cluster desired.Cluster, observed actual.State) restore.Quorum {
	running, members := restore.CountRunningMembers(observed)

	if r.ControlPlane != nil && running > 0 {
		cluster.Topology = observed.Topology

		// A failed observation proves nothing, so the running instances decide. An unknown quorum is not taken for a lost one.
		if seen, err := r.ControlPlane(ctx, cluster, observed.Bindings, actual.Nodes{}); err == nil {
			if seen.ClusterID("main") != "" {
				return restore.QuorumKept
			}
			if outage := seen.FindOutage(); outage.Etcd == "main" && outage.Proven {
				return restore.QuorumLost
			}
		}
	}

	if 2*running <= members {
		return restore.QuorumLost
	}
	return restore.QuorumUnknown
}
