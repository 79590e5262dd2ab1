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

// restoreDocument is the cluster's [restore.Log], in its folder of Quorate's state.
const restoreDocument = "restore.json"

// restoreState is what a plan knows about restores.
type restoreState struct {
	// loaded is set if log was read.
	loaded bool
	log    restore.Log
	// requested is set if the manifests ask for a restore that has not started. main is its backup of etcd main.
	requested bool
	main      restore.Backup
	// confirmation is the ID that confirms it. Otherwise unconfirmed says how to, or refusal why that would not help.
	confirmation         string
	unconfirmed, refusal condition.Condition
	// next is the requested restore, unless it is refused.
	next restore.Restore
	// newRefusals are by ID, and not on record yet.
	newRefusals map[string]condition.Condition
	// alert is zero unless etcd's data has changed unexpectedly. alertAccepted is set if this plan ends that.
	alert         condition.Condition
	alertAccepted bool
}

// active reports that a restore is requested or in progress. The cluster's API is then of no use to the plan.
func (s restoreState) active() bool { return s.requested || s.log.Last().InProgress() }

// LastRestore is the cluster's newest restore; zero if it has had none.
func (p Planned) LastRestore() restore.Restore { return p.restore.log.Last() }

// WasRestored reports whether the manifests ask for a restore that has been made before.
func (p Planned) WasRestored() bool { return p.restore.log.Has(p.Cluster.Policy.Restore.Text) }

// Restoring is zero unless a restore is in progress.
func (p Planned) Restoring() condition.Condition {
	if last := p.LastRestore(); last.InProgress() {
		return condition.Of(condition.RestoreInProgress, "backup", last.Backups[0].Name).Begun(last.Started)
	}
	return condition.Condition{}
}

// WaitingRestore is zero unless a restore is confirmed, and has not begun.
func (p Planned) WaitingRestore() condition.Condition {
	if !p.restore.requested || p.restore.confirmation == "" {
		return condition.Condition{}
	}
	return condition.Of(condition.RestoreWaits, "backup", p.restore.main.Name)
}

// reviewRestore finds out whether the manifests ask for a restore, and whether that is confirmed. A request that was restored before
// counts only with a new confirmation.
func (p Planner) reviewRestore(ctx context.Context, c desired.Cluster, observed actual.State, log restore.Log, ledger *confirm.Ledger) (restoreState, error) {
	s := restoreState{loaded: true, log: log}
	request := c.Policy.Restore
	isNew := request.Text != "" && (request.Again || !log.Has(request.Text))
	if isNew || request.Text != "" && log.MayRepeat(ledger.Given, p.Now()) {
		verdict, err := p.reviewRequest(ctx, c, observed, &s)
		if err != nil {
			return s, err
		}
		s.confirmation = verdict.Confirmed()
		s.newRefusals = verdict.Refusals
		if s.requested = isNew || s.confirmation != ""; s.requested && s.refusal.Code == "" {
			s.unconfirmed = requestRestore(verdict, ledger)
		}
	}
	if s.confirmation == "" && !log.Last().InProgress() {
		s.alert, s.alertAccepted = describeAlert(log.Etcd, ledger)
	}
	return s, nil
}

// idInterval is how often a service that waits prints a new ID, so that its status does not change with every reconcile.
const idInterval = 15 * time.Minute

// reviewRequest sets s.main, or s.refusal.
func (p Planner) reviewRequest(ctx context.Context, c desired.Cluster, observed actual.State, s *restoreState) (verdict restore.Verdict, err error) {
	var newest time.Time
	if s.main, newest, s.refusal, err = p.chooseBackup(ctx, c, "main"); err != nil || s.refusal.Code != "" {
		return verdict, err
	}
	situation := p.observeSituation(ctx, c, observed, s.log)
	situation.Backup = s.main.Name
	situation.LastBackup = newest
	printAt := situation.Now
	if p.drift != nil && p.drift.Role == drift.Service {
		printAt = printAt.Truncate(idInterval)
	}
	if verdict = situation.Review(printAt); verdict.Confirmed() == "" {
		for _, id := range c.Policy.Confirm {
			if why := s.log.Refusals[id]; why.Code != "" {
				s.refusal = why
			}
		}
	}
	return verdict, nil
}

func (p Planner) observeSituation(ctx context.Context, c desired.Cluster, observed actual.State, log restore.Log) restore.Situation {
	s := restore.Situation{Scope: c.Confirmations(), Log: log}
	s.QuorumSeen = slices.MaxFunc([]time.Time{log.Etcd.QuorumSeen, p.quorumSeen}, time.Time.Compare)
	for _, v := range topology.EtcdVolumes(observed.Topology) {
		s.Volumes = append(s.Volumes, observed.Bindings[v.Ref()])
	}
	slices.Sort(s.Volumes)
	s.Quorum = p.observeQuorum(ctx, c, observed)
	s.Now = p.Now()
	return s
}

// observeQuorum calls quorum lost only on proof: most members have no volume or no instance, or one answers and has no leader.
func (p Planner) observeQuorum(ctx context.Context, c desired.Cluster, observed actual.State) restore.Quorum {
	members := 0
	running := 0
	for _, v := range topology.EtcdVolumes(observed.Topology) {
		runs := func(m topology.Instance) bool { return m.ID == observed.Facts.Holders[v.Ref()] && m.State == "running" }
		if v.EtcdCluster != "main" {
			continue
		}
		if members = len(v.Members); slices.ContainsFunc(observed.Instances, runs) {
			running++
		}
	}
	var isLeaderless bool
	if p.Status != nil && running > 0 {
		c.Topology = observed.Topology
		status, err := p.Status(ctx, c, observed.Bindings)
		if err == nil && status.ClusterID("main") != "" {
			return restore.QuorumKept
		}
		isLeaderless = err == nil && status.IsLeaderless("main")
	}
	if isLeaderless || 2*running <= members {
		return restore.QuorumLost
	}
	return restore.QuorumUnknown
}

// requestRestore lists the requests of the verdict, and returns the zero condition if one is confirmed.
func requestRestore(verdict restore.Verdict, ledger *confirm.Ledger) condition.Condition {
	var first confirm.Request
	for i, request := range verdict.Requests {
		if request = ledger.Add(request); i == 0 {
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
	if verdict.Void != "" {
		why.Whole += " (" + verdict.Void + ")"
	}
	return condition.Of(condition.RestoreUnconfirmed, "why", why, "otherwise", otherwise, "confirm", first.Value)
}

// RestoreRequests are the IDs that would confirm a restore of a backup of etcd main now. It needs neither kops nor valid manifests.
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

// confirmLoss gives up what a restore replaces anyway, and asks for a confirmation of the rest.
func (s restoreState) confirmLoss(ledger *confirm.Ledger) identity.ConfirmLoss {
	return func(loss identity.Loss) confirm.Request {
		ids := slices.DeleteFunc(slices.Clone(loss.IDs), func(id string) bool {
			return loss.Deleted && (s.active() || slices.Contains(s.log.Last().OldVolumes, id))
		})
		return ledger.RequestOnce(confirm.GiveUpLost, loss.Effect, ids...)
	}
}

// chooseBackup takes the named backup, or the newest one that is not after the request's time. Other etcd clusters than main
// hold nothing that must match it, so they take their oldest backup if all are newer. newest is the time of the store's newest backup.
func (p Planner) chooseBackup(ctx context.Context, c desired.Cluster, etcd string) (b restore.Backup, newest time.Time, refusal condition.Condition, err error) {
	b = restore.Backup{Etcd: etcd, Store: c.BackupStore(etcd)}
	store, err := p.OpenBackups(ctx, b.Store)
	if err != nil {
		return b, newest, refusal, err
	}
	all, listErr := store.List(ctx)
	commands, err := store.ListCommands(ctx)
	if err = errors.Join(listErr, err); err != nil {
		return b, newest, refusal, err
	}
	if i := slices.IndexFunc(commands, func(path string) bool { return path != restore.CommandPath }); i >= 0 {
		return b, newest, condition.Of(condition.RestoreCommandQueued, "url", b.Store+"/"+commands[i]), nil
	}
	chosen, which := findBackup(all, c.Policy.Restore, etcd, p.Now())
	if chosen < 0 {
		return b, newest, condition.Of(condition.RestoreNoBackup, "etcd", etcd, "which", which), nil
	}
	b.Name = all[chosen].Name
	b.Taken = all[chosen].Time
	b.Size = all[chosen].Size
	return b, all[len(all)-1].Time, refusal, nil
}

// findBackup returns -1 if there is none. which describes the one that was asked for.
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

// QueueRestore verifies the backups of the confirmed restore that a plan has, and records it. From then on, the process with the
// cluster's lease carries it out. It changes nothing else, so it needs no lease. If a backup is not usable, it refuses the plan and
// returns nil. confirmCommit is called last, and can prevent the restore by an error.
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
	if refusal.Code != "" {
		if planned.Plan.Refuse(restore.Ref(c.Name), refusal); refusal.Code == condition.RestoreBackupCorrupt {
			planned.restore.newRefusals = map[string]condition.Condition{next.Confirmation: refusal} // or each reconcile would download it again
		}
		planned.Steps = slices.DeleteFunc(planned.Steps, func(s order.Step) bool { return s.Change.Restores() })
		return nil
	}
	now, err := p.loadStored(ctx, c) // the verification may have taken minutes
	switch why := now.paused(c.Policy.Paused); {
	case err != nil:
		return err
	case why != "":
		return condition.Fail(condition.Of(condition.Paused, "why", why, "cluster", c.Name))
	case len(now.restores.Restores) != len(planned.restore.log.Restores):
		return errors.New("nothing was changed: another restore has just started")
	}
	if err := confirmCommit(ctx); err != nil {
		return err
	}
	next.Phase = restore.Queued
	next.Started = p.Now().Truncate(time.Second) // as launch times are
	if err := p.updateRestoreLog(ctx, c, func(log *restore.Log) error { log.Add(next); return nil }); err != nil {
		return err
	}
	planned.restore.log.Add(next)
	planned.restore.requested = false
	return nil
}

func (p Planner) verifyBackups(ctx context.Context, r *restore.Restore) (refusal condition.Condition, err error) {
	if !p.CanProbeEtcd {
		return condition.Of(condition.RestoreNeedsEtcd), nil
	}
	for i, b := range r.Backups {
		store, err := p.OpenBackups(ctx, b.Store)
		if err != nil {
			return refusal, err
		}
		result, sample, err := store.VerifyAndSample(ctx, b.Name)
		switch corruption, corrupt := errors.AsType[*etcdbackup.CorruptError](err); {
		case corrupt:
			return condition.Of(condition.RestoreBackupCorrupt, "etcd", b.Etcd, "why", corruption.Reason), nil
		case errors.Is(err, fs.ErrNotExist):
			return condition.Of(condition.RestoreNoBackup, "etcd", b.Etcd, "which", b.Name), nil
		case err != nil:
			return refusal, err
		case b.Etcd == "main":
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

// restoreSaver is [apply.Input.SaveRestore].
func (p Planner) restoreSaver(c desired.Cluster) func(context.Context, restore.Restore) error {
	return func(ctx context.Context, r restore.Restore) error {
		return p.updateRestoreLog(ctx, c, func(log *restore.Log) error { return log.Advance(r) })
	}
}

// CancelRestore withdraws the restore of a confirmation if it is queued, or was never recorded. Otherwise the error wraps [restore.ErrBegun].
func (p Planner) CancelRestore(ctx context.Context, c desired.Cluster, confirmation string) error {
	return p.restoreSaver(c)(ctx, restore.Restore{Confirmation: confirmation, Phase: restore.Canceled})
}

// decideRestore queues the requested restore if the plan may proceed, and records the IDs that are refused.
func (w work) decideRestore(ctx context.Context, r *Result) error {
	if r.Planned.restore.requested && holdReason(*r).Code == "" && !r.Planned.Plan.EndsCluster() {
		if err := w.planner.QueueRestore(ctx, &r.Planned, func(ctx context.Context) error { return w.Source.ConfirmCommit(ctx, w.Commit) }); err != nil {
			return err
		}
	}
	if len(r.Planned.restore.newRefusals) == 0 {
		return nil
	}
	return w.planner.updateRestoreLog(ctx, w.Cluster, func(log *restore.Log) error {
		if log.Refusals == nil {
			log.Refusals = map[string]condition.Condition{}
		}
		maps.Copy(log.Refusals, r.Planned.restore.newRefusals)
		return nil
	})
}

// LoadLastRestore reads the cluster's newest restore from the state store; zero if it has had none.
func (p Planner) LoadLastRestore(ctx context.Context, c desired.Cluster) (restore.Restore, error) {
	log, err := p.loadRestoreLog(ctx, c)
	return log.Last(), err
}
