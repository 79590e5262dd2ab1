// Package findings formats the table that quorate check and quorate doctor print.
//
// Its rows about nodes, members and pods show what actual/health and the operations have found. It adds the warnings that are no
// part of a cluster's health, such as an old backup or an expiring certificate. No row affects the verdict of quorate check, which
// is that of actual/health. Start with the list of checks in report.go.
package findings

import (
	"crypto/x509"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/zoneloss"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// A Fact is a value, or the reason why it is unknown.
type Fact[T any] struct {
	Value   T
	Unknown string
}

// Known reports whether there is a value.
func (f Fact[T]) Known() bool { return f.Unknown == "" }

// Facts is everything that quorate check shows about a cluster.
type Facts struct {
	Cluster desired.Cluster
	actual.Observation

	// Health is that of the control plane. Repairs has the reason for the next action on each group that needs one.
	Health  Fact[health.ControlPlane]
	Repairs []condition.Condition
	Drains  []actual.Drain

	Plan diff.Plan
	// Upkeep is what says which certificates are due.
	Upkeep upkeep.Facts
	// PlanWarnings are what keeps the manifests from being applied, apart from a pause and forbidden changes.
	PlanWarnings []condition.Condition

	// Stopped is set if the control plane is scaled to zero, as the manifests ask. Only the manifests and the lease are shown then.
	Stopped bool
	// Restoring is zero unless etcd is being restored.
	Restoring   condition.Condition
	LeaseHolder Fact[string]
	APIVersion  Fact[string]

	// ZoneLoss has the impact of losing each availability zone.
	ZoneLoss []zoneloss.Impact
	// Backups has the latest backup and snapshot of each etcd cluster, sorted by name.
	Backups []BackupTimes
	Certificates
}

// Certificates are those that the API servers present, sorted by group, and those of the CAs that may sign them.
type Certificates struct {
	ServingCertificates []ServingCertificate
	CACertificates      Fact[[]*x509.Certificate]
}

// BackupTimes says when the data of one etcd cluster was last backed up and snapshotted.
type BackupTimes struct {
	Etcd string
	// Store is the URL where etcd-manager keeps backups.
	Store string
	// Interval is the manifest's backupInterval, or zero.
	Interval time.Duration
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
