package desired

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

const (
	defragThreshold = "etcd-defrag-threshold"
	defragSchedule  = "etcd-defrag-schedule"

	// defaultDefragThreshold leaves half of the quota for the time until the next maintenance window.
	defaultDefragThreshold = 50
	// defragScheduleGrace is how long after its scheduled time a defragmentation may still start.
	defragScheduleGrace = 15 * time.Minute
)

// EtcdPolicy has the settings that keep etcd within its storage quota, and its backup schedule. The zero value is the default.
type EtcdPolicy struct {
	// DefragThreshold and DefragSchedule are the values of quorate.dev/etcd-defrag-threshold and
	// quorate.dev/etcd-defrag-schedule.
	DefragThreshold string `json:"defragThreshold,omitempty"`
	DefragSchedule  string `json:"defragSchedule,omitempty"`
	// Quotas has ETCD_QUOTA_BACKEND_BYTES of each etcd cluster that sets it. A negative value means no limit, and is stored as
	// [math.MaxInt64].
	Quotas map[string]int64 `json:"quotas,omitempty"`
	// BackupIntervals has manager.backupInterval of each etcd cluster that sets it, in nanoseconds.
	BackupIntervals map[string]time.Duration `json:"backupIntervals,omitempty"`
}

// Threshold returns the percentage of the quota at which a member is defragmented, or 0 if that is turned off.
func (p EtcdPolicy) Threshold() int {
	if p.DefragThreshold == "" {
		return defaultDefragThreshold
	}
	percent, _ := strconv.Atoi(p.DefragThreshold) // zero for "off"
	return percent
}

// NextDefrag returns the first scheduled defragmentation after the given time, or the zero time if there is no schedule.
func (p EtcdPolicy) NextDefrag(after time.Time) time.Time {
	schedule, err := cron.ParseStandard(p.DefragSchedule)
	if err != nil {
		return time.Time{} // the schedule is empty; annotationRule rejects an invalid one
	}
	return schedule.Next(after.UTC()) // a schedule without a time zone takes that of its argument
}

// IsDefragDue reports whether a defragmentation was scheduled within the last 15 minutes (defragScheduleGrace).
func (p EtcdPolicy) IsDefragDue(now time.Time) bool {
	next := p.NextDefrag(now.Add(-defragScheduleGrace))
	return !next.IsZero() && !next.After(now)
}

// etcdPolicy reads the defragmentation annotations, and the quotas and backup intervals in spec.etcdClusters[].manager.
func (m manifest) etcdPolicy() EtcdPolicy {
	policy := EtcdPolicy{
		DefragThreshold: m.annotationValue(defragThreshold),
		DefragSchedule:  m.annotationValue(defragSchedule),
	}

	for _, cluster := range objectsIn(m.Raw["etcdClusters"]) {
		name := fmt.Sprint(cluster["name"])
		manager, _ := cluster["manager"].(map[string]any)

		if interval, err := time.ParseDuration(fmt.Sprint(manager["backupInterval"])); err == nil {
			if policy.BackupIntervals == nil {
				policy.BackupIntervals = map[string]time.Duration{}
			}
			policy.BackupIntervals[name] = interval
		}

		if quota, isSet := readQuota(manager); isSet {
			if policy.Quotas == nil {
				policy.Quotas = map[string]int64{}
			}
			policy.Quotas[name] = quota
		}
	}
	return policy
}

// readQuota returns the last valid ETCD_QUOTA_BACKEND_BYTES in the environment of an etcd-manager.
func readQuota(manager map[string]any) (quota int64, isSet bool) {
	for _, variable := range slices.Backward(objectsIn(manager["env"])) {
		if variable["name"] != "ETCD_QUOTA_BACKEND_BYTES" {
			continue
		}

		size, err := strconv.ParseInt(fmt.Sprint(variable["value"]), 0, 64) // as etcd's flag does
		if err != nil {
			continue
		}
		if size < 0 {
			return math.MaxInt64, true
		}
		return size, true
	}
	return 0, false
}

// objectsIn returns the mappings in an untyped YAML list, or nil if the value is not a list.
func objectsIn(list any) (objects []map[string]any) {
	items, _ := list.([]any)
	for _, item := range items {
		if object, ok := item.(map[string]any); ok {
			objects = append(objects, object)
		}
	}
	return objects
}

func validateDefragThreshold(_ manifest, value string) string {
	percent, err := strconv.Atoi(value)
	isInRange := err == nil && percent >= 1 && percent <= 90
	if value == "off" || isInRange {
		return ""
	}
	return strconv.Quote(value) + ` is not a percentage from 1 to 90; write one such as "50", or "off"`
}

func validateDefragSchedule(_ manifest, value string) string {
	const remedy = `write minute, hour, day, month and weekday, such as "0 3 * * SUN" or "CRON_TZ=Europe/Berlin 0 3 * * SUN"`

	// The parser panics on a time zone with nothing after it, and an interval has no fixed times.
	hasOnlyTimeZone := strings.Contains(value, "TZ=") && !strings.Contains(value, " ")
	isInterval := strings.Contains(value, "@every")
	if hasOnlyTimeZone || isInterval {
		return strconv.Quote(value) + " names no time; " + remedy
	}

	schedule, err := cron.ParseStandard(value)
	if err != nil {
		return fmt.Sprintf("%q is not a cron expression (%v); %s", value, err, remedy)
	}
	if schedule.Next(scheduleProbeTime).IsZero() {
		return strconv.Quote(value) + " matches no date; " + remedy
	}
	return ""
}
