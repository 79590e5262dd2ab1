package desired

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/lists"
)

// annotationPrefix is the prefix of Quorate's annotations. Annotations with other prefixes are ignored.
const annotationPrefix = "quorate.dev/"

// An annotation defines one of Quorate's annotations. docs/reference/annotations.md is generated from these definitions.
type annotation struct {
	// validate returns a message that says what is wrong with a value and how to fix it, or "" if the value is valid.
	validate func(m manifest, value string) string
	// valueDoc documents the accepted values, in Markdown.
	valueDoc string
	// description documents the annotation's effect, in Markdown.
	description string
	// actsOnAWS is set if its effect depends on what AWS has, so that no comparison of two commits shows it.
	actsOnAWS bool
}

// clusterAnnotations and groupAnnotations are all annotations that Cluster and InstanceGroup documents
// may have, without the prefix.
var (
	clusterAnnotations = map[string]annotation{
		"deletion": {
			validate:    validateClusterName,
			valueDoc:    "the cluster's name",
			description: "Deletes the cluster and every resource it owns ([deleting a cluster](../how-to/delete-a-cluster.md))",
		},
		pausedAnnotation: {
			validate:    validateNotBlank,
			valueDoc:    "your reason for pausing; `false` does not pause",
			description: "Pauses the cluster. Quorate finishes replacing the current node and starts nothing new ([pausing](../how-to/pause-a-cluster.md))",
		},
		"prune": {
			validate:    validateBool,
			valueDoc:    "`true` (default), `false`",
			description: "Set to `false` to keep resources that you remove from the manifests",
			actsOnAWS:   true,
		},
		alarmsTopic: {
			validate:    validateTopicARN,
			valueDoc:    "the ARN of an SNS topic in the cluster's region",
			description: "Creates [CloudWatch alarms](#alarms) for the cluster that notify this topic",
		},

		confirmAnnotation: {
			validate: validateConfirmations,
			valueDoc: "IDs that a plan or a status prints, separated by commas: `drift-3fa2b81c90de`",
			description: "Confirms one action once, such as a restore, the retry of a halted rollout or the correction of drift. " +
				"An ID that matches nothing has no effect ([confirmations](../how-to/confirm-an-action.md))",
		},

		driftModes: {
			validate: validateDriftPolicy,
			valueDoc: "`fix` or `report`, optionally per risk class: `\"fix, rolling=report, destructive=report\"`",
			description: "Sets what Quorate does when AWS is changed outside Git ([drift](../how-to/correct-drift.md)). " +
				"Default: `fix`, unless the correction would leave fewer workers",
			actsOnAWS: true,
		},
		driftSchedule: {
			validate: validateDriftSchedule,
			valueDoc: "a cron expression: `\"CRON_TZ=Europe/Berlin */30 6-20 * * *\"`",
			description: "Sets when to check for drift. Times are in UTC unless you give a time zone. " +
				"Default: the service's `--drift` interval, ten minutes",
		},

		lifecycleOverrides: {
			validate: validateLifecycleOverrides,
			valueDoc: "a list, as for kops: `\"IAMRole=ExistsAndWarnIfChanges, SecurityGroupRule=Ignore\"`",
			description: "Marks resources that another team manages. Quorate only compares them, or ignores them " +
				"([ownership](../how-to/share-with-other-teams.md#leave-resources-to-another-team))",
			actsOnAWS: true,
		},
		removeUnmanaged: {
			validate: validateUnmanagedPatterns,
			valueDoc: "`exposed`, or names from the plan: `\"exposed, iam-role/nodes.* inlinePolicies[old]\"`",
			description: "Lists AWS resources that were added outside Git and that Quorate should remove. " +
				"`exposed` stands for all such security group rules that open SSH, the API or etcd. Default: none " +
				"([ownership](../how-to/share-with-other-teams.md#remove-something-that-is-unmanaged))",
			actsOnAWS: true,
		},

		verifyBackups: {
			validate: validateVerifyInterval,
			valueDoc: "`true` (every six hours), `false` (default), or an interval of at least 15 minutes: `\"1h\"`",
			description: "Has the service download the newest etcd backups, which hold all Secrets, " +
				"and test that they can be restored ([backups](../how-to/verify-backups.md))",
		},

		shareAnnotation: {
			validate: validateShares,
			valueDoc: "a list of `KIND=CLUSTER`: `\"instance-profile=green.example.com\"`",
			description: "Lets another cluster use something that belongs to this one " +
				"([sharing](../how-to/share-between-clusters.md#share-something-between-clusters))",
		},

		rollAt: {
			validate:    validateTimestamp,
			valueDoc:    "a timestamp: `\"2026-11-21T22:00:00Z\"`",
			description: "At that time, starts replacing all instances that were launched before it",
		},
		maxInstanceAge: {
			validate:    validateInstanceAge,
			valueDoc:    "a duration of at least 24 hours: `\"720h\"`",
			description: "Replaces instances older than this with a normal rolling update",
		},
		readyWithin: {
			validate: validateReadyWithin,
			valueDoc: "a duration of at least five minutes: `\"20m\"`",
			description: "Sets how long a rollout waits for a new instance, " +
				"a failing pod or a failing check to become healthy before it halts. Default: 15 minutes, as in kops",
		},
		parallelGroups: {
			validate:    validateGroupCount,
			valueDoc:    "a number: `\"3\"`",
			description: "Sets how many worker groups are updated at once, after the first new node is healthy. Default: all that set no pace together, and the others one at a time",
		},
		ignoreHealth: {
			validate: validateHealthSubjects,
			valueDoc: "a list: `\"kube-system/DaemonSet/cilium, check/error-rate\"`",
			description: "Lists workloads, instances, addons and checks that may fail without stopping a rollout or holding the " +
				"change back from later environments. Add `bake` to skip the wait after the first new node " +
				"([health](../concepts/rolling-updates.md#health-checks))",
		},
		upgradeStepVersions: {
			validate: validateUpgradeSteps,
			valueDoc: "versions: `\"1.32.9,1.33.5\"`",
			description: "Sets the intermediate versions of an upgrade across several Kubernetes minor versions. " +
				"Default: the patch versions that the kops channel recommends",
			actsOnAWS: true,
		},

		replaceVolume: {
			validate: validateVolumeIDs,
			valueDoc: "ids: `\"vol-0a1b2c3d\"`",
			description: "Gives the etcd member on this volume a new, empty one, which it fills from the other members. " +
				"It acts once, and keeps the old volume ([replace an etcd member](../how-to/replace-an-etcd-member.md))",
			actsOnAWS: true,
		},
		restoreAnnotation: {
			validate: validateRestore,
			valueDoc: "a backup of etcd main, or a time: `\"2026-11-21T22:00:00Z\"`",
			description: "Restores etcd from that backup, or from the last one before that time. It needs a confirmation " +
				"([restoring](../how-to/restore-etcd.md))",
			actsOnAWS: true,
		},
		rotateKeys: {
			validate:    validateRotation,
			valueDoc:    "any new word, optionally with keysets: `\"2027-01\"`, `\"2027-01:kubernetes-ca,service-account\"`",
			description: "Rotates all keysets, or the named ones, once ([rotating keys](../how-to/rotate-keys.md))",
		},
		allowDowntime: {
			validate: validateBool,
			valueDoc: "`true`, `false` (default)",
			description: "Lets Quorate take the API and etcd down, either to [stop the cluster](../how-to/stop-a-cluster.md) or to " +
				"replace its only control-plane node. It has no effect on rollouts with several control-plane nodes",
		},
		cloudOnly: {
			validate: validateBool,
			valueDoc: "`true`, `false` (default)",
			description: "Lets Quorate terminate workers undrained if it has no [access to " +
				"Kubernetes](../how-to/access-kubernetes.md), like `kops rolling-update cluster --cloudonly`",
		},
		refreshImage: {
			validate:    validateNotBlank,
			valueDoc:    "any new text: `\"CVE-2026-1234\"`",
			description: "Resolves the image name of every group to an AMI again, once ([images](../how-to/update-node-images.md))",
			actsOnAWS:   true,
		},
		followImage: {
			validate: validateBool,
			valueDoc: "`true`, `false` (default)",
			description: "Rolls out newer images without a commit. The maintenance windows in `quorate.yaml` still apply " +
				"([images](../how-to/update-node-images.md))",
		},
		kopsVersion: {
			validate: validateKopsVersion,
			valueDoc: "a version: `1.36.2`",
			description: "Moves the cluster to this kops version, which must be [installed](../how-to/install-kops.md). " +
				"Default: the cluster keeps its current version",
		},
		snapshotMaxAge: {
			validate: validateSnapshotAge,
			valueDoc: "a duration from five minutes to 24 hours: `\"1h\"`",
			description: "Sets how recent the etcd snapshot must be before a control-plane node is replaced. Default: 30 minutes " +
				"([restoring](../how-to/restore-etcd.md))",
		},
		defragThreshold: {
			validate: validateDefragThreshold,
			valueDoc: "a percentage from 1 to 90, `\"50\"` by default, or `\"off\"`",
			description: "Defragments an etcd member when its database reaches this share of the quota, " +
				"and a quarter of it is unused ([etcd maintenance](../how-to/keep-etcd-from-filling-up.md))",
		},
		defragSchedule: {
			validate: validateDefragSchedule,
			valueDoc: "a cron expression: `\"0 3 * * SUN\"`",
			description: "Also defragments etcd at these times, if a maintenance window is open. " +
				"Times are in UTC unless you give a time zone. Default: never",
		},
	}
	groupAnnotations = map[string]annotation{
		cpuTarget: {
			validate:    validateCPUTarget,
			valueDoc:    "a percentage above 0, up to 100: `\"60\"`",
			description: "Has AWS scale the group between `minSize` and `maxSize` to keep average CPU usage near this value",
		},
		drainForceAfter: {
			validate: validateDrainTimeout,
			valueDoc: "a duration of at least five minutes: `\"2h\"`",
			description: "If a drain takes longer than this, deletes the remaining pods regardless of their PodDisruptionBudgets, " +
				"and stops waiting for those that do not terminate. Default: never",
		},
		drainUnmanaged: {
			validate:    validateBool,
			valueDoc:    "`true`, `false` (default)",
			description: "Lets a drain delete pods that have no controller to recreate them",
		},
		rollAt: {
			validate:    validateTimestamp,
			valueDoc:    "as on the Cluster",
			description: "Applies to this group only. A value on the Cluster also applies",
		},
		maxInstanceAge: {
			validate:    validateInstanceAge,
			valueDoc:    "as on the Cluster",
			description: "Applies to this group only",
		},
		readyWithin: {
			validate:    validateReadyWithin,
			valueDoc:    "as on the Cluster",
			description: "Applies to this group only",
		},
		refreshImage: {
			validate:    validateNotBlank,
			valueDoc:    "as on the Cluster",
			description: "Applies to this group only. A value on the Cluster also applies",
		},
		followImage: {
			validate:    validateBool,
			valueDoc:    "as on the Cluster",
			description: "Applies to this group only",
		},
		allowDowntime: {
			validate:    validateBool,
			valueDoc:    "as on the Cluster",
			description: "Has the same effect when set on the group of the only control-plane node",
		},
	}
)

// ListEditedInstructions returns the annotations that differ between two versions of a cluster, and whose effect depends on what AWS has.
// For example, the end of quorate.dev/prune: "false" deletes whatever earlier commits have left behind.
func ListEditedInstructions(before, after Cluster) []string {
	return slices.DeleteFunc(ListEditedAnnotations(before.Annotations(), after.Annotations()), func(key string) bool {
		return !clusterAnnotations[strings.TrimPrefix(key, annotationPrefix)].actsOnAWS
	})
}

// ListEditedAnnotations returns the sorted names that differ, in any manifest, between two results of [Cluster.Annotations].
func ListEditedAnnotations(before, after map[string]map[string]string) (keys []string) {
	for _, owner := range lists.UnionKeys(before, after) {
		for _, key := range lists.UnionKeys(before[owner], after[owner]) {
			if before[owner][key] != after[owner][key] {
				keys = append(keys, key)
			}
		}
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}

// annotationValue returns the value of an annotation of the Cluster document, given its name without the prefix.
func (m manifest) annotationValue(name string) string {
	return m.Metadata.Annotations[annotationPrefix+name]
}

// validateClusterName requires the value to be the cluster's own name. That way, a quorate.dev/deletion that is copied along
// with a manifest cannot delete another cluster.
func validateClusterName(m manifest, value string) string {
	if value == m.Name() {
		return ""
	}
	return fmt.Sprintf("%q is not the name of this cluster; "+
		"to delete the cluster and all its resources write %q, to keep it remove the annotation", value, m.Name())
}

// splitList splits a value at commas and white space. It returns nil if there are no items.
func splitList(value string) []string {
	items := strings.FieldsFunc(value, func(c rune) bool { return c == ',' || unicode.IsSpace(c) })
	if len(items) == 0 {
		return nil
	}
	return items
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

func annotationRule(m manifest, r *report) {
	checkAnnotations(m, m.Source, m.Metadata.Annotations, clusterAnnotations, r)
	checkLabels(m.Source, m.Metadata.Labels, r)
	for _, g := range m.groups {
		checkAnnotations(m, g.Source, g.Metadata.Annotations, groupAnnotations, r)
		checkLabels(g.Source, g.Metadata.Labels, r)
	}
}

// checkLabels reports the annotations that one document has among its labels, where they would have no effect.
func checkLabels(source kopsspec.Source, labels map[string]string, r *report) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix)
		_, isForCluster := clusterAnnotations[shortName]
		_, isForGroup := groupAnnotations[shortName]
		if hasPrefix && (isForCluster || isForGroup) {
			r.errorf(source, kopsspec.JoinYAMLPath("metadata.labels", name), "it belongs under metadata.annotations; move it there")
		}
	}
}

// checkAnnotations reports the annotations of one document that are unknown or have an invalid value. Misspelled ones
// have already been reported and corrected; see [decodeFiles].
func checkAnnotations(m manifest, source kopsspec.Source, annotations map[string]string, known map[string]annotation, r *report) {
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix)
		if !hasPrefix {
			continue
		}

		path := annotationPath(shortName)
		definition, isKnown := known[shortName]
		if !isKnown {
			r.errorf(source, path, "%s", unknownAnnotationMessage(shortName, known))
		} else if problem := definition.validate(m, annotations[name]); problem != "" {
			r.errorf(source, path, "%s", problem)
		}
	}
}

// annotationPath returns the YAML path of an annotation, given its name without the prefix.
func annotationPath(name string) string {
	return `metadata.annotations["` + annotationPrefix + name + `"]`
}

// unknownAnnotationMessage returns the error message for an unknown annotation. Unknown annotations are errors, because a
// misspelled one would silently leave its policy unset.
func unknownAnnotationMessage(name string, known map[string]annotation) string {
	if _, isClusterAnnotation := clusterAnnotations[name]; isClusterAnnotation {
		return "it belongs on the Cluster; move it there"
	}
	if _, isGroupAnnotation := groupAnnotations[name]; isGroupAnnotation {
		return "it belongs on an InstanceGroup; move it there"
	}

	names := slices.Sorted(maps.Keys(known))
	return "there is no such annotation; write one of " + annotationPrefix + strings.Join(names, ", "+annotationPrefix)
}
