package desired

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeyset"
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
	// PausedBy says how to end the pause, once that of quorate pause has been added to Paused.
	PausedBy condition.PauseSource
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
	// RotateKeys asks for new keys, unless its value is an old one: quorate.dev/rotate-keys.
	RotateKeys kopskeyset.Request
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
		RotateKeys:      parseRotation(m.annotationValue(rotateKeys)),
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

const confirmAnnotation = "confirm"

// validateConfirmations accepts any text for quorate.dev/confirm, in which users list the IDs that Quorate printed for risky
// actions. An ID that matches nothing is harmless, and an error would block other changes.
func validateConfirmations(manifest, string) string { return "" }

// Confirmations returns the IDs with which the user has confirmed risky actions, scoped to this cluster's name, region and state
// store.
func (c Cluster) Confirmations() confirm.Scope {
	return confirm.Scope{
		Cluster:         c.Name + " " + c.Region + " " + NormalizeStore(c.ConfigBase),
		ConfirmationIDs: c.Policy.Confirm,
	}
}

// Annotations about resources that are managed outside Quorate: which ones to leave alone, and which ones to remove.
const (
	lifecycleOverrides = "lifecycle-overrides"
	removeUnmanaged    = "remove-unmanaged"

	// LifecycleAnnotation is quorate.dev/lifecycle-overrides.
	LifecycleAnnotation = annotationPrefix + lifecycleOverrides
)

// ParseLifecycleOverrides parses entries such as IAMRole=Ignore or SecurityGroup/nodes.*=Ignore, separated by commas or white
// space. It returns the valid entries, and one message for each invalid entry.
func ParseLifecycleOverrides(value string) (overrides topology.LifecycleOverrides, problems []string) {
	tasks := topology.TaskNames()
	var lifecycles []string
	for _, l := range topology.Lifecycles() {
		lifecycles = append(lifecycles, string(l))
	}

	for _, entry := range splitList(value) {
		subject, lifecycle, hasLifecycle := strings.Cut(entry, "=")
		task, name, hasName := strings.Cut(subject, "/")
		switch {
		case !hasLifecycle || (hasName && name == ""):
			problems = append(problems,
				fmt.Sprintf("%q is incomplete; write TASK=LIFECYCLE or TASK/NAME=LIFECYCLE, such as IAMRole=ExistsAndWarnIfChanges", entry))
		case slices.Contains(stateStoreTasks, task):
			problems = append(problems, fmt.Sprintf("%s is a task of the state store, which Quorate must manage; remove %q", task, entry))
		case !slices.Contains(tasks, task):
			problems = append(problems, unknownValueMessage("kops task", task, tasks))
		case !slices.Contains(lifecycles, lifecycle):
			problems = append(problems, unknownValueMessage("lifecycle", lifecycle, lifecycles))
		default:
			overrides = append(overrides, topology.LifecycleOverride{
				Task:      task,
				Name:      name,
				Lifecycle: topology.Lifecycle(lifecycle),
			})
		}
	}
	return overrides, problems
}

// stateStoreTasks are the kops tasks that write to the state store: the types of kops's package fitasks.
var stateStoreTasks = []string{"Keypair", "ManagedFile", "MirrorKeystore", "MirrorSecrets", "Secret"}

// validateLifecycleOverrides checks the syntax, and rejects overrides that stop Quorate from managing the etcd volumes or the
// control plane.
func validateLifecycleOverrides(m manifest, value string) string {
	overrides, problems := ParseLifecycleOverrides(value)
	if len(overrides) == 0 && len(problems) == 0 {
		return "it is empty; write entries such as IAMRole=ExistsAndWarnIfChanges, or remove the annotation"
	}

	for _, override := range overrides {
		if override.Lifecycle.Manages() {
			continue
		}

		switch {
		case override.Task == "EBSVolume":
			problems = append(problems, fmt.Sprintf("Quorate must manage the etcd volumes to keep quorum; remove %q", override))
		case m.coversControlPlane(overrides, override):
			problems = append(problems, fmt.Sprintf("%q includes the control plane, which Quorate must manage to keep quorum; "+
				"name the worker groups instead, as in %s/nodes*=%s", override, override.Task, override.Lifecycle))
		}
	}
	return strings.Join(problems, "; ")
}

// coversControlPlane reports whether o is the entry, among all, that applies to a control-plane group's Auto Scaling group or
// launch template. The two have the same name.
func (m manifest) coversControlPlane(all topology.LifecycleOverrides, o topology.LifecycleOverride) bool {
	if o.Task != "AutoscalingGroup" && o.Task != "LaunchTemplate" {
		return false
	}
	return slices.ContainsFunc(m.groups, func(g kopsspec.InstanceGroup) bool {
		return g.Role() == kopsspec.ControlPlane && all.Find(o.Task, m.groupRef(g).Name) == o
	})
}

// splitPatterns splits a value at commas and newlines. It does not split at spaces, because quorate.dev/remove-unmanaged has
// names such as "iam-role/nodes.* inlinePolicies[old]".
func splitPatterns(value string) (patterns []string) {
	for pattern := range strings.FieldsFuncSeq(value, func(c rune) bool { return c == ',' || c == '\n' }) {
		if pattern = strings.TrimSpace(pattern); pattern != "" {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

func validateUnmanagedPatterns(_ manifest, value string) string {
	const remedy = `write "exposed", or names that quorate plan lists as unmanaged, such as security-group-rule/nodes.*`
	patterns := splitPatterns(value)
	if len(patterns) == 0 {
		return "it is empty; " + remedy
	}

	for _, pattern := range patterns {
		kind, _, hasSlash := strings.Cut(pattern, "/")
		startsWithKind := hasSlash && slices.Contains(topology.Kinds(), topology.Kind(kind))
		if pattern != "exposed" && !startsWithKind {
			return fmt.Sprintf("%q does not begin with a kind of resource; %s", pattern, remedy)
		}
	}
	return ""
}
