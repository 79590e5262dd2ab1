package web

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// A Board stores the status of each cluster, for the UI. It is safe for concurrent use.
type Board struct {
	now func() time.Time

	mu       sync.Mutex
	journal  Journal
	steps    map[string]liveSteps // by cluster
	statuses map[string]Cluster
	pauses   map[string]*state.Pause
	checks   map[string]Check
	head     Head
	// isStandby is set while another service may lead.
	isStandby bool
	rules     rules.Rules
	paths     map[string]string // of the last valid manifest, by cluster
	changed   chan struct{}     // closed and replaced at each change

	rollouts map[string][]rollouts.Record // by cluster
	backups  map[string][]backups.Summary // by cluster
}

// A Head is the commit that the service currently applies.
type Head struct {
	Commit Commit `json:"commit"`
	// Problems are the errors that prevent manifests of the commit from being applied.
	Problems []string `json:"problems,omitempty"`
	// Causes are the commits that have brought in the Problems, as far as they are known.
	Causes []status.Cause `json:"causes,omitempty"`
	// Warning is set while the audit log cannot be pushed to the repository.
	Warning *Warning `json:"warning,omitempty"`
	// ReviewWarning is set while pull requests cannot be reviewed.
	ReviewWarning *Warning `json:"reviewWarning,omitempty"`

	clusters []string
}

// Warnings returns the warnings that are set.
func (h Head) Warnings() []*Warning {
	return slices.DeleteFunc([]*Warning{h.Warning, h.ReviewWarning}, func(w *Warning) bool { return w == nil })
}

// NewBoard returns an empty board.
func NewBoard() *Board {
	return &Board{
		now:      time.Now,
		changed:  make(chan struct{}),
		journal:  NoJournal{},
		steps:    map[string]liveSteps{},
		statuses: map[string]Cluster{},
		pauses:   map[string]*state.Pause{},
		checks:   map[string]Check{},
		paths:    map[string]string{},
		rollouts: map[string][]rollouts.Record{},
		backups:  map[string][]backups.Summary{},
	}
}

// notifyChangeLocked wakes all event streams. Call it after every change, with b.mu locked.
func (b *Board) notifyChangeLocked() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// nextChange returns a channel that is closed at the next change of the board.
func (b *Board) nextChange() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// SetStatus sets the status to show for a cluster, and the commit that it refers to. lastChange is [Cluster.LastChange].
func (b *Board) SetStatus(s status.Status, commit, lastChange Commit) {
	b.mu.Lock()
	defer b.mu.Unlock()

	cluster := Cluster{Status: s, Commit: commit, LastChange: lastChange}
	if !s.Health.IsSteady() {
		cluster.ZoneLoss = nil
	}
	if s.Health.State == health.Unknown {
		cluster.ControlPlane = nil // the last observation would appear healthy
	}
	if len(s.Stages) > 0 && s.Sync == status.Progressing {
		cluster.EstimatedEnd = b.now().Add(s.StagesDuration)
	}

	b.statuses[s.Name] = cluster
	b.notifyChangeLocked()
}

// Status returns the status that is shown for a cluster.
func (b *Board) Status(cluster string) status.Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.clusterLocked(cluster).Status
}

// SetPause sets the pause to show for a cluster. pause is nil if the cluster is not paused.
func (b *Board) SetPause(cluster string, pause *state.Pause) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !reflect.DeepEqual(b.pauses[cluster], pause) {
		b.pauses[cluster] = pause
		b.notifyChangeLocked()
	}
}

// SetBackups sets the backups to show for a cluster. rows is nil if the service does not test-restore this cluster's
// backups.
func (b *Board) SetBackups(cluster string, rows []backups.Summary) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.backups[cluster], rows) {
		b.backups[cluster] = rows
		b.notifyChangeLocked()
	}
}

// SetHead sets the head commit. Clusters that the commit no longer defines are removed from the board, but
// their history stays available. units are the commit's decoded manifests, by path. extraClusters stay on the board even if
// they have no valid manifests.
func (b *Board) SetHead(commit Commit, units map[string]manifests.Unit, extraClusters ...string) {
	head := Head{Commit: commit, clusters: slices.Clone(extraClusters)}
	paths := map[string]string{}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		for _, problem := range units[path].Errors() {
			head.Problems = append(head.Problems, problem.String())
		}
		for _, cluster := range units[path].Clusters {
			head.clusters = append(head.clusters, cluster.Name)
			paths[cluster.Name] = cluster.File
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	if len(head.Problems) > 0 { // an invalid manifest may be why a cluster is missing, so keep the previous clusters
		head.clusters = append(head.clusters, b.head.clusters...)
	}
	slices.Sort(head.clusters)
	head.clusters = slices.Compact(head.clusters)

	head.Causes = b.head.Causes
	head.Warning = b.head.Warning
	head.ReviewWarning = b.head.ReviewWarning
	b.head = head
	maps.Copy(b.paths, paths)
	b.notifyChangeLocked()
}

// SetInvalid sets the commits that have broken the manifests of the next head, by the path of the unit.
func (b *Board) SetInvalid(byPath map[string][]status.Cause) {
	var causes []status.Cause
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		for _, cause := range byPath[path] {
			if !slices.Contains(causes, cause) {
				causes = append(causes, cause)
			}
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.head.Causes = causes
}

// clusterLocked returns a cluster's status with all that the board knows about it. b.mu must be locked.
func (b *Board) clusterLocked(name string) Cluster {
	cluster, known := b.statuses[name]
	if !known {
		cluster = Cluster{Status: status.NotReconciled(name)}
	}

	if path, found := b.paths[name]; found {
		cluster.Environment = b.rules.EnvironmentFor(path).Name
	}
	cluster.OutlookText = cluster.Outlook.Describe(b.now())

	cluster.Pause = b.pauses[name]
	cluster.Check = b.checks[name]
	cluster.Rollouts = b.rollouts[name]
	cluster.Backups = b.backups[name]
	cluster.Running = b.runningLocked(name)
	return cluster
}

// listClusters returns the managed clusters, most urgent first, and the head. others names the clusters that
// are no longer managed but still have a history.
func (b *Board) listClusters() (all []Cluster, head Head, others []string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	recorded := b.journal.Clusters()
	names := slices.Clone(b.head.clusters)
	for _, name := range recorded {
		if _, isRunning := b.journal.Running(name); isRunning {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)

	for _, name := range names {
		all = append(all, b.clusterLocked(name))
	}
	slices.SortStableFunc(all, func(a, b Cluster) int { return status.Compare(a.Status, b.Status) })

	others = slices.DeleteFunc(recorded, func(name string) bool { return name == status.RepositoryName || slices.Contains(names, name) })
	return all, b.head, others
}

// A Warning is a problem of the repository that does not block reconciles.
type Warning struct {
	Code    condition.Code `json:"code"`
	Message string         `json:"message"`
	Remedy  string         `json:"remedy"`
}

// SetRollouts sets the rollouts to show for a cluster, newest first. The caller must not modify the slice afterwards.
func (b *Board) SetRollouts(cluster string, records []rollouts.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rollouts[cluster] = records
	b.notifyChangeLocked()
}

// SetAuditFailure shows why the audit log cannot be pushed; the zero condition clears it.
func (b *Board) SetAuditFailure(why condition.Condition) { b.setWarning(&b.head.Warning, why) }

// standbyText says why a standby that cannot forward requests to the leader has no clusters.
const standbyText = "This service is a standby, and cannot reach a leader. If that has died, this one takes over within half a minute. " +
	"Until then, run quorate without --server."

// SetStandby shows whether another service may lead. An empty board would otherwise say that there are no clusters.
func (b *Board) SetStandby(isStandby bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isStandby != isStandby {
		b.isStandby = isStandby
		b.notifyChangeLocked()
	}
}

// explainStandby returns [standbyText] if that is why the board has no clusters, and otherwise "".
func (b *Board) explainStandby() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isStandby && len(b.statuses) == 0 {
		return standbyText
	}
	return ""
}

// SetReviewFailure shows why pull requests cannot be reviewed; the zero condition clears it.
func (b *Board) SetReviewFailure(why condition.Condition) { b.setWarning(&b.head.ReviewWarning, why) }

func (b *Board) setWarning(shown **Warning, why condition.Condition) {
	var warning *Warning
	if why.IsSet() {
		warning = &Warning{
			Code:    why.Code,
			Message: why.Cause(),
			Remedy:  why.Remedy(),
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if !reflect.DeepEqual(*shown, warning) {
		*shown = warning
		b.notifyChangeLocked()
	}
}

// ActiveRollout returns the latest rollout if it has no result yet, or if it stopped after making something unhealthy and the
// manifests are still not fully applied. Otherwise it returns nil.
func (c Cluster) ActiveRollout() *rollouts.Record {
	if len(c.Rollouts) == 0 {
		return nil
	}

	latest := &c.Rollouts[0]
	stillHalted := latest.State == rollouts.Halted && !c.Applied
	if latest.IsOpen() || stillHalted {
		return latest
	}
	return nil
}
