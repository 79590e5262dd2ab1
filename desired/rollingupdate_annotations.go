package desired

import (
	"math"
	"regexp"
	"strconv"
	"time"
)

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
