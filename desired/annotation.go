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

// annotationPrefix marks the annotations that are meant for Quorate. Those of other tools are theirs.
const annotationPrefix = "quorate.dev/"

// An annotation is one row of docs/reference/annotations.md, with its check.
type annotation struct {
	// check says what is wrong with a value and what to write; empty for a good one.
	check       func(m manifest, value string) string
	value, does string
}

// clusterAnnotations and groupAnnotations are all annotations that Cluster and InstanceGroup documents
// may have, without the prefix.
var (
	clusterAnnotations = map[string]annotation{
		"deletion":  {isOwnName, "the cluster's name", "Deletes the cluster and every resource it owns ([deleting a cluster](#deleting-a-cluster))"},
		"paused":    {isSentence, "your reason for pausing; `false` does not pause", "Pauses the cluster. Quorate finishes replacing the current node and starts nothing new ([pausing](#pausing))"},
		"prune":     {isBool, "`true` (default), `false`", "Set to `false` to keep resources that you remove from the manifests"},
		alarmsTopic: {isTopic, "the ARN of an SNS topic in the cluster's region", "Creates [CloudWatch alarms](#alarms) for the cluster that notify this topic"},

		confirmAnnotation: {isConfirmations, "IDs that a plan or a status prints, separated by commas: `drift-3fa2b81c90de`",
			"Confirms one action once, such as a restore, the retry of a halted rollout or the correction of drift. An ID that matches nothing has no effect ([confirmations](../how-to/confirm-an-action.md))"},

		driftModes: {isDriftPolicy, "`fix` (default) or `report`, optionally per risk class: `\"fix, rolling=report, destructive=report\"`",
			"Sets what Quorate does when AWS is changed outside Git ([drift](../how-to/correct-drift.md))"},
		driftSchedule: {isDriftSchedule, "a cron expression: `\"CRON_TZ=Europe/Berlin */30 6-20 * * *\"`",
			"Sets when to check for drift. Times are in UTC unless you give a time zone. Default: the service's `--drift` interval, ten minutes"},

		lifecycleOverrides: {isLifecycleOverrides, "a list, as for kops: `\"IAMRole=ExistsAndWarnIfChanges, SecurityGroupRule=Ignore\"`",
			"Marks resources that another team manages. Quorate only compares them, or ignores them ([ownership](../how-to/share-a-cluster.md#leave-resources-to-another-team))"},
		removeUnmanaged: {isUnmanagedPatterns, "`exposed`, or names from the plan: `\"exposed, iam-role/nodes.* inlinePolicies[old]\"`",
			"Lists AWS resources that were added outside Git and that Quorate should remove. `exposed` stands for all such security group rules that open SSH, the API or etcd. Default: none ([ownership](../how-to/share-a-cluster.md#remove-something-that-is-unmanaged))"},

		verifyBackups: {isVerifyInterval, "`true` (every six hours), `false` (default), or an interval of at least 15 minutes: `\"1h\"`",
			"Has the service download the newest etcd backups, which hold all Secrets, and test that they can be restored ([backups](../how-to/verify-backups.md))"},

		share: {isShares, "a list of `KIND=CLUSTER`: `\"instance-profile=green.example.com\"`",
			"lets another cluster use something that belongs to this one ([sharing](../how-to/share-a-cluster.md#share-something-between-clusters))"},

		rollAt: {isMoment, "a timestamp: `\"2026-11-21T22:00:00Z\"`", "At that time, starts replacing all instances that were launched before it"},
		maxInstanceAge: {isAge, "a duration of at least 24 hours: `\"720h\"`",
			"Replaces instances older than this with a normal rolling update"},
		readyWithin: {isRecoveryTime, "a duration of at least five minutes: `\"20m\"`",
			"Sets how long a rollout waits for a new instance, a failing pod or a failing check to become healthy before it halts. Default: 15 minutes, as in kops"},
		parallelGroups: {isGroupCount, "a number: `\"3\"`", "Sets how many worker groups are updated at once, after the first new node is healthy. Default: one, as in kops"},
		ignoreHealth: {isHealthSubjects, "a list: `\"kube-system/DaemonSet/cilium, check/error-rate\"`",
			"Lists workloads, instances, addons and checks that may fail without stopping a rollout or holding the change back from later environments. Add `bake` to skip the wait after the first new node ([health](../how-to/protect-workloads.md))"},
		upgradeStepVersions: {isUpgradeSteps, "versions: `\"1.32.9,1.33.5\"`",
			"Sets the intermediate versions of an upgrade across several Kubernetes minor versions. Default: the patch versions that the kops channel recommends"},

		replaceVolume: {isVolumeIDs, "ids: `\"vol-0a1b2c3d\"`",
			"Gives the etcd member on this volume a new, empty one, which it fills from the other members. It acts once, and keeps the old volume ([replace an etcd member](../how-to/replace-an-etcd-member.md))"},
		restoreAnnotation: {isRestore, "a backup of etcd main, or a time: `\"2026-11-21T22:00:00Z\"`",
			"Restores etcd from that backup, or from the last one before that time. It needs a confirmation ([restoring](../how-to/restore-etcd.md))"},
		allowDowntime: {isBool, "`true`, `false` (default)",
			"Lets Quorate take the API and etcd down, either to [stop the cluster](../how-to/scale-to-zero.md) or to replace its only control-plane node. It has no effect on rollouts with several control-plane nodes"},
		cloudOnly: {isBool, "`true`, `false` (default)",
			"Lets Quorate terminate workers undrained if it has no [access to Kubernetes](../how-to/access-kubernetes.md), like `kops rolling-update cluster --cloudonly`"},
		refreshImage: {isSentence, "any new text: `\"CVE-2026-1234\"`", "Resolves the image name of every group to an AMI again, once ([images](../how-to/update-images.md))"},
		followImage:  {isBool, "`true`, `false` (default)", "Rolls out newer images without a commit. The maintenance windows and approvals in `quorate.yaml` still apply ([images](../how-to/update-images.md))"},
		kopsVersion: {isKopsVersion, "a version: `1.36.2`",
			"Moves the cluster to this kops version, which must be [installed](../how-to/install-kops.md). Default: the cluster keeps its current version"},
		snapshotMaxAge: {isSnapshotAge, "a duration from five minutes to 24 hours: `\"1h\"`",
			"Sets how recent the etcd snapshot must be before a control-plane node is replaced. Default: 30 minutes ([restoring](../how-to/restore-etcd.md))"},
		defragThreshold: {isDefragThreshold, "a percentage from 1 to 90, `\"50\"` by default, or `\"off\"`",
			"Defragments an etcd member when its database reaches this share of the quota, and a quarter of it is unused ([etcd maintenance](../how-to/maintain-etcd.md))"},
		defragSchedule: {isDefragSchedule, "a cron expression: `\"0 3 * * SUN\"`",
			"Also defragments etcd at these times, if a maintenance window is open. Times are in UTC unless you give a time zone. Default: never"},
	}
	groupAnnotations = map[string]annotation{
		cpuTarget: {isCPUTarget, "a percentage above 0, up to 100: `\"60\"`",
			"Has AWS scale the group between `minSize` and `maxSize` to keep average CPU usage near this value"},
		drainForceAfter: {isDrainTime, "a duration of at least five minutes: `\"2h\"`",
			"If a drain takes longer than this, deletes the remaining pods regardless of their PodDisruptionBudgets, and stops waiting for those that do not terminate. Default: never"},
		drainUnmanaged:  {isBool, "`true`, `false` (default)", "Lets a drain delete pods that have no controller to recreate them"},
		scalingSchedule: {isScalingSchedule, "entries, one per line or separated by `;`", "Has AWS change the group's minimum and maximum size on a [schedule](#schedules)"},
		rollAt:          {isMoment, "as on the Cluster", "Applies to this group only. A value on the Cluster also applies"},
		maxInstanceAge:  {isAge, "as on the Cluster", "Applies to this group only"},
		readyWithin:     {isRecoveryTime, "as on the Cluster", "Applies to this group only"},
		refreshImage:    {isSentence, "as on the Cluster", "Applies to this group only. A value on the Cluster also applies"},
		followImage:     {isBool, "as on the Cluster", "Applies to this group only"},
		allowDowntime:   {isBool, "as on the Cluster", "Has the same effect when set on the group of the only control-plane node"},
	}
)

// Policy is how a cluster is to be managed, as the annotations of its Cluster document say.
type Policy struct {
	// Deletion orders the end of the cluster: quorate.dev/deletion, whose value must be the
	// cluster's name.
	Deletion bool
	// Stopped says that all control-plane groups are at zero, with quorate.dev/allow-downtime.
	Stopped bool
	// Prune removes what is the cluster's own and no longer wanted: quorate.dev/prune, true unless it
	// is written "false".
	Prune bool
	// Paused is why nothing more is to be begun: quorate.dev/paused. What is in progress comes to its
	// next safe point.
	Paused string
	// VerifyBackups is how often backups are verified; zero for never: quorate.dev/verify-backups.
	VerifyBackups time.Duration
	// Drift is what is done about differences that appear after the commit was applied:
	// quorate.dev/drift.
	Drift DriftPolicy
	// DriftSchedule is a cron line that says when to check for them, after CRON_TZ=… if it has a time
	// zone: quorate.dev/drift-schedule. Empty means the service's own.
	DriftSchedule string
	// KopsVersion is the version of kops that the cluster is to come to, as in 1.36.2: quorate.dev/kops-version.
	// Empty means the one that last wrote its state store.
	KopsVersion string
	// ReplaceVolumes are the ids of etcd volumes whose members are to get empty ones: quorate.dev/replace-volume.
	ReplaceVolumes []string
	// Restore is quorate.dev/restore.
	Restore RestoreRequest
	// Restoring says that a restore is about to start or in progress. It comes from a plan, so manifests never set it.
	Restoring bool
	// Confirm has the IDs of quorate.dev/confirm, and of --confirm.
	Confirm []string
	// Lifecycles say which resources belong to others: quorate.dev/lifecycle-overrides.
	Lifecycles topology.LifecycleOverrides
	// RemoveUnmanaged has "exposed", or patterns for the names of unmanaged items: quorate.dev/remove-unmanaged.
	RemoveUnmanaged []string
	// Etcd is how etcd is kept within its quota.
	Etcd EtcdPolicy
}

// policy reads annotations that the rules have found to be well-formed.
func (m manifest) policy() Policy {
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

// isOwnName asks for the whole name: what ends a cluster must not be copied along with a manifest.
func isOwnName(m manifest, value string) string {
	if value == m.Name() {
		return ""
	}
	return strconv.Quote(value) + " is not the name of this cluster; to delete the cluster and all its resources write " + strconv.Quote(m.Name()) + ", to keep it remove the annotation"
}

func splitList(value string) []string {
	return append([]string(nil), strings.FieldsFunc(value, func(c rune) bool { return c == ',' || unicode.IsSpace(c) })...)
}

const replaceVolume = "replace-volume"

var volumeID = regexp.MustCompile(`^vol-[0-9a-f]+$`)

// isVolumeIDs takes no names: the new volume has the same one, and would be replaced again.
func isVolumeIDs(_ manifest, value string) string {
	if all := splitList(value); len(all) > 0 && !slices.ContainsFunc(all, func(id string) bool { return !volumeID.MatchString(id) }) {
		return ""
	}
	return strconv.Quote(value) + " is not a list of volume IDs such as vol-0a1b2c3d; copy the ID from quorate check, or remove the annotation"
}

const kopsVersion = "kops-version"

var releaseOfKops = regexp.MustCompile(`^1\.\d+\.\d+$`)

func isKopsVersion(_ manifest, value string) string {
	if releaseOfKops.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is not a kops version; write one such as 1.36.2"
}

func isBool(_ manifest, value string) string {
	if value == "true" || value == "false" {
		return ""
	}
	return strconv.Quote(value) + ` is neither "true" nor "false"`
}

// isSentence asks for words: who finds the annotation a week later wants to know why.
func isSentence(_ manifest, value string) string {
	if strings.TrimSpace(value) == "" {
		return "it is empty; give a reason, or remove the annotation"
	}
	return ""
}

// PauseReason reads the value of quorate.dev/paused. It is empty if the value does not pause the cluster.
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

func checkAnnotations(m manifest, s kopsspec.Source, written map[string]string, known map[string]annotation, r *report) {
	for _, name := range slices.Sorted(maps.Keys(written)) {
		ours, isOurs := strings.CutPrefix(name, annotationPrefix)
		if !isOurs {
			if meant, is := misspeltPrefix(name, known); is {
				r.errorf(s, `metadata.annotations["`+name+`"]`, "Quorate ignores this prefix; did you mean %s?", meant)
			}
			continue
		}
		path := annotationPath(ours)
		a, found := known[ours]
		if advice, replaced := replacedAnnotations[ours]; replaced {
			r.errorf(s, path, "this annotation was replaced by %s; remove it, and %s", confirm.Annotation, advice)
		} else if ours == "bootstrap" {
			r.warnf(s, path, "this annotation has no effect; remove it")
		} else if !found {
			r.errorf(s, path, "%s", unknownAnnotation(ours, known))
		} else if complaint := a.check(m, written[name]); complaint != "" {
			r.errorf(s, path, "%s", complaint)
		}
	}
}

// misspeltPrefix finds one of our annotations under a prefix such as quorate.io or qourate.dev.
func misspeltPrefix(name string, known map[string]annotation) (meant string, is bool) {
	if name == confirmAnnotation {
		return confirm.Annotation, true
	}
	domain, rest, _ := strings.Cut(name, "/")
	label, _, _ := strings.Cut(domain, ".")
	_, exists := known[rest]
	_, near := kopsspec.Nearest(label, slices.Values([]string{"quorate"}))
	return annotationPrefix + rest, exists && near && strings.HasPrefix(strings.ToLower(label), "q")
}

func annotationPath(name string) string {
	return `metadata.annotations["` + annotationPrefix + name + `"]`
}

// unknownAnnotation refuses rather than ignores: a policy that was misspelt is a policy that is missing.
func unknownAnnotation(name string, known map[string]annotation) string {
	if _, isClusters := clusterAnnotations[name]; isClusters {
		return "it belongs on the Cluster; move it there"
	}
	if meant, ok := kopsspec.Nearest(name, maps.Keys(known)); ok {
		return "there is no such annotation; did you mean " + annotationPrefix + meant + "?"
	}
	names := slices.Sorted(maps.Keys(known))
	return "there is no such annotation; write one of " + annotationPrefix + strings.Join(names, ", "+annotationPrefix)
}
