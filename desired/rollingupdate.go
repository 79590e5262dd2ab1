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
	"github.com/quorate/quorate/topology"
)

// rollingUpdates are the paces of all groups. Those of control-plane nodes have no surge and nothing missing: control-plane nodes
// go one zone at a time.
func (m manifest) rollingUpdates() map[topology.Ref]topology.RollingUpdate {
	paces := map[topology.Ref]topology.RollingUpdate{}
	for _, g := range m.groups {
		pace := m.rollingUpdate(g)
		if g.Role() == kopsspec.ControlPlane {
			pace.MaxSurge = topology.Count{}
			pace.MaxUnavailable = topology.Count{}
			pace.SurgeOnly = false
		}
		paces[m.groupRef(g)] = pace
	}
	return paces
}

// rollingUpdate resolves a field as kops does: the group's, then the cluster's, then a surge of one, or
// one instance missing where no surge is wanted.
func (m manifest) rollingUpdate(g kopsspec.InstanceGroup) topology.RollingUpdate {
	own := g.Spec.RollingUpdate
	all := m.Spec.RollingUpdate
	surge, written := count(cmp.Or(own.MaxSurge, all.MaxSurge))
	if !written {
		surge = topology.Count{N: 1}
	}
	missing, written := count(cmp.Or(own.MaxUnavailable, all.MaxUnavailable))
	if !written && surge.N == 0 {
		missing = topology.Count{N: 1}
	}
	ends := cmp.Or(own.DrainAndTerminate, all.DrainAndTerminate)
	parallel, _ := strconv.Atoi(m.Metadata.Annotations[annotationPrefix+parallelGroups])
	return topology.RollingUpdate{
		MaxSurge: surge, MaxUnavailable: missing, SurgeOnly: ends != nil && !*ends,
		Unmanaged:   g.Metadata.Annotations[annotationPrefix+drainUnmanaged] == "true",
		ForceAfter:  duration(g.Metadata.Annotations, drainForceAfter),
		RollAt:      m.rollTimes(g),
		MaxAge:      cmp.Or(duration(g.Metadata.Annotations, maxInstanceAge), duration(m.Metadata.Annotations, maxInstanceAge)),
		ReadyWithin: cmp.Or(duration(g.Metadata.Annotations, readyWithin), duration(m.Metadata.Annotations, readyWithin), topology.DefaultReadyWithin),

		AllowDowntime:  m.allowsDowntime(g),
		CloudOnly:      m.Metadata.Annotations[annotationPrefix+cloudOnly] == "true",
		SnapshotMaxAge: m.snapshotMaxAge(g),
		ParallelGroups: parallel,
		IgnoreHealth:   splitList(m.Metadata.Annotations[annotationPrefix+ignoreHealth]),
	}
}

// duration reads an annotation that the rules have found to be well-formed; zero if there is none.
func duration(annotations map[string]string, name string) time.Duration {
	d, _ := time.ParseDuration(annotations[annotationPrefix+name])
	return d
}

// rollTimes are those of the group and of the cluster. Neither stands for the other: a time that is left
// over on a group must not keep it out of what its cluster asks for.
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

// Annotations about which instances are replaced, and how. kops decides the last two alone: it deletes pods that nothing
// would make again, and gives up after 15 minutes.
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

func isGroupCount(_ manifest, value string) string {
	if n, err := strconv.Atoi(value); err != nil || n < 1 {
		return strconv.Quote(value) + ` is not a number of groups; write one such as "3", or remove the annotation for one group at a time`
	}
	return ""
}

var healthSubject = regexp.MustCompile(`^(bake|i-[0-9a-f]+|(addon|check)/[^/]+|[a-z0-9-]+/[A-Z][A-Za-z0-9]*/[^/]+)$`)

func isHealthSubjects(_ manifest, value string) string {
	const want = "; write NAMESPACE/KIND/NAME (kube-system/DaemonSet/cilium), addon/NAME, check/NAME or an instance id, as the status names it; or bake"
	for _, id := range splitList(value) {
		if !healthSubject.MatchString(id) {
			return strconv.Quote(id) + " is not something that Quorate checks" + want
		}
	}
	if len(splitList(value)) == 0 {
		return "it names nothing" + want
	}
	return ""
}

func isMoment(_ manifest, value string) string {
	if _, err := time.Parse(time.RFC3339, value); err != nil {
		return strconv.Quote(value) + ` is not a valid time; write one with its zone, such as "2026-11-21T22:00:00Z" or "2026-11-21T23:00:00+01:00"`
	}
	return ""
}

const unbounded time.Duration = math.MaxInt64

// isDuration checks for a time within bounds. The complaint stands behind the value.
func isDuration(least, most time.Duration, complaint string) func(manifest, string) string {
	return func(_ manifest, value string) string {
		if d, err := time.ParseDuration(value); err != nil || d < least || d > most {
			return strconv.Quote(value) + " " + complaint
		}
		return ""
	}
}

var (
	// With less, instances would be replaced for most of their time: a large group takes hours.
	isAge = isDuration(24*time.Hour, unbounded, `is no time of at least 24 hours; write hours, such as "720h" for 30 days`)
	// An instance that boots well takes about five minutes; a limit below that would halt every roll.
	isRecoveryTime = isDuration(5*time.Minute, unbounded, `is no time of at least 5 minutes; write one such as "20m", or remove the annotation for kops's 15 minutes`)
	// With less, a snapshot would be old before it is completed; a day is the greatest age of a nightly backup.
	isSnapshotAge = isDuration(5*time.Minute, 24*time.Hour, `is no time from 5 minutes to 24 hours; write one such as "1h", or remove the annotation for 30 minutes`)
	// With less, pods that merely start slowly would be taken for blocked.
	isDrainTime = isDuration(5*time.Minute, unbounded, `is no time of at least 5 minutes; write one such as "2h", or remove the annotation to wait for ever`)
)

func (m manifest) snapshotMaxAge(g kopsspec.InstanceGroup) time.Duration {
	if g.Role() != kopsspec.ControlPlane {
		return 0
	}
	return duration(m.Metadata.Annotations, snapshotMaxAge)
}

// count reads 3 or "25%".
func count(value any) (c topology.Count, ok bool) {
	if value == nil {
		return topology.Count{}, false
	}
	text, percent := strings.CutSuffix(fmt.Sprint(value), "%")
	n, err := strconv.Atoi(text)
	return topology.Count{N: n, Percent: percent}, err == nil && n >= 0
}
