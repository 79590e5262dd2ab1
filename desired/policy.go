package desired

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// Policy says how Quorate manages a cluster. It comes from the annotations of the Cluster document.
type Policy struct {
	// Deletion requests that the cluster be deleted: quorate.dev/deletion, whose value must be the cluster's name.
	Deletion bool
	// Stopped is true if all control-plane groups are scaled to zero, which requires quorate.dev/allow-downtime.
	Stopped bool
	// Prune deletes the cluster's resources that were removed from the manifests: quorate.dev/prune. It is true by default.
	Prune bool
	// Paused is the reason for a pause, or empty: quorate.dev/paused. While paused, Quorate starts nothing new, but finishes
	// replacing a node that it has already started on.
	Paused string
	// VerifyBackups is how often backups are verified; zero for never: quorate.dev/verify-backups.
	VerifyBackups time.Duration
	// Drift says how to handle changes to AWS that appear after a commit was applied: quorate.dev/drift.
	Drift DriftPolicy
	// DriftSchedule is a cron expression, optionally prefixed with CRON_TZ=…, for when to check for drift:
	// quorate.dev/drift-schedule. Empty means the service's default interval.
	DriftSchedule string
	// KopsVersion is the kops version to move the cluster to, such as 1.36.2: quorate.dev/kops-version. Empty means the version
	// that last wrote its state store.
	KopsVersion string
	// ReplaceVolumes are the IDs of the etcd volumes to replace with empty ones: quorate.dev/replace-volume.
	ReplaceVolumes []string
	// Restore names the backup or time to restore etcd from: quorate.dev/restore.
	Restore RestoreRequest
	// Restoring says that an etcd restore is about to start or in progress. Package reconcile sets it before it plans changes;
	// manifests never do.
	Restoring bool
	// Confirm has the IDs with which the user confirms risky actions that Quorate has asked about: quorate.dev/confirm, and the
	// flag --confirm.
	Confirm []string
	// Lifecycles marks the resources that are managed outside Quorate: quorate.dev/lifecycle-overrides.
	Lifecycles topology.LifecycleOverrides
	// RemoveUnmanaged selects items that were added to AWS outside Git and are to be removed. Each entry is a name pattern, or
	// "exposed" for the security group rules that open SSH, the API or etcd: quorate.dev/remove-unmanaged.
	RemoveUnmanaged []string
	// Etcd has the defragmentation settings and quotas of etcd.
	Etcd EtcdPolicy
}

// readPolicy parses the annotations of the Cluster document. It ignores malformed values, which annotationRule reports.
func (m manifest) readPolicy() Policy {
	_, deletion := m.Metadata.Annotations[annotationPrefix+"deletion"]
	overrides, _ := ParseLifecycleOverrides(m.annotationValue(lifecycleOverrides))
	restore, _ := m.parseRestore(m.annotationValue(restoreAnnotation))

	return Policy{
		Deletion:        deletion,
		Stopped:         m.isStopped(),
		Prune:           m.annotationValue("prune") != "false",
		Paused:          PauseReason(m.annotationValue(pausedAnnotation)),
		VerifyBackups:   parseVerifyInterval(m.annotationValue(verifyBackups)),
		Drift:           DriftPolicy(m.annotationValue(driftModes)),
		DriftSchedule:   m.annotationValue(driftSchedule),
		KopsVersion:     m.annotationValue(kopsVersion),
		ReplaceVolumes:  splitList(m.annotationValue(replaceVolume)),
		Restore:         restore,
		Confirm:         splitList(m.annotationValue(confirmAnnotation)),
		Lifecycles:      overrides,
		RemoveUnmanaged: splitPatterns(m.annotationValue(removeUnmanaged)),
		Etcd:            m.etcdPolicy(),
	}
}

const pausedAnnotation = "paused"

// PauseReason returns the trimmed value of quorate.dev/paused, or "" if the value does not pause the cluster.
func PauseReason(value string) string {
	value = strings.TrimSpace(value)
	if slices.Contains([]string{"false", "no", "off"}, strings.ToLower(value)) {
		return ""
	}
	return value
}
