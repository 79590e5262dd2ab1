package desired

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/topology"
)

// annotationPrefix marks the annotations that are meant for Quorate. Those of other tools are theirs.
const annotationPrefix = "quorate.dev/"

// An annotation is one row of docs/annotations.md, with its check.
type annotation struct {
	// check says what is wrong with a value and what to write; empty for a good one.
	check       func(m manifest, value string) string
	value, does string
}

// clusterAnnotations and groupAnnotations are all annotations that Cluster and InstanceGroup documents
// may have, without the prefix.
var (
	clusterAnnotations = map[string]annotation{
		"deletion":  {isOwnName, "the cluster's name", "the cluster and all that it owns is deleted"},
		"paused":    {isSentence, "the reason", "nothing more is begun; what is in progress goes on to its next safe point"},
		"prune":     {isBool, "`true` (default), `false`", "whether resources of the cluster that are no longer wanted are removed"},
		"resume":    {isSentence, "any new text", "a roll that halted goes on"}, // any new text changes the digest, which ends a halt
		alarmsTopic: {isTopic, "the ARN of an SNS topic in the cluster's region", "the cluster gets CloudWatch alarms, which notify this topic"},

		confirmPlan: {isPlanID, "the id that `quorate plan` prints: `\"3f9a0c51be72\"`",
			"the service may carry out the first plan of an adopted cluster, although it removes or replaces something. It confirms no other plan, and can be removed afterwards ([adopting](adopting.md))"},

		driftModes: {isDriftPolicy, "`fix` (default), `ask`, `report`, and classes: `\"fix, rolling=ask, destructive=report\"`",
			"what is done about drift: differences that appear after a commit was applied ([drift](drift.md))"},
		driftSchedule: {isDriftSchedule, "a cron line: `\"CRON_TZ=Europe/Berlin */30 6-20 * * *\"`",
			"when to check for drift, in UTC without a time zone; the default is the service's `--drift`, every ten minutes"},
		correctDrift: {isSentence, "the number of a drift status, or any new text",
			"the number corrects the drift that it stands for, once; any other text corrects all drift ([drift](drift.md))"},

		overridePreflight: {isPreflightID, "the id that a refused plan prints: `\"3fa94c07b1d2\"`",
			"refusals of the preflight become warnings, until anything else in the manifests changes ([preflight](preflight.md))"},
		lifecycleOverrides: {isLifecycleOverrides, "a list, as for kops: `\"IAMRole=ExistsAndWarnIfChanges, SecurityGroupRule=Ignore\"`",
			"which resources belong to others, so that Quorate only compares them, or ignores them ([ownership](ownership.md#leave-resources-to-another-team))"},
		removeUnmanaged: {isUnmanagedPatterns, "`exposed`, or names from the plan: `\"exposed, iam-role/nodes.* inlinePolicies[old]\"`",
			"which unmanaged resources Quorate removes; without it, none ([ownership](ownership.md#remove-something-that-is-unmanaged))"},

		rollAt: {isMoment, "a time: `\"2026-11-21T22:00:00Z\"`", "from then on, all instances launched before it are replaced"},
		maxInstanceAge: {isAge, "a time of at least 24 hours: `\"720h\"`",
			"older instances are replaced, one after another as in every roll"},
		readyWithin: {isRecoveryTime, "a time of at least five minutes: `\"20m\"`",
			"how long a new instance, or a pod or check that fails, may take to become healthy before its roll halts; without it 15 minutes, as with kops"},
		parallelGroups: {isGroupCount, "a number: `\"3\"`", "how many worker groups roll at once after the first new node has passed; without it one, as with kops"},
		ignoreHealth: {isHealthSubjects, "a list: `\"kube-system/DaemonSet/cilium, check/error-rate\"`",
			"workloads, instances, addons and checks whose failure does not stop a rollout or a promotion; `bake` skips the bake time ([health](rollout-health.md))"},
		upgradeStepVersions: {isUpgradeSteps, "versions: `\"1.32.9,1.33.5\"`",
			"the versions on the way of an upgrade over several minor versions of Kubernetes, instead of the patches that kops's channel recommends"},
		lost: {isLost, "ids: `\"vol-0a1b2c3d\"`",
			"what is gone for good and may be made again: an etcd volume, or the VPC of a cluster that is to be built again. The status that refuses to make it names the id ([restoring](restoring.md))"},

		allowDowntime: {isBool, "`true`, `false` (default)",
			"whether the API and etcd may go down: to [stop the cluster](stopping.md), or to replace its only control-plane node. It changes nothing about the rollout of several control-plane nodes"},
		refreshImage: {isSentence, "any new text: `\"CVE-2026-1234\"`", "the image names of all groups are resolved again, once ([images](images.md))"},
		followImage:  {isBool, "`true`, `false` (default)", "whether a newer image is rolled out without a commit, within the windows and approvals of `quorate.yaml` ([images](images.md))"},
		kopsVersion: {isKopsVersion, "a version: `1.36.2`",
			"the cluster changes to that version of kops, which must be [installed](kops-versions.md); without it the cluster stays with the version that it has"},
		snapshotMaxAge: {isSnapshotAge, "a time from five minutes to 24 hours: `\"1h\"`",
			"how old the snapshot of etcd may be when a control-plane node is replaced; without it 30 minutes ([restoring](restoring.md))"},
		switchNetwork: {isOwnNetwork, "the name of the network plugin in `networking`: `calico`",
			"the cluster may change from another plugin to this one. Meanwhile, pods on old and on new instances cannot reach each other"},
	}
	groupAnnotations = map[string]annotation{
		cpuTarget: {isCPUTarget, "a percentage above 0, up to 100: `\"60\"`",
			"AWS moves the group's capacity between `minSize` and `maxSize` so that the average CPU of its instances stays near this"},
		drainForceAfter: {isDrainTime, "a time of at least five minutes: `\"2h\"`",
			"how long an instance may be drained before the pods that are left are deleted against their PodDisruptionBudgets; without it, never"},
		drainUnmanaged:  {isBool, "`true`, `false` (default)", "whether a drain may delete pods that no controller would make again"},
		scalingSchedule: {isScalingSchedule, "entries, one per line or separated by `;`", "AWS sets the group's bounds at these times"},
		rollAt:          {isMoment, "as on the Cluster", "the same, for this group; the cluster's counts, too"},
		maxInstanceAge:  {isAge, "as on the Cluster", "the same, for this group"},
		readyWithin:     {isRecoveryTime, "as on the Cluster", "the same, for this group"},
		refreshImage:    {isSentence, "as on the Cluster", "the same, for this group; the cluster's counts, too"},
		followImage:     {isBool, "as on the Cluster", "the same, for this group"},
		allowDowntime:   {isBool, "as on the Cluster", "the same, on the instance group of the only control-plane node"},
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
	// Drift is what is done about differences that appear after the commit was applied:
	// quorate.dev/drift.
	Drift DriftPolicy
	// DriftSchedule is a cron line that says when to check for them, after CRON_TZ=… if it has a time
	// zone: quorate.dev/drift-schedule. Empty means the service's own.
	DriftSchedule string
	// Network is the network plugin that may take the place of another one: quorate.dev/switch-network.
	Network string
	// KopsVersion is the version of kops that the cluster is to come to, as in 1.36.2: quorate.dev/kops-version.
	// Empty means the one that last wrote its state store.
	KopsVersion string
	// Lost are the ids of what is gone for good, so that it may be made anew: etcd volumes, or the VPC of a cluster
	// that is to be founded again: quorate.dev/lost. A volume whose id is unknown goes by its name.
	Lost []string
	// Answer is the number of the drift that is to be put back: quorate.dev/correct-drift, where it is one.
	Answer string
	// ConfirmedPlan is the id of the first plan that may be carried out: quorate.dev/confirm-plan.
	ConfirmedPlan string
	// Lifecycles say which resources belong to others: quorate.dev/lifecycle-overrides.
	Lifecycles topology.LifecycleOverrides
	// RemoveUnmanaged has "exposed", or patterns for the names of unmanaged items: quorate.dev/remove-unmanaged.
	RemoveUnmanaged []string
}

// policy reads annotations that the rules have found to be well-formed.
func (m manifest) policy() Policy {
	_, deletion := m.Metadata.Annotations[annotationPrefix+"deletion"]
	overrides, _ := ParseLifecycleOverrides(m.Metadata.Annotations[LifecycleAnnotation])
	return Policy{
		Deletion: deletion,
		Stopped:  m.isStopped(),
		Prune:    m.Metadata.Annotations[annotationPrefix+"prune"] != "false",
		Paused:   strings.TrimSpace(m.Metadata.Annotations[annotationPrefix+"paused"]),

		Drift:         DriftPolicy(m.Metadata.Annotations[annotationPrefix+driftModes]),
		DriftSchedule: m.Metadata.Annotations[annotationPrefix+driftSchedule],
		Network:       m.Metadata.Annotations[annotationPrefix+switchNetwork],
		KopsVersion:   m.Metadata.Annotations[annotationPrefix+kopsVersion],
		Lost:          splitList(m.Metadata.Annotations[annotationPrefix+lost]),
		Answer:        answer(m.Cluster),
		ConfirmedPlan: m.Metadata.Annotations[annotationPrefix+confirmPlan],

		Lifecycles:      overrides,
		RemoveUnmanaged: splitPatterns(m.Metadata.Annotations[annotationPrefix+removeUnmanaged]),
	}
}

// isOwnName asks for the whole name: what ends a cluster must not be copied along with a manifest.
func isOwnName(m manifest, value string) string {
	if value == m.Name() {
		return ""
	}
	return strconv.Quote(value) + " is not the name of this cluster; to delete the cluster and all that it owns write " + strconv.Quote(m.Name()) + ", to keep it remove the annotation"
}

const confirmPlan = "confirm-plan"

var planID = regexp.MustCompile(`^[0-9a-f]{12}$`)

func isPlanID(_ manifest, value string) string {
	if planID.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is not the id of a plan; copy the line that quorate plan prints, or remove the annotation"
}

const switchNetwork = "switch-network"

// isOwnNetwork asks for the name, so that a consent that is left over does not stand for the next switch.
func isOwnNetwork(m manifest, value string) string {
	if plugin := m.plugin(); value != plugin {
		return fmt.Sprintf("%q is not the network plugin of this cluster; write %q, or remove the annotation", value, plugin)
	}
	return ""
}

const lost = "lost"

func splitList(value string) []string {
	return append([]string(nil), strings.FieldsFunc(value, func(c rune) bool { return c == ',' || unicode.IsSpace(c) })...)
}

var lostID = regexp.MustCompile(`^((vpc|vol)-[0-9a-f]+|[^.]+\.etcd-[^.]+\..+)$`)

func isLost(_ manifest, value string) string {
	all := splitList(value)
	if wrong := slices.IndexFunc(all, func(id string) bool { return !lostID.MatchString(id) }); wrong >= 0 {
		return strconv.Quote(all[wrong]) + " is neither the id of a VPC or a volume nor the name of an etcd volume; write what the refusal names"
	}
	if len(all) == 0 {
		return "it names nothing; write what the refusal names, or remove the annotation"
	}
	return ""
}

const kopsVersion = "kops-version"

var releaseOfKops = regexp.MustCompile(`^1\.\d+\.\d+$`)

func isKopsVersion(_ manifest, value string) string {
	if releaseOfKops.MatchString(value) {
		return ""
	}
	return strconv.Quote(value) + " is no version of kops; write one such as 1.36.2"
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
		return "it says nothing; write why, or remove the annotation"
	}
	return ""
}

var annotationRules = []rule{
	{"annotations for Quorate are known and well-formed", annotationRule},
}

func annotationRule(m manifest, r *report) {
	checkAnnotations(m, m.Source, m.Metadata.Annotations, clusterAnnotations, r)
	warnOfExpiredOverride(m, r)
	for _, g := range m.groups {
		checkAnnotations(m, g.Source, g.Metadata.Annotations, groupAnnotations, r)
	}
}

func checkAnnotations(m manifest, s kopsspec.Source, written map[string]string, known map[string]annotation, r *report) {
	for _, name := range slices.Sorted(maps.Keys(written)) {
		ours, isOurs := strings.CutPrefix(name, annotationPrefix)
		if !isOurs {
			continue
		}
		path := annotationPath(ours)
		a, found := known[ours]
		if ours == "bootstrap" {
			r.warnf(s, path, "this annotation has no effect; remove it")
		} else if !found {
			r.errorf(s, path, "%s", unknownAnnotation(ours, known))
		} else if complaint := a.check(m, written[name]); complaint != "" {
			r.errorf(s, path, "%s", complaint)
		}
	}
}

func annotationPath(name string) string {
	return `metadata.annotations["` + annotationPrefix + name + `"]`
}

// unknownAnnotation refuses rather than ignores: a policy that was misspelt is a policy that is missing.
func unknownAnnotation(name string, known map[string]annotation) string {
	if meant, ok := kopsspec.Nearest(name, maps.Keys(known)); ok {
		return "there is no such annotation; did you mean " + annotationPrefix + meant + "?"
	}
	names := slices.Sorted(maps.Keys(known))
	return "there is no such annotation; write one of " + annotationPrefix + strings.Join(names, ", "+annotationPrefix)
}
