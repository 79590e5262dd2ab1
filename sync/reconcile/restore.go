package reconcile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strings"
	"time"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// restoreDocument is the cluster's [restore.Log], in its folder of Quorate's state.
const restoreDocument = "restore.json"

// restoreState is what a plan knows about restores.
type restoreState struct {
	log restore.Log
	// requested is set if the manifests ask for a restore that has not started. next is that restore, unless it is refused.
	requested bool
	next      restore.Restore
	// refusal is set if the request is refused because of its backups, and that is not on record yet.
	refusal condition.Condition
	// lost are the IDs that a restore gives up without quorate.dev/lost.
	lost []string
}

func newRestoreState(c desired.Cluster, s stored) restoreState {
	request := c.Policy.Restore
	// The accepted settings are a second record, so that deleting restore.json does not repeat a restore.
	return restoreState{log: s.restores, requested: request.Text != "" && !s.restores.Has(request.Text) && !request.Accepted(s.accepted)}
}

// active reports that a restore is requested or in progress. The cluster's API is then of no use to the plan.
func (s restoreState) active() bool { return s.requested || s.log.Last().InProgress() }

// LastRestore is the cluster's newest restore; zero if it has had none.
func (p Planned) LastRestore() restore.Restore { return p.restore.log.Last() }

// Restoring is zero unless a restore is in progress.
func (p Planned) Restoring() condition.Condition {
	if last := p.LastRestore(); last.InProgress() {
		return condition.Of(condition.RestoreInProgress, "backup", last.Backups[0].Name).Begun(last.Started)
	}
	return condition.Condition{}
}

// NextRestoreAttempt is the number that a request needs to go back before the last restore.
func (p Planned) NextRestoreAttempt() int { return len(p.restore.log.Restores) + 1 }

// acceptLosses checks the identity again, as if quorate.dev/lost named what a restore replaces anyway. AWS has confirmed that
// these resources are gone.
func (p Planner) acceptLosses(ctx context.Context, c desired.Cluster, observed actual.State, seen identity.Result, s *restoreState) (identity.Result, error) {
	for _, why := range seen.Refused {
		id := fmt.Sprint(why.Args["volume"])
		switch {
		case why.Code == condition.VPCLost && s.active():
			s.lost = append(s.lost, fmt.Sprint(why.Args["vpc"]))
		case why.Code == condition.EtcdVolumeLost && (s.active() || slices.Contains(s.log.Last().OldVolumes, id)):
			s.lost = append(s.lost, id)
		}
	}
	if len(s.lost) == 0 {
		return seen, nil
	}
	c.Policy.Lost = slices.Concat(c.Policy.Lost, s.lost)
	return p.Identity.Check(ctx, c, observed)
}

// planRestore leaves the etcd volumes and all rollouts out of the plan while a restore is active, and adds the restore that is requested.
func (p Planner) planRestore(ctx context.Context, c desired.Cluster, planned *Planned) error {
	if !planned.compared || !planned.restore.active() {
		planned.warnOfLostQuorum(c)
		return nil
	}
	plan, ref := &planned.Plan, restore.Ref(c.Name)
	refusal := planned.findRestoreConflict(c)
	plan.Changes = slices.DeleteFunc(plan.Changes, func(change diff.Change) bool {
		return change.Ref.Kind == topology.KindVolume || change.Effect == diff.Roll && len(change.Old) > 0
	})
	if refusal.Code == "" && planned.restore.requested {
		var err error
		if refusal, err = p.chooseBackups(ctx, c, planned); err != nil {
			return err
		}
	}
	switch next := planned.restore.next; {
	case refusal.Code != "":
		plan.Refuse(ref, refusal)
	case planned.restore.requested:
		change := diff.Change{Ref: ref, Effect: diff.Replace, Reason: condition.Of(condition.RestoreLosesWrites, "taken", next.Backups[0].Taken.Format(time.RFC3339))}
		for _, b := range next.Backups {
			change.Fields = append(change.Fields, diff.FieldChange{Path: b.Etcd, Effect: diff.Replace, Have: "current data", Want: fmt.Sprintf("backup %s (%s)", b.Name, printable.Bytes(b.Size))})
		}
		plan.Changes = slices.Insert(plan.Changes, 0, change)
	}
	return nil
}

// warnOfLostQuorum is for quorate.dev/lost with most volumes of an etcd cluster.
func (p *Planned) warnOfLostQuorum(c desired.Cluster) {
	lost := map[string]int{}
	for _, change := range p.Plan.Changes {
		v, _ := change.Want.(topology.Volume)
		if change.Effect != diff.Create || !slices.Contains(c.Policy.Lost, p.Identity.Identity.Volumes[v.Name]) {
			continue
		}
		if lost[v.EtcdCluster]++; lost[v.EtcdCluster] == (len(v.Members)+1)/2 {
			p.Plan.Warnings = append(p.Plan.Warnings, condition.Of(condition.RestoreNeeded, "etcd", v.EtcdCluster).String())
		}
	}
}

func (p Planned) findRestoreConflict(c desired.Cluster) condition.Condition {
	isMoved := func(v topology.Volume) bool {
		want, _ := topology.Find[topology.Volume](p.Cluster.Topology, v.Ref())
		return want.Zone != v.Zone
	}
	switch earlier, refused := p.restore.log.Refusals[c.Policy.Restore.Text]; {
	case refused && p.restore.requested:
		return earlier
	case !p.restore.requested && slices.ContainsFunc(p.LastRestore().Volumes, isMoved):
		return condition.Of(condition.RestoreKeepsZones, "attempt", p.NextRestoreAttempt())
	case c.Policy.Stopped:
		return condition.Of(condition.RestoreConflict, "what", "a control plane that is scaled to zero")
	case slices.ContainsFunc(p.Plan.Changes, disruption.AddsEtcdMembers):
		return condition.Of(condition.RestoreConflict, "what", "new etcd members")
	}
	return condition.Condition{}
}

// chooseBackups sets planned.restore.next, or returns why the request is refused. It only lists the backup stores.
func (p Planner) chooseBackups(ctx context.Context, c desired.Cluster, planned *Planned) (refusal condition.Condition, err error) {
	request, want := c.Policy.Restore, planned.Cluster.Topology
	next := restore.Restore{
		Request: request.Text, Volumes: topology.EtcdVolumes(want), Groups: map[string]int{},
		OldVolumes: slices.Sorted(maps.Values(planned.Identity.Identity.Volumes)),
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		if group.Role.ServesAPI() {
			next.Groups[group.Name] = group.Min
		}
	}
	for _, etcd := range etcdNames(next.Volumes) {
		b := restore.Backup{Etcd: etcd, Store: c.BackupStore(etcd), EtcdVersion: wantedEtcdVersion(want, c, etcd)}
		store, err := p.OpenBackups(ctx, b.Store)
		if err != nil {
			return refusal, err
		}
		if refusal, err = chooseBackup(ctx, store, request, planned.At, &b); err != nil || refusal.Code != "" {
			planned.restore.refusal = refusal
			return refusal, err
		}
		if refusal = checkEtcdutl(want, b); refusal.Code != "" && !c.OverridesPreflight() {
			planned.PreflightOverride = c.PreflightOverride()
			return refusal, nil
		}
		next.Backups = append(next.Backups, b)
	}
	if last, attempt := planned.LastRestore(), planned.NextRestoreAttempt(); next.Backups[0].Taken.Before(last.Started) && request.Attempt < attempt {
		return condition.Of(condition.RestoreRepeated, "at", last.Started.UTC().Format(time.RFC3339), "attempt", attempt), nil
	}
	planned.restore.next = next
	return condition.Condition{}, nil
}

// etcdNames lists main first.
func etcdNames(volumes []topology.Volume) []string {
	names := []string{"main"}
	for _, v := range volumes {
		if !slices.Contains(names, v.EtcdCluster) {
			names = append(names, v.EtcdCluster)
		}
	}
	return names
}

// chooseBackup takes the named backup, or the newest one that is not after the request's time. Other etcd clusters than main
// hold nothing that must match it, so they take their oldest backup if all are newer.
func chooseBackup(ctx context.Context, store etcdbackup.Store, request desired.RestoreRequest, now time.Time, b *restore.Backup) (condition.Condition, error) {
	all, err := store.List(ctx)
	if err != nil {
		return condition.Condition{}, err
	}
	commands, err := store.ListCommands(ctx)
	if err != nil {
		return condition.Condition{}, err
	}
	if i := slices.IndexFunc(commands, func(path string) bool { return path != restore.CommandPath }); i >= 0 {
		return condition.Of(condition.RestoreCommandQueued, "url", b.Store+"/"+commands[i]), nil
	}
	which, name := "from before "+request.Time.UTC().Format(time.RFC3339), request.Backups[b.Etcd]
	chosen := sort.Search(len(all), func(i int) bool { return all[i].Time.After(request.Time) }) - 1
	switch {
	case name != "":
		which, chosen = name, slices.IndexFunc(all, func(other etcdbackup.Backup) bool { return other.Name == name })
	case len(request.Backups) == 0 && request.Time.After(now): // the backup would depend on when the commit is applied
		which, chosen = "for "+request.Time.UTC().Format(time.RFC3339)+", a time that was still in the future", -1
	case b.Etcd != "main" && len(all) > 0:
		chosen = max(chosen, 0)
	}
	if chosen < 0 {
		return condition.Of(condition.RestoreNoBackup, "etcd", b.Etcd, "which", which), nil
	}
	b.Name, b.Taken, b.Size = all[chosen].Name, all[chosen].Time, all[chosen].Size
	return condition.Condition{}, nil
}

// wantedEtcdVersion is the version in the cluster spec that kops writes for etcd-manager.
func wantedEtcdVersion(want topology.Topology, c desired.Cluster, etcd string) string {
	var spec struct{ EtcdVersion string }
	for _, f := range topology.Of[topology.StoreFile](want) {
		if url := c.BackupStore(etcd) + "/control/etcd-cluster-spec"; f.Path == url || strings.TrimRight(c.ConfigBase, "/")+"/"+f.Path == url {
			_ = json.Unmarshal([]byte(f.Content), &spec) // kops wrote it
		}
	}
	return spec.EtcdVersion
}

// firstManagerWithEtcdutl is the first release of etcd-manager that restores etcd 3.6 with etcdutl.
const firstManagerWithEtcdutl = "v3.0.20260512"

var managerRelease = regexp.MustCompile(`etcd-manager[a-z-]*:(v3\.0\.\d{8})`)

// checkEtcdutl refuses a restore that etcd-manager would retry forever: etcdctl 3.6 cannot restore a snapshot.
func checkEtcdutl(want topology.Topology, b restore.Backup) condition.Condition {
	if semver.Compare("v"+b.EtcdVersion, "v3.6.0") < 0 {
		return condition.Condition{}
	}
	for _, group := range topology.ControlPlaneGroups(want) {
		for _, f := range group.BootFiles {
			if !strings.HasPrefix(f.Path, "manifests/etcd/"+b.Etcd+"-") {
				continue
			}
			if release := managerRelease.FindStringSubmatch(f.Content); release != nil && release[1] < firstManagerWithEtcdutl {
				return condition.Of(condition.RestoreImpossible, "version", b.EtcdVersion, "why", "etcd-manager "+release[1]+" is too old", "fix", "etcdClusters[].manager.image to "+firstManagerWithEtcdutl+" or later")
			}
			if strings.Contains(f.Content, "--src=/usr/local/bin/etcdctl") && !strings.Contains(f.Content, "etcdutl") {
				return condition.Of(condition.RestoreImpossible, "version", b.EtcdVersion, "why", "they have no etcdutl", "fix", "spec.containerd.version to 2.1 or later")
			}
		}
	}
	return condition.Condition{}
}

// StartRestore verifies the backups of the restore that a plan has, and records it. From then on, the process with the cluster's
// lease carries it out. It changes nothing else, so it needs no lease. If a backup is not usable, it refuses the plan and returns nil.
// The phase is [restore.Stopping] for the holder of the lease, and [restore.Queued] for others. confirm is called last, and can prevent
// the restore by an error.
func (p Planner) StartRestore(ctx context.Context, planned *Planned, phase restore.Phase, confirm func(context.Context) error) error {
	c, next := planned.Cluster, planned.restore.next
	if next.Request == "" {
		return errors.New("the plan has no restore")
	}
	refusal, err := p.verifyBackups(ctx, next.Backups)
	if err != nil {
		return fmt.Errorf("nothing was changed: cannot verify the backups: %w", err)
	}
	if refusal.Code != "" {
		if planned.Plan.Refuse(restore.Ref(c.Name), refusal); refusal.Code != condition.RestoreNeedsEtcd {
			planned.restore.refusal = refusal
		}
		planned.Steps = slices.DeleteFunc(planned.Steps, func(s order.Step) bool { return s.Change.Restores() })
		return nil
	}
	now, err := p.loadStored(ctx, c) // the verification may have taken minutes
	switch why := now.paused(c.Policy.Paused); {
	case err != nil:
		return err
	case why != "":
		return condition.Fail(condition.Of(condition.Paused, "why", why))
	case len(now.restores.Restores) != len(planned.restore.log.Restores):
		return errors.New("nothing was changed: another restore has just started")
	}
	if err := confirm(ctx); err != nil {
		return err
	}
	next.Phase, next.Started = phase, p.Now().Truncate(time.Second) // as launch times are
	if err := p.updateRestoreLog(ctx, c, func(log *restore.Log) error { log.Add(next); return nil }); err != nil {
		return err
	}
	planned.restore.log.Add(next)
	planned.restore.requested = false
	return nil
}

func (p Planner) verifyBackups(ctx context.Context, backups []restore.Backup) (refusal condition.Condition, err error) {
	if !p.CanProbeEtcd {
		return condition.Of(condition.RestoreNeedsEtcd), nil
	}
	for i, b := range backups {
		store, err := p.OpenBackups(ctx, b.Store)
		if err != nil {
			return refusal, err
		}
		result, err := store.Verify(ctx, b.Name)
		switch corruption, corrupt := errors.AsType[*etcdbackup.CorruptError](err); {
		case corrupt:
			return condition.Of(condition.RestoreBackupCorrupt, "etcd", b.Etcd, "why", corruption.Reason), nil
		case errors.Is(err, fs.ErrNotExist):
			return condition.Of(condition.RestoreNoBackup, "etcd", b.Etcd, "which", b.Name), nil
		case err != nil:
			return refusal, err
		}
		backups[i].Revision, backups[i].Keys = result.Revision, result.Keys
	}
	return refusal, nil
}

func (p Planner) updateRestoreLog(ctx context.Context, c desired.Cluster, change func(*restore.Log) error) error {
	store, err := p.Store(ctx, c)
	if err == nil {
		err = state.Update(ctx, store, restoreDocument, change)
	}
	if err != nil {
		return fmt.Errorf("cannot record the restore: %w", err)
	}
	return nil
}

// restoreSaver is [apply.Input.SaveRestore].
func (p Planner) restoreSaver(c desired.Cluster) func(context.Context, restore.Restore) error {
	return func(ctx context.Context, r restore.Restore) error {
		return p.updateRestoreLog(ctx, c, func(log *restore.Log) error { return log.Advance(r) })
	}
}

// CancelRestore withdraws the cluster's request if it is queued, or was never recorded. Otherwise the error wraps [restore.ErrBegun].
func (p Planner) CancelRestore(ctx context.Context, c desired.Cluster) error {
	return p.restoreSaver(c)(ctx, restore.Restore{Request: c.Policy.Restore.Text, Phase: restore.Canceled})
}

// decideRestore starts the requested restore if the plan may proceed, and records if it is refused because of its backups.
func (w work) decideRestore(ctx context.Context, r *Result) error {
	if r.Mode == Apply {
		if err := w.planner.StartRestore(ctx, &r.Planned, restore.Stopping, func(ctx context.Context) error { return w.Source.ConfirmCommit(ctx, w.Commit) }); err != nil {
			return err
		}
	}
	if r.Planned.restore.refusal.Code == "" {
		return nil
	}
	return w.planner.updateRestoreLog(ctx, w.Cluster, func(log *restore.Log) error {
		if log.Refusals == nil {
			log.Refusals = map[string]condition.Condition{}
		}
		log.Refusals[w.Cluster.Policy.Restore.Text] = r.Planned.restore.refusal
		return nil
	})
}

// restoredVolumes are the volumes that a requested restore creates, for the preflight.
func (p Planned) restoredVolumes() (changes []preflight.Change) {
	for _, v := range p.restore.next.Volumes {
		changes = append(changes, preflight.Change{Ref: v.Ref(), Want: v})
	}
	return changes
}

// LoadLastRestore reads the cluster's newest restore from the state store; zero if it has had none.
func (p Planner) LoadLastRestore(ctx context.Context, c desired.Cluster) (restore.Restore, error) {
	s, err := p.loadStored(ctx, c)
	return s.restores.Last(), err
}
