package desired

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// rollingUpdates returns the rolling update settings of each instance group. Control-plane groups get no maxSurge and no
// maxUnavailable, because their nodes are replaced one zone at a time.
func (m manifest) rollingUpdates() map[topology.Ref]topology.RollingUpdate {
	updates := map[topology.Ref]topology.RollingUpdate{}
	for _, group := range m.groups {
		update := m.rollingUpdate(group)
		if group.Role() == kopsspec.ControlPlane {
			update.MaxSurge = topology.Count{}
			update.MaxUnavailable = topology.Count{}
		}

		if group.UsesKarpenter() {
			update.MaxSurge = topology.Count{} // as in kops: no instance can be detached from Karpenter
		}
		updates[m.ownerRef(group)] = update
	}
	return updates
}

// rollingUpdate returns the rolling update settings of one group. As in kops, a field of the group overrides that of the
// cluster. maxSurge defaults to 1. maxUnavailable defaults to 1 if maxSurge is 0, and to 0 otherwise. Workers without either start slowly.
func (m manifest) rollingUpdate(group kopsspec.InstanceGroup) topology.RollingUpdate {
	ofGroup := group.Spec.RollingUpdate
	ofCluster := m.Spec.RollingUpdate

	surge, hasSurge := parseCount(cmp.Or(ofGroup.MaxSurge, ofCluster.MaxSurge))
	if !hasSurge {
		surge = topology.Count{N: 1}
	}
	unavailable, hasUnavailable := parseCount(cmp.Or(ofGroup.MaxUnavailable, ofCluster.MaxUnavailable))
	if !hasUnavailable && surge.N == 0 {
		unavailable = topology.Count{N: 1}
	}

	drainAndTerminate := cmp.Or(ofGroup.DrainAndTerminate, ofCluster.DrainAndTerminate)
	parallel, _ := strconv.Atoi(m.annotationValue(parallelGroups)) // zero if it is not set
	return topology.RollingUpdate{
		MaxSurge:       surge,
		MaxUnavailable: unavailable,
		SlowStart:      !hasSurge && !hasUnavailable && group.Role() == kopsspec.Node && !group.UsesKarpenter(),
		Held:           drainAndTerminate != nil && !*drainAndTerminate,
		Unmanaged:      group.Metadata.Annotations[annotationPrefix+drainUnmanaged] == "true",
		ForceAfter:     durationAnnotation(group.Metadata.Annotations, drainForceAfter),
		RollAt:         m.rollTimes(group),
		FollowImage:    m.followsImage(group),
		MaxAge: cmp.Or(
			durationAnnotation(group.Metadata.Annotations, maxInstanceAge),
			durationAnnotation(m.Metadata.Annotations, maxInstanceAge),
		),
		ReadyWithin: cmp.Or(
			durationAnnotation(group.Metadata.Annotations, readyWithin),
			durationAnnotation(m.Metadata.Annotations, readyWithin),
			m.defaultReadyWithin(group),
		),

		AllowDowntime:  m.allowsDowntime(group),
		CloudOnly:      m.annotationValue(cloudOnly) == "true",
		SnapshotMaxAge: m.snapshotMaxAgeOf(group),
		ParallelGroups: parallel,
		IgnoreHealth:   splitList(m.annotationValue(ignoreHealth)),
	}
}

// defaultHookTimeout is kops's default for warmPool.lifecycleHookTimeout.
const defaultHookTimeout = 10 * time.Minute

// defaultReadyWithin returns how long a new instance of the group may take without quorate.dev/ready-within. A manifest that
// extends the warm pool's lifecycle hook says that its instances need that much longer to boot.
func (m manifest) defaultReadyWithin(group kopsspec.InstanceGroup) time.Duration {
	ofGroup := group.Spec.WarmPool
	ofCluster := m.Spec.WarmPool
	size := cmp.Or(ofGroup.MaxSize, ofCluster.MaxSize)
	roleAllowsPool := group.Role() == kopsspec.Node || group.Role() == kopsspec.APIServer
	isPoolDisabled := size != nil && *size == 0
	hasHook := ofGroup.EnableLifecycleHook || ofCluster.EnableLifecycleHook
	if !roleAllowsPool || isPoolDisabled || !hasHook {
		return topology.DefaultReadyWithin
	}

	timeout := time.Duration(cmp.Or(ofGroup.LifecycleHookTimeout, ofCluster.LifecycleHookTimeout)) * time.Second
	return topology.DefaultReadyWithin + max(timeout-defaultHookTimeout, 0)
}

// durationAnnotation returns the duration in an annotation, or zero if it is missing or malformed. name has no prefix.
func durationAnnotation(annotations map[string]string, name string) time.Duration {
	d, _ := time.ParseDuration(annotations[annotationPrefix+name])
	return d
}

// rollTimes returns the quorate.dev/roll-at times of the group and of the cluster, sorted. Both apply, so that an old value on
// a group does not exempt it from a roll of the whole cluster.
func (m manifest) rollTimes(g kopsspec.InstanceGroup) []time.Time {
	var times []time.Time
	for _, annotations := range []map[string]string{g.Metadata.Annotations, m.Metadata.Annotations} {
		if at, err := time.Parse(time.RFC3339, annotations[annotationPrefix+rollAt]); err == nil {
			times = append(times, at)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// snapshotMaxAgeOf returns quorate.dev/snapshot-max-age for a control-plane group. It returns zero for other groups, or if the
// annotation is not set.
func (m manifest) snapshotMaxAgeOf(g kopsspec.InstanceGroup) time.Duration {
	if g.Role() != kopsspec.ControlPlane {
		return 0
	}
	return durationAnnotation(m.Metadata.Annotations, snapshotMaxAge)
}

// parseCount parses a number such as 3 or a percentage such as "25%". ok is false for nil, negative and malformed values.
func parseCount(value any) (count topology.Count, ok bool) {
	if value == nil {
		return topology.Count{}, false
	}

	text, percent := strings.CutSuffix(fmt.Sprint(value), "%")
	n, err := strconv.Atoi(text)
	return topology.Count{N: n, Percent: percent}, err == nil && n >= 0
}

// Annotations that control which instances are replaced, and how. kops has fixed behavior in place of the two drain
// annotations: it deletes pods that have no controller, and gives up after 15 minutes.
const (
	rollAt          = "roll-at"
	maxInstanceAge  = "max-instance-age"
	readyWithin     = "ready-within"
	allowDowntime   = "allow-downtime"
	snapshotMaxAge  = "snapshot-max-age"
	parallelGroups  = "parallel-groups"
	ignoreHealth    = "ignore-health"
	cloudOnly       = "cloud-only"
	drainUnmanaged  = "drain-unmanaged"
	drainForceAfter = "drain-force-after"
)

func validateGroupCount(_ manifest, value string) string {
	if count, err := strconv.Atoi(value); err == nil && count >= 1 {
		return ""
	}
	return strconv.Quote(value) + ` is not a number of groups; write one such as "3", or remove the annotation for one group at a time`
}

// healthSubject matches an entry of quorate.dev/ignore-health: bake, an instance ID, TYPE/NAME or NAMESPACE/KIND/NAME.
var healthSubject = regexp.MustCompile(`^(bake|i-[0-9a-f]+|(addon|check|load-balancer)/[^/]+|[a-z0-9-]+/[A-Z][A-Za-z0-9]*/[^/]+)$`)

func validateHealthSubjects(_ manifest, value string) string {
	const remedy = "write NAMESPACE/KIND/NAME (kube-system/DaemonSet/cilium), addon/NAME, check/NAME, load-balancer/NAME " +
		"or an instance id, as the status names it; or bake"

	subjects := splitList(value)
	if len(subjects) == 0 {
		return "it is empty; " + remedy
	}

	for _, subject := range subjects {
		if !healthSubject.MatchString(subject) {
			return strconv.Quote(subject) + " is not something that Quorate checks; " + remedy
		}
	}
	return ""
}

func validateTimestamp(_ manifest, value string) string {
	if _, err := time.Parse(time.RFC3339, value); err != nil {
		return strconv.Quote(value) + " is not a valid time; " +
			`write one with its zone, such as "2026-11-21T22:00:00Z" or "2026-11-21T23:00:00+01:00"`
	}
	return ""
}

const unbounded time.Duration = math.MaxInt64

// newDurationValidator returns a validator that accepts durations from minimum to maximum, inclusive. Its error message is the
// quoted value followed by message.
func newDurationValidator(minimum, maximum time.Duration, message string) func(manifest, string) string {
	return func(_ manifest, value string) string {
		if d, err := time.ParseDuration(value); err == nil && d >= minimum && d <= maximum {
			return ""
		}
		return strconv.Quote(value) + " " + message
	}
}

var (
	// With a lower age, a large group would be rolling most of the time, because its rollout takes hours.
	validateInstanceAge = newDurationValidator(24*time.Hour, unbounded,
		`is not a duration of at least 24 hours; write hours, such as "720h" for 30 days`)
	// A healthy instance takes about five minutes to boot. With a lower limit, every rolling update would stop as failed.
	validateReadyWithin = newDurationValidator(5*time.Minute, unbounded,
		`is not a duration of at least 5 minutes; write one such as "20m", or remove the annotation for kops's 15 minutes`)
	// With a lower age, a snapshot would expire before it completes. The upper bound is the maximum age of a nightly backup.
	validateSnapshotAge = newDurationValidator(5*time.Minute, 24*time.Hour,
		`is not a duration from 5 minutes to 24 hours; write one such as "1h", or remove the annotation for 30 minutes`)
	// With a lower timeout, a drain that only waits for slow pods to start would be treated as blocked.
	validateDrainTimeout = newDurationValidator(5*time.Minute, unbounded,
		`is not a duration of at least 5 minutes; write one such as "2h", or remove the annotation to wait indefinitely`)
)
