package checkup

import (
	"crypto/x509"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

// A Fact is a value, or the reason why it is unknown.
type Fact[T any] struct {
	Value   T
	Unknown string
}

// Known reports whether there is a value.
func (f Fact[T]) Known() bool { return f.Unknown == "" }

// Facts is everything that the checks know about a cluster.
type Facts struct {
	// Planned is the result of comparing the manifests with AWS. Except for Digest and At, the fields from here to WaitingRestore
	// are derived from it.
	Planned reconcile.Planned
	// Digest is the hash of the manifests.
	Digest  string
	Cluster desired.Cluster
	At      time.Time
	// State is what AWS has. Plan has the changes that would make it match the manifests.
	State actual.State
	Plan  diff.Plan
	Steps []order.Step
	// PlanFailure is why there is no plan, if the cluster was only observed.
	PlanFailure condition.Condition
	// Unconfirmed is set for a plan that waits for a user's confirmation, and Drift for changes made outside Git that Quorate
	// reports but does not correct.
	Unconfirmed, Drift condition.Condition
	// Halted is set if a rollout has stopped after a health failure, and these manifests neither fix nor retry it.
	Halted bool
	// Stopped is set if the control plane is scaled to zero, as the manifests ask. Only the checks of the manifests and of the
	// cluster's lease (its lock) run then.
	Stopped bool
	// Deregistered has a condition for each AMI that a group uses and that no longer exists.
	Deregistered []condition.Condition
	// Restoring is zero unless etcd is being restored.
	Restoring condition.Condition
	// WaitingRestore is zero unless a restore is confirmed, and has not begun.
	WaitingRestore condition.Condition
	ControlPlane   Fact[ControlPlaneFacts]
	LeaseHolder    Fact[Holder]
	// Service is what quorate run last stored about the cluster. It is zero if no service has ever reported on the cluster, or if
	// its status cannot be read.
	Service Service
	// Drains are the nodes that are being drained, or whose drain is postponed, sorted by name.
	Drains []Drain
	Groups Fact[[]vitals.Group]
	// Kubernetes is unknown without access to the cluster's API.
	Kubernetes Fact[Kubernetes]
	// Backups has the latest backup and snapshot of each etcd cluster, sorted by name.
	Backups []BackupTimes
	// ZoneLoss has the impact of losing each availability zone.
	ZoneLoss []zoneloss.Impact
	// ServingCertificates has the certificate that each API server presents, sorted by group.
	ServingCertificates []ServingCertificate
	// CACertificates has the CA certificates that may sign the API servers' certificates.
	CACertificates Fact[[]*x509.Certificate]
}

// A Holder is the process that has the cluster's lease. It is zero if there is none.
type Holder struct {
	Text string
	// ByCommand is set if the holder is quorate apply rather than the service.
	ByCommand bool
}

// Service is the stored status of the service that manages the cluster, and whether that service is running.
type Service struct {
	status.Stored
	Running, Stopped bool
}

// ControlPlaneFacts is the status of the control plane, with the next repair action for each group that needs one.
type ControlPlaneFacts struct {
	Status controlplane.Status
	Advice []repair.Advice
}

// Kubernetes is the data that was read from the cluster's Kubernetes API.
type Kubernetes struct {
	// Nodes is keyed by EC2 instance ID.
	Nodes  map[string]kube.Node
	System kube.System
}

// BackupTimes says when the data of one etcd cluster was last backed up and snapshotted.
type BackupTimes struct {
	Etcd string
	// Store is the URL where etcd-manager keeps backups.
	Store string
	// Backup and Snapshot are the times of the newest complete backup and volume snapshot. Each is zero if there is none.
	Backup, Snapshot Fact[time.Time]
	// Status has the backups and the results of their trial restores. It is nil unless backup verification is enabled.
	Status *backups.Status
}

// ServingCertificate is the certificate of one API server.
type ServingCertificate struct {
	Group       topology.Ref
	Instance    string
	Certificate Fact[*x509.Certificate]
}
