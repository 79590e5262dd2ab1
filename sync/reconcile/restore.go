package reconcile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// restoreDocument is the name of the restore log, the record of the cluster's etcd restores, in its folder of Quorate's state.
const restoreDocument = "restore.json"

// restoreState is what the planner has found out about requested, running and past restores of etcd from a backup.
type restoreState struct {
	// loaded is set if log was read.
	loaded bool
	log    restore.Log

	// requested is set if the manifests ask for a restore that has not started. main is the backup chosen for etcd main.
	requested bool
	main      restore.Backup
	// confirmation is the ID in quorate.dev/confirm with which a user has confirmed the request. If there is none, unconfirmed
	// explains how to confirm it, or refusal explains why it cannot run.
	confirmation         string
	unconfirmed, refusal condition.Condition
	// next is the requested restore, unless it is refused.
	next restore.Restore
	// alone is set if next may start although the rest of the plan waits for the rules.
	alone bool
	// newRefusals are the refusals that are not in the log yet, by confirmation ID.
	newRefusals map[string]condition.Condition

	// alert is zero unless etcd's data has changed unexpectedly. alertAccepted is set if a confirmation accepts that data.
	alert         condition.Condition
	alertAccepted bool
}

// isActive reports whether a restore is requested or in progress. Planning then does not use the Kubernetes API.
func (s restoreState) isActive() bool { return s.requested || s.log.Last().InProgress() }

// LastRestore returns the cluster's newest restore, or the zero value if it has had none.
func (p Planned) LastRestore() restore.Restore { return p.restore.log.Last() }

// WasRestored reports whether the restore that the manifests ask for has already been run.
func (p Planned) WasRestored() bool { return p.restore.log.Has(p.Cluster.Policy.Restore.Text) }

// Restoring returns a condition if a restore is in progress, and otherwise zero.
func (p Planned) Restoring() condition.Condition {
	if last := p.LastRestore(); last.InProgress() {
		return condition.Of(condition.RestoreInProgress, "backup", last.Backups[0].Name).WithSince(last.Started)
	}
	return condition.Condition{}
}

// WaitingRestore returns a condition if a restore is confirmed but has not started, and otherwise zero.
func (p Planned) WaitingRestore() condition.Condition {
	if !p.restore.requested || p.restore.confirmation == "" {
		return condition.Condition{}
	}
	return condition.Of(condition.RestoreWaits, "backup", p.restore.main.Name)
}

// reviewRestore determines whether the manifests ask for a restore, and whether it is confirmed. A request that has already been
// run counts only with a new confirmation.
func (p Planner) reviewRestore(
	ctx context.Context, c desired.Cluster, observed actual.State, log restore.Log, ledger *confirm.Ledger,
) (restoreState, error) {
	review := restoreState{loaded: true, log: log}
	request := c.Policy.Restore
	isNew := request.Text != "" && (request.Repeat || !log.Has(request.Text))
	if isNew || (request.Text != "" && log.MayRepeat(ledger.ConfirmationIDs, p.Now())) {
		verdict, err := p.reviewRequest(ctx, c, observed, &review)
		if err != nil {
			return review, err
		}

		review.confirmation = verdict.Confirmed()
		review.newRefusals = verdict.Refusals
		review.requested = isNew || review.confirmation != ""
		if review.requested && !review.refusal.IsSet() {
			review.unconfirmed = addRestoreRequests(verdict, ledger)
		}
	}

	if review.confirmation == "" && !log.Last().InProgress() {
		review.alert, review.alertAccepted = describeAlert(log.Etcd, ledger)
	}
	return review, nil
}

// restoreIDInterval is how often a waiting service prints a new confirmation ID. Otherwise its status would change with every
// reconcile.
const restoreIDInterval = 15 * time.Minute

// reviewRequest chooses the backup of etcd main, and checks the given confirmation IDs against etcd's current volumes and quorum.
// It sets review.main, and review.refusal if the restore cannot run.
func (p Planner) reviewRequest(
	ctx context.Context, c desired.Cluster, observed actual.State, review *restoreState,
) (verdict restore.Verdict, err error) {
	var newest time.Time
	review.main, newest, review.refusal, err = p.chooseBackup(ctx, c, "main")
	if err != nil || review.refusal.IsSet() {
		return verdict, err
	}

	situation := p.observeSituation(ctx, c, observed, review.log)
	situation.Backup = review.main.Name
	situation.LastBackup = newest
	printAt := situation.Now
	if p.drift != nil && p.drift.Role == drift.Service {
		printAt = printAt.Truncate(restoreIDInterval)
	}

	if verdict = situation.Review(printAt); verdict.Confirmed() == "" {
		for _, id := range c.Policy.Confirm {
			if why := review.log.Refusals[id]; why.IsSet() {
				review.refusal = why
			}
		}
	}
	return verdict, nil
}

// observeSituation collects the facts that a restore confirmation depends on: the etcd volumes and the state of quorum.
func (p Planner) observeSituation(ctx context.Context, c desired.Cluster, observed actual.State, log restore.Log) restore.ConfirmationState {
	situation := restore.ConfirmationState{Scope: c.Confirmations(), Log: log}
	situation.QuorumSeen = slices.MaxFunc([]time.Time{log.Etcd.QuorumSeen, p.quorumSeen}, time.Time.Compare)
	for _, v := range topology.EtcdVolumes(observed.Topology) {
		situation.Volumes = append(situation.Volumes, observed.Bindings[v.Ref()])
	}
	slices.Sort(situation.Volumes)
	situation.Quorum = p.observeQuorum(ctx, c, observed)
	situation.Now = p.Now()
	return situation
}

// observeQuorum returns the quorum state of etcd main. It reports a loss only with proof: no majority of the members has a volume
// and a running instance, or a member responds and has no leader.
func (p Planner) observeQuorum(ctx context.Context, c desired.Cluster, observed actual.State) restore.Quorum {
	members := 0
	running := 0
	for _, v := range topology.EtcdVolumes(observed.Topology) {
		if v.EtcdCluster != "main" {
			continue
		}
		members = len(v.Members)
		isRunningHolder := func(m topology.Instance) bool {
			return m.ID == observed.Facts.AttachedTo[v.Ref()] && m.State == "running"
		}
		if slices.ContainsFunc(observed.Instances, isRunningHolder) {
			running++
		}
	}

	var isLeaderless bool
	if p.ControlPlane != nil && running > 0 {
		c.Topology = observed.Topology
		status, err := p.ControlPlane(ctx, c, observed.Bindings)
		if err == nil && status.ClusterID("main") != "" {
			return restore.QuorumKept
		}
		isLeaderless = err == nil && status.EtcdReport("main").Leaderless
	}

	if isLeaderless || 2*running <= members {
		return restore.QuorumLost
	}
	return restore.QuorumUnknown
}

// addRestoreRequests adds the verdict's confirmation requests to ledger, the plan's list of actions that a user can confirm. It
// returns a condition that explains how to confirm the restore, or zero if the restore is confirmed.
func addRestoreRequests(verdict restore.Verdict, ledger *confirm.Ledger) condition.Condition {
	var first confirm.Request
	for i, request := range verdict.Requests {
		request = ledger.Add(request)
		if i == 0 {
			first = request
		}
	}
	if first.Confirmed {
		return condition.Condition{}
	}

	why := condition.Long{Short: "the restore is not confirmed"}
	otherwise := ""
	switch {
	case first.Action == confirm.Overwrite:
		why.Short = "etcd has quorum"
		why.Whole = "etcd has quorum, and the restore that would overwrite its data is not confirmed"
		otherwise = "remove quorate.dev/restore, or "
	case len(verdict.Requests) > 1:
		why.Whole = "the restore is not confirmed, and whether etcd has quorum is unknown"
		why.Short = "restore unconfirmed"
		otherwise = "if quorum is lost, "
	default:
		why.Whole = "etcd has lost quorum, and the restore is not confirmed"
	}
	if verdict.InvalidReason != "" {
		why.Whole += " (" + verdict.InvalidReason + ")"
	}
	return condition.Of(condition.RestoreUnconfirmed, "why", why, "otherwise", otherwise, "confirm", first.Value)
}

// RestoreRequests returns the confirmation requests for restoring the given backup of etcd main now. It needs neither kops nor
// valid manifests.
func (p Planner) RestoreRequests(ctx context.Context, c desired.Cluster, backup string) ([]confirm.Request, error) {
	observed, err := p.ObserveHealth(ctx, c)
	if err != nil {
		return nil, err
	}
	log, err := p.loadRestoreLog(ctx, c)
	if err != nil {
		return nil, err
	}

	c.Policy.Confirm = nil
	situation := p.observeSituation(ctx, c, observed.State, log)
	situation.Backup = backup
	return situation.Review(situation.Now).Requests, nil
}

// confirmLoss returns the function that decides whether a VPC or etcd volumes that AWS no longer lists may be recreated, which
// normally needs a user's confirmation. Deleted resources need no confirmation during a restore, nor do the volumes that the last
// restore replaced.
func (s restoreState) confirmLoss(ledger *confirm.Ledger) identity.ConfirmLoss {
	return func(loss identity.Loss) confirm.Request {
		ids := slices.DeleteFunc(slices.Clone(loss.IDs), func(id string) bool {
			return loss.Deleted && (s.isActive() || slices.Contains(s.log.Last().OldVolumes, id))
		})
		return ledger.RequestOnce(confirm.GiveUpLost, loss.Effect, ids...)
	}
}

// chooseBackup picks the backup of one etcd cluster for the requested restore, by name or by time. newest is the time of the
// store's newest backup. refusal is set if no backup matches, or if another etcd-manager command is queued.
func (p Planner) chooseBackup(
	ctx context.Context, c desired.Cluster, etcd string,
) (backup restore.Backup, newest time.Time, refusal condition.Condition, err error) {
	backup = restore.Backup{Etcd: etcd, Store: c.BackupStore(etcd)}
	store, err := p.OpenBackups(ctx, backup.Store)
	if err != nil {
		return backup, newest, refusal, err
	}
	all, listErr := store.List(ctx)
	commands, err := store.ListCommands(ctx)
	if err = errors.Join(listErr, err); err != nil {
		return backup, newest, refusal, err
	}

	if i := slices.IndexFunc(commands, func(path string) bool { return path != restore.CommandPath }); i >= 0 {
		return backup, newest, condition.Of(condition.RestoreCommandQueued, "url", backup.Store+"/"+commands[i]), nil
	}
	chosen, which := findBackup(all, c.Policy.Restore, etcd, p.Now())
	if chosen < 0 {
		return backup, newest, condition.Of(condition.RestoreNoBackup, "etcd", etcd, "which", which), nil
	}

	backup.Name = all[chosen].Name
	backup.Taken = all[chosen].Time
	backup.Size = all[chosen].Size
	return backup, all[len(all)-1].Time, refusal, nil
}

// findBackup returns the index of the named backup, or of the newest one that is not after the request's time, or -1. Etcd
// clusters other than main need not be consistent with main, so they fall back to their oldest backup. which describes the
// request for an error message.
func findBackup(all []etcdbackup.Backup, request desired.RestoreRequest, etcd string, now time.Time) (index int, which string) {
	if name := request.Backups[etcd]; name != "" {
		return slices.IndexFunc(all, func(b etcdbackup.Backup) bool { return b.Name == name }), name
	}
	if len(request.Backups) == 0 && request.Time.After(now) {
		return -1, "for " + formatTime(request.Time) + ", which is in the future"
	}

	index = sort.Search(len(all), func(i int) bool { return all[i].Time.After(request.Time) }) - 1
	if etcd != "main" && len(all) > 0 {
		index = max(index, 0)
	}
	return index, "from before " + formatTime(request.Time)
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// QueueRestore verifies the backups of the plan's confirmed restore, and adds the restore to the log. The process that holds the
// lock on the cluster then runs it. QueueRestore changes nothing else, so it needs no lock.
//
// If a backup is unusable, it refuses the plan and returns nil. confirmCommit is called last, and an error from it prevents the
// restore.
func (p Planner) QueueRestore(ctx context.Context, planned *Planned, confirmCommit func(context.Context) error) error {
	c := planned.Cluster
	next := planned.restore.next
	if next.Confirmation == "" {
		return errors.New("the plan has no confirmed restore")
	}

	refusal, err := p.verifyBackups(ctx, &next)
	if err != nil {
		return fmt.Errorf("nothing was changed: cannot verify the backups: %w", err)
	}
	if refusal.IsSet() {
		planned.Plan.Refuse(restore.Ref(c.Name), refusal)
		if refusal.Code == condition.RestoreBackupCorrupt {
			// Record the refusal, or every reconcile would download the backup again.
			planned.restore.newRefusals = map[string]condition.Condition{next.Confirmation: refusal}
		}
		planned.Steps = slices.DeleteFunc(planned.Steps, func(s order.Step) bool { return s.Change.RestoresEtcd() })
		return nil
	}

	current, err := p.loadStored(ctx, c) // reload, because the verification may have taken minutes
	switch why := current.pauseReason(c.Policy.Paused); {
	case err != nil:
		return err
	case why != "":
		return condition.Fail(condition.Of(condition.Paused, "why", why, "cluster", c.Name))
	case len(current.restores.Restores) != len(planned.restore.log.Restores):
		return errors.New("nothing was changed: another restore has just started")
	}
	if err := confirmCommit(ctx); err != nil {
		return err
	}

	next.Phase = restore.Queued
	next.Started = p.Now().Truncate(time.Second) // it is compared with launch times, which are in whole seconds
	if err := p.updateRestoreLog(ctx, c, func(log *restore.Log) error { log.Add(next); return nil }); err != nil {
		return err
	}
	planned.restore.log.Add(next)
	planned.restore.requested = false
	return nil
}

// verifyBackups verifies each backup of a restore, and stores its revision, key count and key sample in r. It returns a refusal
// if a backup is missing or corrupt, or if there is no access to etcd.
func (p Planner) verifyBackups(ctx context.Context, r *restore.Restore) (refusal condition.Condition, err error) {
	if !p.CanProbeEtcd {
		return condition.Of(condition.RestoreNeedsEtcd), nil
	}

	for i, backup := range r.Backups {
		store, err := p.OpenBackups(ctx, backup.Store)
		if err != nil {
			return refusal, err
		}
		result, sample, err := store.VerifyAndSample(ctx, backup.Name)
		switch corruption, corrupt := errors.AsType[*etcdbackup.CorruptError](err); {
		case corrupt:
			return condition.Of(condition.RestoreBackupCorrupt, "etcd", backup.Etcd, "why", corruption.Reason), nil
		case errors.Is(err, fs.ErrNotExist):
			return condition.Of(condition.RestoreNoBackup, "etcd", backup.Etcd, "which", backup.Name), nil
		case err != nil:
			return refusal, err
		case backup.Etcd == "main":
			r.Sample = sample
		}

		r.Backups[i].Revision = result.Revision
		r.Backups[i].Keys = result.Keys
	}
	return refusal, nil
}

func (p Planner) loadRestoreLog(ctx context.Context, c desired.Cluster) (log restore.Log, err error) {
	store, err := p.Store(ctx, c)
	if err == nil {
		log, _, err = state.Get[restore.Log](ctx, store, restoreDocument)
	}
	return log, err
}

func (p Planner) updateRestoreLog(ctx context.Context, c desired.Cluster, change func(*restore.Log) error) error {
	store, err := p.Store(ctx, c)
	if err == nil {
		err = state.Update(ctx, store, restoreDocument, change)
	}
	if err != nil {
		return fmt.Errorf("cannot update %s: %w", restoreDocument, err)
	}
	return nil
}

// restoreSaver returns the function that saves a restore's progress in the log, so that a later reconcile can continue it.
func (p Planner) restoreSaver(c desired.Cluster) func(context.Context, restore.Restore) error {
	return func(ctx context.Context, r restore.Restore) error {
		return p.updateRestoreLog(ctx, c, func(log *restore.Log) error { return log.Advance(r) })
	}
}

// CancelRestore cancels the restore with the given confirmation ID if it is still queued, or was never recorded. Otherwise the
// error wraps [restore.ErrAlreadyStarted].
func (p Planner) CancelRestore(ctx context.Context, c desired.Cluster, confirmation string) error {
	return p.restoreSaver(c)(ctx, restore.Restore{Confirmation: confirmation, Phase: restore.Canceled})
}

// decideRestore queues the requested restore if it may proceed, and records the confirmation IDs that were refused, with
// the reasons.
func (w reconcileRun) decideRestore(ctx context.Context, result *Result) error {
	planProceeds := !holdReason(*result).IsSet()
	if planProceeds {
		result.Planned.restore.next.Manifests = result.Planned.specDigest
	}

	mayStart := planProceeds || result.Planned.restore.alone
	if result.Planned.restore.requested && mayStart && !result.Planned.Plan.IsTeardown() {
		if err := w.planner.QueueRestore(ctx, &result.Planned, func(ctx context.Context) error {
			return w.Source.ConfirmCommit(ctx, w.Commit)
		}); err != nil {
			return err
		}
	}

	if len(result.Planned.restore.newRefusals) == 0 {
		return nil
	}
	return w.planner.updateRestoreLog(ctx, w.Cluster, func(log *restore.Log) error {
		if log.Refusals == nil {
			log.Refusals = map[string]condition.Condition{}
		}
		maps.Copy(log.Refusals, result.Planned.restore.newRefusals)
		return nil
	})
}

// LoadLastRestore reads the cluster's newest restore from the state store. It returns the zero value if there has been none.
func (p Planner) LoadLastRestore(ctx context.Context, c desired.Cluster) (restore.Restore, error) {
	log, err := p.loadRestoreLog(ctx, c)
	return log.Last(), err
}
