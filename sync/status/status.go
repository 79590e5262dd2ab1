// Package status computes the status of a cluster, which all outputs share.
//
// [Build] turns the facts of a reconcile into a [Status]. Commit statuses, comments, the CLI, the UI, metrics and the audit
// log only format that value. [Incidents.Observe] finds the status changes that operators are notified of.
package status

import (
	"cmp"
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// Sync says how AWS compares with the manifests, and what happens next. It is independent of health.
type Sync string

// The values of [Sync].
const (
	// Blocked means that a person must act.
	Blocked Sync = "Blocked"
	// Failed means that a request failed. It is retried.
	Failed Sync = "Failed"
	// Paused means that an operator has stopped all changes.
	Paused Sync = "Paused"
	// Waiting ends by itself, for example when a maintenance window opens.
	Waiting Sync = "Waiting"
	// Progressing means that a change or a repair is running.
	Progressing Sync = "Progressing"
	// Synced means that AWS matches the manifests.
	Synced Sync = "Synced"
)

// Syncs lists the values, the most urgent first.
func Syncs() []Sync { return []Sync{Blocked, Failed, Paused, Waiting, Progressing, Synced} }

// A Status is the health and the sync state of one cluster at one moment.
type Status struct {
	Name   string `json:"name"`
	Region string `json:"region,omitempty"`
	// Kubernetes is the oldest version that an instance runs, without the v. It is empty if none is known.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Commit is the hash of the commit that the manifests were read from; empty if that is unknown.
	Commit string `json:"commit,omitempty"`
	// Causes are the commits that the halt or else the sync reason is about, oldest first. Only the service knows them.
	Causes []Cause `json:"causes,omitempty"`
	// Service is added to the result of [Build] by the service that publishes the status, or by the command that reads its lease.
	Service Service `json:"service,omitzero"`

	Health health.Report `json:"health"`
	Sync   Sync          `json:"sync"`
	// Conditions are the reasons why the cluster is not synced, the most important first.
	Conditions []condition.Condition `json:"conditions,omitempty"`
	// Notices are informational and block nothing, for example that the cluster is stopped or that a newer AMI exists.
	Notices   []condition.Condition `json:"notices,omitempty"`
	Operation Operation             `json:"operation,omitzero"`
	Outlook   Outlook               `json:"outlook,omitzero"`
	// Upkeep says what is due. It affects neither Health nor Sync.
	Upkeep upkeep.Report `json:"upkeep,omitempty"`

	// Applied means that the manifests are fully applied and verified. Drift (a change made outside Git) that Quorate only
	// reports may remain.
	Applied bool `json:"applied"`
	// Converged means that Applied is set and no reported drift remains.
	Converged bool `json:"-"`
	// NoUsablePlan means that planning has failed or the plan is refused, so that problems of its steps cannot show.
	NoUsablePlan bool `json:"-"`
	// Drifted has one condition for each drifted field or resource that is left to a person.
	Drifted []condition.Condition `json:"-"`
	// Summary says what the reconcile did, if none of its steps waits or has failed.
	Summary string `json:"-"`
	// Provisional is set by a command if the service has yet to report on the local manifests or commit, so that Sync may change
	// without anyone acting.
	Provisional bool `json:"-"`

	Layout
	// Reconcile has the details of the latest reconcile. It is zero in a status that was stored, or read from a service.
	Reconcile Reconcile `json:"-"`
}

// An Operation describes the work that is running or queued for a cluster.
type Operation struct {
	// Kind is empty if nothing is running or queued.
	Kind OperationKind `json:"kind,omitempty"`
	// InFlight means that the operation has started, and that the next reconciles continue it.
	InFlight bool `json:"inFlight,omitempty"`
	// StepsDone is the number of steps that the latest reconcile finished, out of Steps.
	StepsDone int `json:"stepsDone,omitempty"`
	Steps     int `json:"steps,omitempty"`
	// UpgradeStep is set for an upgrade over several minor versions, as in "upgrade step 1 of 2, to 1.35.4".
	UpgradeStep string `json:"upgradeStep,omitempty"`
	// Restore is set while a restore of etcd is running or confirmed.
	Restore condition.Condition `json:"restore,omitzero"`
	// Halted is set from when a rollout stops after a health failure until a commit, a user's confirmation or a recovery ends
	// that.
	Halted bool `json:"halted,omitempty"`
	// Halt has the cause and the remedy of the halt. It is zero in the reconcile that halts, until the ID with which a user
	// confirms a retry is known.
	Halt condition.Condition `json:"halt,omitzero"`
	// HaltedBy is the hash of the commit whose change has halted, which is the one to revert. Only the service knows it. It is
	// empty if no commit has caused the rollout.
	HaltedBy string `json:"haltedBy,omitempty"`
}

// An OperationKind names an operation for operators.
type OperationKind string

// The kinds, in their order of precedence.
const (
	Teardown        OperationKind = "deletion"
	Restore         OperationKind = "restore"
	Stop            OperationKind = "stop"
	DriftCorrection OperationKind = "drift correction"
	Rollout         OperationKind = "rollout"
	Update          OperationKind = "update"
	Repair          OperationKind = "repair"
)

// SyncReason returns the most important condition, or zero if there is none.
func (s Status) SyncReason() condition.Condition {
	if len(s.Conditions) == 0 {
		return condition.Condition{}
	}
	return s.Conditions[0]
}

// NeedsPerson reports whether the cluster stays out of sync until a person acts.
func (s Status) NeedsPerson() bool { return s.Sync == Blocked || s.Sync == Paused }

// MainCondition returns the one reason to show for the cluster. A health problem takes precedence over the sync reason.
func (s Status) MainCondition() condition.Condition {
	asksForAction := s.Health.WorstFinding().Is(condition.HealthNoAccess, condition.ClusterDeleted) && s.Sync == Synced
	isUnhealthy := s.Health.NeedsAttention() && len(s.Health.Findings) > 0
	isUnobserved := s.Health.WorstFinding().Is(condition.FirstReconcile) && len(s.Conditions) > 0 // the sync reason says why
	if (isUnhealthy || asksForAction) && !isUnobserved {
		return s.Health.WorstFinding()
	}
	return condition.First(s.SyncReasons()...)
}

// SyncReasons returns the conditions to show. A cluster that is Progressing always has one.
func (s Status) SyncReasons() []condition.Condition {
	if len(s.Conditions) == 0 && s.Sync == Progressing {
		return []condition.Condition{condition.Of(condition.ChangesToVerify)}
	}
	return s.Conditions
}

// An Explanation has the fields that every output shows for a condition.
type Explanation struct {
	condition.Description
	// Commit is the hash of the commit that a halt blames. It is empty for other conditions.
	Commit string
	// Revert is the command for a remedy that asks for a revert. It is empty if the commits are not known.
	Revert       string
	Code         condition.Code
	Since, Until time.Time
}

// Brief returns one line for a list of clusters: the reason, and as much of the details as is worth reading.
func (e Explanation) Brief() string {
	const (
		maxLength = condition.MaxReason - 2 // the line is indented
		minRoom   = 50
	)

	room := maxLength - utf8.RuneCountInString(e.Reason+": ")
	if e.Details == "" || room < min(minRoom, utf8.RuneCountInString(e.Details)) {
		return e.Reason
	}
	return e.Reason + ": " + printable.Shorten(e.Details, room)
}

// Explain returns the fields of one of the cluster's conditions.
func (s Status) Explain(c condition.Condition) Explanation {
	explained := Explanation{Description: c.Describe(s.Name), Code: c.Code, Since: c.Since, Until: c.Until}
	if c.IsHalt() {
		explained.Commit = s.Operation.HaltedBy
	}
	explained.Revert = RevertCommand(explained.Remedy, s.CausesOf(c.MessageID))
	return explained
}

// Compare orders statuses by health and then by sync, so that the cluster that most urgently needs attention comes first.
func Compare(a, b Status) int {
	return cmp.Or(
		cmp.Compare(a.healthRank(), b.healthRank()),
		cmp.Compare(slices.Index(Syncs(), a.Sync), slices.Index(Syncs(), b.Sync)),
	)
}

func (s Status) healthRank() int {
	if !s.Health.NeedsAttention() {
		return slices.Index(health.States(), health.Healthy)
	}
	return slices.Index(health.States(), s.Health.State)
}

// NotReconciled returns the status of a cluster that has not been reconciled since the service started.
func NotReconciled(name string) Status {
	first := condition.Of(condition.FirstReconcile)
	return Status{
		Name:       name,
		Health:     health.Unobserved(first, time.Time{}),
		Sync:       Waiting,
		Conditions: []condition.Condition{first},
	}
}

// WithHealth returns the status with the given health report, and with its instances counted from the same observation. It ignores
// a report that is empty, or older than the current one.
func (s Status) WithHealth(report health.Report) Status {
	if report.State != "" && !report.ObservedAt.Before(s.Health.ObservedAt) {
		s.Health = report
		s.Health.Findings = condition.AllFor(s.Target.commands, report.Findings)
		s.Layout = s.withCensus(s.Census.UpdatedBy(report.Census))
	}
	return s
}

// WithDriftFirst returns the status as [Blocked] if it waits to begin a change, beside drift that a person must resolve. The end of
// the wait would leave that drift as it is. The change itself still only waits, so its commit and its record go by the status
// without this.
func (s Status) WithDriftFirst() Status {
	i := slices.IndexFunc(s.Conditions, func(c condition.Condition) bool { return c.Is(driftSummaries...) && lastsUntilPersonActs(c) })
	if i < 0 || s.Sync != Waiting || s.Operation.InFlight {
		return s
	}

	s.Sync = Blocked
	s.Conditions = slices.Concat(s.Conditions[i:i+1], s.Conditions[:i], s.Conditions[i+1:])
	return s
}

// WithRepositoryFailure returns the status with a condition saying that Git cannot be read. A synced cluster becomes [Failed],
// because a newer commit may exist.
func (s Status) WithRepositoryFailure(why condition.Condition) Status {
	return s.withUnappliedHead(Failed, why)
}

// WithRefusedHead returns the status with the reason why the head of the branch is not applied, if there is one. A synced cluster
// becomes [Blocked].
func (s Status) WithRefusedHead(why condition.Condition) Status {
	if why.IsSet() && s.SyncReason().Is(condition.RepositoryUnavailable) { // the refusal is why there is no commit
		s.Sync = Blocked
		s.Conditions = slices.Concat([]condition.Condition{why}, s.Conditions[1:])
		return s
	}
	return s.withUnappliedHead(Blocked, why)
}

func (s Status) withUnappliedHead(sync Sync, why condition.Condition) Status {
	if !why.IsSet() || s.SyncReason().Is(condition.RepositoryUnavailable) {
		return s
	}

	// A cluster that is not synced keeps its own reason first.
	if s.Sync != Synced {
		s.Conditions = append(slices.Clip(s.Conditions), why)
		return s
	}

	s.Sync = sync
	s.Conditions = slices.Concat([]condition.Condition{why}, s.Conditions)
	return s
}

// OfRepository returns a status for the problems of a commit that belong to no cluster, so that they are notified in the same
// way. Zero conditions are ignored. It has no health.
func OfRepository(name, commit string, problems ...condition.Condition) Status {
	s := Status{
		Name:       name,
		Commit:     commit,
		Sync:       Blocked,
		Conditions: uniqueConditions(problems),
	}
	if len(s.Conditions) == 0 {
		s.Sync = Synced
		s.Applied = true
	}
	return s
}

// StoredFileName is the file name of a [Stored] status in a cluster's folder of Quorate's state.
const StoredFileName = "status.json"

// WasCutShort reports whether the service began to shut down before the reconcile had succeeded. Such a reconcile reports nothing
// about its cluster, because a canceled request can look like any failure or wait. Only the steps that it ran are audited.
func (s Status) WasCutShort(ctx context.Context) bool {
	return ctx.Err() != nil && !s.Applied
}

// Stored is the copy of a cluster's status that the service keeps in the state store. It lets a command without --server show
// the same status. It also tells a command that a service manages the cluster.
type Stored struct {
	Status Status `json:"status"`
	// Digest is the hash of the manifests. It is empty if the service has no valid manifests.
	Digest string `json:"manifestDigest,omitempty"`
	Paused bool   `json:"paused,omitempty"`
	// HeadRefused is set if the service does not apply the newest commit, so that the status also applies to newer manifests.
	HeadRefused bool `json:"headRefused,omitempty"`
	// Service names the folder with the lock that the service's active replica keeps renewing, which tells whether the service is
	// still running.
	Service string `json:"service"`
}

// These take the place of the cluster name in notifications about reviews, and in notifications and audit records about the whole
// repository. A cluster's name always contains a dot.
const (
	ReviewsName    = "reviews"
	RepositoryName = "repository"
)

// OfReviews returns a status for the reviews of pull requests, so that their failure and recovery are notified like a cluster's.
// problem is zero if they work. The status has no health and no commit.
func OfReviews(problem condition.Condition) Status {
	if !problem.IsSet() {
		return Status{Name: ReviewsName, Sync: Synced, Applied: true}
	}
	return Status{Name: ReviewsName, Sync: Failed, Conditions: []condition.Condition{problem}}
}

// A ServiceState says whether a service manages a cluster.
type ServiceState string

// The values of [ServiceState].
const (
	// ServiceRunning means that the service has a leader, which keeps renewing its lease.
	ServiceRunning ServiceState = "Running"
	// ServicePlanOnly is reported only by that service itself, because it writes nothing to the state store.
	ServicePlanOnly ServiceState = "PlanOnly"
	// ServiceStopped means that the last leader has shut down or died, and that no standby has taken over.
	ServiceStopped ServiceState = "Stopped"
	// ServiceNone means that no service has reconciled the cluster, or that its manifests have left the service's repository.
	ServiceNone ServiceState = "None"
	// ServiceUnknown means that the state store cannot be read.
	ServiceUnknown ServiceState = "Unknown"
)

// A Service describes the quorate run that manages a cluster.
type Service struct {
	State ServiceState `json:"state"`
	// Host is the host name of the last leader. In Kubernetes, that is the name of its pod.
	Host string `json:"host,omitempty"`
	// Source is the repository without credentials, the ref and the folder, as in: https://example.com/a.git branch "main" prod.
	Source string `json:"source,omitempty"`
	// LastSeen is when a stopped service last wrote its lease, by its own clock. It is zero in the other states.
	LastSeen time.Time `json:"lastSeen,omitzero"`
	// Removed is set with [ServiceNone] if the cluster's manifests have left the repository of the service in Host and Source.
	Removed bool `json:"removed,omitempty"`
	// HasOtherManifests is set by a command whose sync state is about local manifests that differ from the service's.
	HasOtherManifests bool `json:"-"`
}

// AfterRemoval describes the service for a cluster whose manifests have left its repository.
func (s Service) AfterRemoval() Service {
	return Service{State: ServiceNone, Host: s.Host, Source: s.Source, Removed: true}
}

// Manages reports whether a service applies commits to the cluster, or will when it runs again.
func (s Service) Manages() bool { return s.State == ServiceRunning || s.State == ServiceStopped }

// IsRunning reports whether a service is known to reconcile the cluster, even if it only plans.
func (s Service) IsRunning() bool { return s.State == ServiceRunning || s.State == ServicePlanOnly }
