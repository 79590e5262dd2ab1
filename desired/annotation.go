package desired

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// annotationPrefix is the prefix of Quorate's annotations. Annotations with other prefixes are ignored.
const annotationPrefix = "quorate.dev/"

// An annotation defines one of Quorate's annotations. docs/reference/annotations.md is generated from these definitions.
type annotation struct {
	// validate returns a message that says what is wrong with a value and how to fix it, or "" if the value is valid.
	validate func(m manifest, value string) string
	// valueDoc documents the accepted values, and description the annotation's effect. Both are Markdown.
	valueDoc, description string
}

// clusterAnnotations and groupAnnotations are all annotations that Cluster and InstanceGroup documents
// may have, without the prefix.
var (
	clusterAnnotations = map[string]annotation{
		"deletion": {
			validateClusterName,
			"the cluster's name",
			"Deletes the cluster and every resource it owns ([deleting a cluster](#deleting-a-cluster))",
		},
		"paused": {
			validateNotBlank,
			"your reason for pausing; `false` does not pause",
			"Pauses the cluster. Quorate finishes replacing the current node and starts nothing new ([pausing](#pausing))",
		},
		"prune": {
			validateBool,
			"`true` (default), `false`",
			"Set to `false` to keep resources that you remove from the manifests",
		},
		alarmsTopic: {
			validateTopicARN,
			"the ARN of an SNS topic in the cluster's region",
			"Creates [CloudWatch alarms](#alarms) for the cluster that notify this topic",
		},

		confirmAnnotation: {
			validateConfirmations,
			"IDs that a plan or a status prints, separated by commas: `drift-3fa2b81c90de`",
			"Confirms one action once, such as a restore, the retry of a halted rollout or the correction of drift. An ID that matches nothing has no effect ([confirmations](../how-to/confirm-an-action.md))",
		},

		driftModes: {
			validateDriftPolicy,
			"`fix` (default) or `report`, optionally per risk class: `\"fix, rolling=report, destructive=report\"`",
			"Sets what Quorate does when AWS is changed outside Git ([drift](../how-to/correct-drift.md))",
		},
		driftSchedule: {
			validateDriftSchedule,
			"a cron expression: `\"CRON_TZ=Europe/Berlin */30 6-20 * * *\"`",
			"Sets when to check for drift. Times are in UTC unless you give a time zone. Default: the service's `--drift` interval, ten minutes",
		},

		lifecycleOverrides: {
			validateLifecycleOverrides,
			"a list, as for kops: `\"IAMRole=ExistsAndWarnIfChanges, SecurityGroupRule=Ignore\"`",
			"Marks resources that another team manages. Quorate only compares them, or ignores them ([ownership](../how-to/share-a-cluster.md#leave-resources-to-another-team))",
		},
		removeUnmanaged: {
			validateUnmanagedPatterns,
			"`exposed`, or names from the plan: `\"exposed, iam-role/nodes.* inlinePolicies[old]\"`",
			"Lists AWS resources that were added outside Git and that Quorate should remove. `exposed` stands for all such security group rules that open SSH, the API or etcd. Default: none ([ownership](../how-to/share-a-cluster.md#remove-something-that-is-unmanaged))",
		},

		verifyBackups: {
			validateVerifyInterval,
			"`true` (every six hours), `false` (default), or an interval of at least 15 minutes: `\"1h\"`",
			"Has the service download the newest etcd backups, which hold all Secrets, and test that they can be restored ([backups](../how-to/verify-backups.md))",
		},

		shareAnnotation: {
			validateShares,
			"a list of `KIND=CLUSTER`: `\"instance-profile=green.example.com\"`",
			"lets another cluster use something that belongs to this one ([sharing](../how-to/share-a-cluster.md#share-something-between-clusters))",
		},

		rollAt: {
			validateTimestamp,
			"a timestamp: `\"2026-11-21T22:00:00Z\"`",
			"At that time, starts replacing all instances that were launched before it",
		},
		maxInstanceAge: {
			validateInstanceAge,
			"a duration of at least 24 hours: `\"720h\"`",
			"Replaces instances older than this with a normal rolling update",
		},
		readyWithin: {
			validateReadyWithin,
			"a duration of at least five minutes: `\"20m\"`",
			"Sets how long a rollout waits for a new instance, a failing pod or a failing check to become healthy before it halts. Default: 15 minutes, as in kops",
		},
		parallelGroups: {
			validateGroupCount,
			"a number: `\"3\"`",
			"Sets how many worker groups are updated at once, after the first new node is healthy. Default: one, as in kops",
		},
		ignoreHealth: {
			validateHealthSubjects,
			"a list: `\"kube-system/DaemonSet/cilium, check/error-rate\"`",
			"Lists workloads, instances, addons and checks that may fail without stopping a rollout or holding the change back from later environments. Add `bake` to skip the wait after the first new node ([health](../how-to/protect-workloads.md))",
		},
		upgradeStepVersions: {
			validateUpgradeSteps,
			"versions: `\"1.32.9,1.33.5\"`",
			"Sets the intermediate versions of an upgrade across several Kubernetes minor versions. Default: the patch versions that the kops channel recommends",
		},

		replaceVolume: {
			validateVolumeIDs,
			"ids: `\"vol-0a1b2c3d\"`",
			"Gives the etcd member on this volume a new, empty one, which it fills from the other members. It acts once, and keeps the old volume ([replace an etcd member](../how-to/replace-an-etcd-member.md))",
		},
		restoreAnnotation: {
			validateRestore,
			"a backup of etcd main, or a time: `\"2026-11-21T22:00:00Z\"`",
			"Restores etcd from that backup, or from the last one before that time. It needs a confirmation ([restoring](../how-to/restore-etcd.md))",
		},
		allowDowntime: {
			validateBool,
			"`true`, `false` (default)",
			"Lets Quorate take the API and etcd down, either to [stop the cluster](../how-to/scale-to-zero.md) or to replace its only control-plane node. It has no effect on rollouts with several control-plane nodes",
		},
		cloudOnly: {
			validateBool,
			"`true`, `false` (default)",
			"Lets Quorate terminate workers undrained if it has no [access to Kubernetes](../how-to/access-kubernetes.md), like `kops rolling-update cluster --cloudonly`",
		},
		refreshImage: {
			validateNotBlank,
			"any new text: `\"CVE-2026-1234\"`",
			"Resolves the image name of every group to an AMI again, once ([images](../how-to/update-images.md))",
		},
		followImage: {
			validateBool,
			"`true`, `false` (default)",
			"Rolls out newer images without a commit. The maintenance windows in `quorate.yaml` still apply ([images](../how-to/update-images.md))",
		},
		kopsVersion: {
			validateKopsVersion,
			"a version: `1.36.2`",
			"Moves the cluster to this kops version, which must be [installed](../how-to/install-kops.md). Default: the cluster keeps its current version",
		},
		snapshotMaxAge: {
			validateSnapshotAge,
			"a duration from five minutes to 24 hours: `\"1h\"`",
			"Sets how recent the etcd snapshot must be before a control-plane node is replaced. Default: 30 minutes ([restoring](../how-to/restore-etcd.md))",
		},
		defragThreshold: {
			validateDefragThreshold,
			"a percentage from 1 to 90, `\"50\"` by default, or `\"off\"`",
			"Defragments an etcd member when its database reaches this share of the quota, and a quarter of it is unused ([etcd maintenance](../how-to/maintain-etcd.md))",
		},
		defragSchedule: {
			validateDefragSchedule,
			"a cron expression: `\"0 3 * * SUN\"`",
			"Also defragments etcd at these times, if a maintenance window is open. Times are in UTC unless you give a time zone. Default: never",
		},
	}
	groupAnnotations = map[string]annotation{
		cpuTarget: {
			validateCPUTarget,
			"a percentage above 0, up to 100: `\"60\"`",
			"Has AWS scale the group between `minSize` and `maxSize` to keep average CPU usage near this value",
		},
		drainForceAfter: {
			validateDrainTimeout,
			"a duration of at least five minutes: `\"2h\"`",
			"If a drain takes longer than this, deletes the remaining pods regardless of their PodDisruptionBudgets, and stops waiting for those that do not terminate. Default: never",
		},
		drainUnmanaged: {
			validateBool,
			"`true`, `false` (default)",
			"Lets a drain delete pods that have no controller to recreate them",
		},
		rollAt: {
			validateTimestamp,
			"as on the Cluster",
			"Applies to this group only. A value on the Cluster also applies",
		},
		maxInstanceAge: {
			validateInstanceAge,
			"as on the Cluster",
			"Applies to this group only",
		},
		readyWithin: {
			validateReadyWithin,
			"as on the Cluster",
			"Applies to this group only",
		},
		refreshImage: {
			validateNotBlank,
			"as on the Cluster",
			"Applies to this group only. A value on the Cluster also applies",
		},
		followImage: {
			validateBool,
			"as on the Cluster",
			"Applies to this group only",
		},
		allowDowntime: {
			validateBool,
			"as on the Cluster",
			"Has the same effect when set on the group of the only control-plane node",
		},
	}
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
	overrides, _ := ParseLifecycleOverrides(m.Metadata.Annotations[LifecycleAnnotation])
	restore, _ := m.parseRestore(m.Metadata.Annotations[annotationPrefix+restoreAnnotation])
	return Policy{
		Restore:  restore,
		Deletion: deletion,
		Stopped:  m.isStopped(),
		Prune:    m.Metadata.Annotations[annotationPrefix+"prune"] != "false",
		Paused:   PauseReason(m.Metadata.Annotations[annotationPrefix+"paused"]),

		VerifyBackups: parseVerifyInterval(m.Metadata.Annotations[annotationPrefix+verifyBackups]),

		Drift:         DriftPolicy(m.Metadata.Annotations[annotationPrefix+driftModes]),
		DriftSchedule: m.Metadata.Annotations[annotationPrefix+driftSchedule],
		KopsVersion:   m.Metadata.Annotations[annotationPrefix+kopsVersion],
		Confirm:       splitList(m.Metadata.Annotations[confirm.Annotation]),

		Etcd:            m.etcdPolicy(),
		ReplaceVolumes:  splitList(m.Metadata.Annotations[annotationPrefix+replaceVolume]),
		Lifecycles:      overrides,
		RemoveUnmanaged: splitPatterns(m.Metadata.Annotations[annotationPrefix+removeUnmanaged]),
	}
}

// validateClusterName requires the value to be the cluster's own name. That way, a quorate.dev/deletion that is copied along
// with a manifest cannot delete another cluster.
func validateClusterName(m manifest, value string) string {
	if value == m.Name() {
		return ""
	}
	return strconv.Quote(value) + " is not the name of this cluster; to delete the cluster and all its resources write " +
		strconv.Quote(m.Name()) + ", to keep it remove the annotation"
}

// splitList splits a value at commas and white space. It returns nil if there are no items.
func splitList(value string) []string {
	return append([]string(nil), strings.FieldsFunc(value, func(c rune) bool { return c == ',' || unicode.IsSpace(c) })...)
}

const replaceVolume = "replace-volume"

var volumeID = regexp.MustCompile(`^vol-[0-9a-f]+$`)

// validateVolumeIDs accepts only IDs, not names. The new volume gets the name of the old one, and would be replaced again.
func validateVolumeIDs(_ manifest, value string) string {
	ids := splitList(value)
	hasInvalidID := slices.ContainsFunc(ids, func(id string) bool { return !volumeID.MatchString(id) })
	if len(ids) > 0 && !hasInvalidID {
		return ""
	}
	return strconv.Quote(value) + " is not a list of volume IDs such as vol-0a1b2c3d; copy the ID from quorate check, or remove the annotation"
}

const kopsVersion = "kops-version"

var kopsVersionSyntax = regexp.MustCompile(`^1\.\d+\.\d+$`)

func validateKopsVersion(_ manifest, value string) string {
	if kopsVersionSyntax.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is not a kops version; write one such as 1.36.2"
}

func validateBool(_ manifest, value string) string {
	if value == "true" || value == "false" {
		return ""
	}
	return strconv.Quote(value) + ` is neither "true" nor "false"`
}

// validateNotBlank requires some text, so that a later reader of the manifest learns why the annotation was set.
func validateNotBlank(_ manifest, value string) string {
	if strings.TrimSpace(value) == "" {
		return "it is empty; give a reason, or remove the annotation"
	}
	return ""
}

// PauseReason returns the trimmed value of quorate.dev/paused, or "" if the value does not pause the cluster.
func PauseReason(value string) string {
	value = strings.TrimSpace(value)
	if slices.Contains([]string{"false", "no", "off"}, strings.ToLower(value)) {
		return ""
	}
	return value
}

var annotationRules = []rule{
	{"annotations for Quorate are known and well-formed", annotationRule},
}

func annotationRule(m manifest, r *report) {
	checkAnnotations(m, m.Source, m.Metadata.Annotations, clusterAnnotations, r)
	for _, g := range m.groups {
		checkAnnotations(m, g.Source, g.Metadata.Annotations, groupAnnotations, r)
	}
}

// checkAnnotations reports the annotations of one document that are misspelt, obsolete, unknown or have an invalid value.
func checkAnnotations(m manifest, source kopsspec.Source, annotations map[string]string, known map[string]annotation, r *report) {
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix)
		if !hasPrefix {
			if corrected, isMisspelt := correctMisspeltPrefix(name, known); isMisspelt {
				r.errorf(source, `metadata.annotations["`+name+`"]`, "Quorate ignores this prefix; did you mean %s?", corrected)
			}
			continue
		}

		path := annotationPath(shortName)
		definition, isKnown := known[shortName]
		advice, isReplaced := replacedAnnotations[shortName]
		switch {
		case isReplaced:
			r.errorf(source, path, "this annotation was replaced by %s; remove it, and %s", confirm.Annotation, advice)
		case shortName == "scaling-schedule":
			r.errorf(source, path, "this annotation is no longer supported; remove it, and create scheduled actions on the Auto Scaling group yourself")
		case shortName == "bootstrap":
			r.warnf(source, path, "this annotation has no effect; remove it")
		case !isKnown:
			r.errorf(source, path, "%s", unknownAnnotationMessage(shortName, known))
		default:
			if problem := definition.validate(m, annotations[name]); problem != "" {
				r.errorf(source, path, "%s", problem)
			}
		}
	}
}

// correctMisspeltPrefix detects a known annotation under a wrong prefix, such as quorate.io or qourate.dev, and returns its
// correct name. It also detects "confirm" without any prefix.
func correctMisspeltPrefix(name string, known map[string]annotation) (corrected string, isMisspelt bool) {
	if name == confirmAnnotation {
		return confirm.Annotation, true
	}

	domain, rest, _ := strings.Cut(name, "/")
	label, _, _ := strings.Cut(domain, ".")
	_, exists := known[rest]
	_, isSimilar := kopsspec.SuggestName(label, slices.Values([]string{"quorate"}))
	return annotationPrefix + rest, exists && isSimilar && strings.HasPrefix(strings.ToLower(label), "q")
}

// annotationPath returns the YAML path of an annotation, given its name without the prefix.
func annotationPath(name string) string {
	return `metadata.annotations["` + annotationPrefix + name + `"]`
}

// unknownAnnotationMessage returns the error message for an unknown annotation, with a suggestion. Unknown annotations are
// errors, because a misspelt one would silently leave its policy unset.
func unknownAnnotationMessage(name string, known map[string]annotation) string {
	if _, isClusterAnnotation := clusterAnnotations[name]; isClusterAnnotation {
		return "it belongs on the Cluster; move it there"
	}
	if suggestion, ok := kopsspec.SuggestName(name, maps.Keys(known)); ok {
		return "there is no such annotation; did you mean " + annotationPrefix + suggestion + "?"
	}

	names := slices.Sorted(maps.Keys(known))
	return "there is no such annotation; write one of " + annotationPrefix + strings.Join(names, ", "+annotationPrefix)
}
