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

// Facts are all that [Judge] goes by.
type Facts struct {
	// Planned has all that follows up to Control. Digest is that of the manifests.
	Planned reconcile.Planned
	Digest  string
	Cluster desired.Cluster
	At      time.Time
	// State is what AWS has, and Plan what it takes to make the manifest of it.
	State actual.State
	Plan  diff.Plan
	Steps []order.Step
	// PlanFailure is why there is no plan, if the cluster was only observed.
	PlanFailure condition.Condition
	// Unconfirmed is set for a plan that waits for a confirmation, and Drift for drift that is only reported.
	Unconfirmed, Drift condition.Condition
	// Halted says that a rollout has halted, and that these manifests do not end that.
	Halted bool
	// Stopped says that the control plane is at zero, as the manifests ask. Only the lease is asked about then.
	Stopped bool
	// Deregistered are the pinned images that no longer exist.
	Deregistered []condition.Condition
	// Restoring is zero unless etcd is being restored.
	Restoring condition.Condition
	// WaitingRestore is zero unless a restore is confirmed, and has not begun.
	WaitingRestore condition.Condition
	Control        Fact[Control]
	Holder         Fact[Holder]
	// Service is zero if none has ever reported on the cluster, or if its status cannot be read.
	Service Service
	// Drains are the nodes that are being drained, or were set aside, sorted by name.
	Drains []Drain
	Groups Fact[[]vitals.Group]
	// Kubernetes is unknown without access.
	Kubernetes Fact[Kubernetes]
	// Copies are of the etcd clusters, sorted by name.
	Copies []Copies
	// ZoneLoss is [reconcile.Planned.ZoneLoss].
	ZoneLoss []zoneloss.Impact
	// Serving are what the API servers show, sorted by group.
	Serving []Serving
	// Authority are the certificates that may sign for API servers.
	Authority Fact[[]*x509.Certificate]
}

// A Holder is the process that has the cluster's lease. It is zero if there is none.
type Holder struct {
	Text string
	// ByCommand is set for quorate apply, and not for the service.
	ByCommand bool
}

// Service is what the state store says of the service that manages the cluster.
type Service struct {
	status.Stored
	Running, Stopped bool
}

// Control is the control plane, and what is wrong with any group and being repaired.
type Control struct {
	Status controlplane.Status
	Advice []repair.Advice
}

// Kubernetes is what the cluster's own API says.
type Kubernetes struct {
	// Nodes are by EC2 instance id.
	Nodes  map[string]kube.Node
	System kube.System
}

// Copies tell when the data of an etcd cluster was last copied.
type Copies struct {
	Etcd string
	// Store is the URL where etcd-manager keeps backups.
	Store string
	// Backup and Snapshot are when the newest complete one was taken; zero if there is none.
	Backup, Snapshot Fact[time.Time]
	// Status is nil unless the backups are verified.
	Status *backups.Status
}

// Serving is the certificate of one API server.
type Serving struct {
	Group       topology.Ref
	Instance    string
	Certificate Fact[*x509.Certificate]
}
