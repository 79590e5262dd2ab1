package desired

import (
	"fmt"
	"math"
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

// EtcdPolicy is how etcd is kept within its quota. The zero value is the default.
type EtcdPolicy struct {
	// DefragThreshold and DefragSchedule are the values of quorate.dev/etcd-defrag-threshold and quorate.dev/etcd-defrag-schedule.
	DefragThreshold string `json:"defragThreshold,omitempty"`
	DefragSchedule  string `json:"defragSchedule,omitempty"`
	// Quotas has ETCD_QUOTA_BACKEND_BYTES of each etcd cluster that sets it. A negative one, which is no limit, is [math.MaxInt64].
	Quotas map[string]int64 `json:"quotas,omitempty"`
}

// Threshold is a share of the quota in percent, or 0 if it is turned off.
func (p EtcdPolicy) Threshold() int {
	if p.DefragThreshold == "" {
		return defaultDefragThreshold
	}
	percent, _ := strconv.Atoi(p.DefragThreshold)
	return percent
}

// NextDefrag is the first scheduled defragmentation after a moment; zero without a schedule.
func (p EtcdPolicy) NextDefrag(after time.Time) time.Time {
	times, err := cron.ParseStandard(p.DefragSchedule)
	if err != nil {
		return time.Time{}
	}
	return times.Next(after.UTC()) // a schedule without a time zone takes that of its argument
}

// IsDefragDue reports whether a scheduled time has just passed.
func (p EtcdPolicy) IsDefragDue(now time.Time) bool {
	next := p.NextDefrag(now.Add(-defragScheduleGrace))
	return !next.IsZero() && !next.After(now)
}

func (m manifest) etcdPolicy() EtcdPolicy {
	p := EtcdPolicy{DefragThreshold: m.Metadata.Annotations[annotationPrefix+defragThreshold], DefragSchedule: m.Metadata.Annotations[annotationPrefix+defragSchedule]}
	for _, cluster := range objectsIn(m.Raw["etcdClusters"]) {
		manager, _ := cluster["manager"].(map[string]any)
		for _, variable := range objectsIn(manager["env"]) {
			quota, err := strconv.ParseInt(fmt.Sprint(variable["value"]), 0, 64) // as etcd's flag does
			if variable["name"] != "ETCD_QUOTA_BACKEND_BYTES" || err != nil {
				continue
			}
			if quota < 0 {
				quota = math.MaxInt64
			}
			if p.Quotas == nil {
				p.Quotas = map[string]int64{}
			}
			p.Quotas[fmt.Sprint(cluster["name"])] = quota
		}
	}
	return p
}

func objectsIn(list any) (objects []map[string]any) {
	items, _ := list.([]any)
	for _, item := range items {
		if object, is := item.(map[string]any); is {
			objects = append(objects, object)
		}
	}
	return objects
}

func isDefragThreshold(_ manifest, value string) string {
	if percent, err := strconv.Atoi(value); value == "off" || err == nil && percent >= 1 && percent <= 90 {
		return ""
	}
	return strconv.Quote(value) + ` is no percentage from 1 to 90; write one such as "50", or "off"`
}

func isDefragSchedule(_ manifest, value string) string {
	const remedy = `write minute, hour, day, month and weekday, such as "0 3 * * SUN" or "CRON_TZ=Europe/Berlin 0 3 * * SUN"`
	// The parser panics on a time zone with nothing after it, and an interval has no fixed times.
	if strings.Contains(value, "TZ=") && !strings.Contains(value, " ") || strings.Contains(value, "@every") {
		return strconv.Quote(value) + " names no time; " + remedy
	}
	times, err := cron.ParseStandard(value)
	switch {
	case err != nil:
		return fmt.Sprintf("%q is no cron line (%v); %s", value, err, remedy)
	case times.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero():
		return strconv.Quote(value) + " matches no date; " + remedy
	}
	return ""
}
