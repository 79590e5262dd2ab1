package desired

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/quorate/quorate/internal/lists"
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

const replaceVolume = "replace-volume"

var volumeID = regexp.MustCompile(`^vol-[0-9a-f]+$`)

// validateVolumeIDs accepts only IDs, not names. The new volume gets the name of the old one, and would be replaced again.
func validateVolumeIDs(_ manifest, value string) string {
	ids := splitList(value)
	if len(ids) > 0 && lists.Every(ids, volumeID.MatchString) {
		return ""
	}
	return strconv.Quote(value) + " is not a list of volume IDs such as vol-0a1b2c3d; " +
		"copy the ID from quorate check, or remove the annotation"
}

// verifyBackups is the annotation that says how often the service tests that the newest etcd backups can be restored.
const verifyBackups = "verify-backups"

const (
	// defaultVerifyInterval applies if the annotation's value is "true".
	defaultVerifyInterval = 6 * time.Hour
	// minVerifyInterval is how often etcd-manager takes a backup by default.
	minVerifyInterval = 15 * time.Minute
)

// parseVerifyInterval returns how often to test the etcd backups, given the value of quorate.dev/verify-backups. It returns zero
// (never) for "false", and for a value that is not valid.
func parseVerifyInterval(value string) time.Duration {
	if value == "true" {
		return defaultVerifyInterval
	}

	interval, _ := time.ParseDuration(value) // zero if it is malformed
	if interval < minVerifyInterval {
		return 0
	}
	return interval
}

func validateVerifyInterval(_ manifest, value string) string {
	if value == "false" || parseVerifyInterval(value) > 0 {
		return ""
	}
	return strconv.Quote(value) + ` is not valid; write "true", "false", or an interval of at least 15 minutes, such as "1h"`
}

const restoreAnnotation = "restore"

// A RestoreRequest is the parsed value of quorate.dev/restore: a backup of etcd main or a time, then optional words such as
// events=BACKUP. The zero value requests no restore.
type RestoreRequest struct {
	// Text is the annotation's value, with white space normalized to single spaces.
	Text string
	// Time is the given time, or when the given backup was taken.
	Time time.Time
	// Backups has the explicitly named backup of each etcd cluster.
	Backups map[string]string
	// Repeat repeats the restore even if the same request was already carried out. The command quorate restore sets it.
	Repeat bool
}

// ParseRestore parses a value of quorate.dev/restore for this cluster. The error says what to write instead.
func (c Cluster) ParseRestore(value string) (RestoreRequest, error) {
	return c.manifest.parseRestore(value)
}

func (m manifest) parseRestore(value string) (RestoreRequest, error) {
	words := strings.Fields(value)
	if len(words) == 0 {
		return RestoreRequest{}, invalidRestorePoint(value)
	}

	request := RestoreRequest{Text: strings.Join(words, " "), Backups: map[string]string{}}
	if takenAt, isBackup := parseBackupTime(words[0]); isBackup {
		request.Time = takenAt
		request.Backups["main"] = words[0]
	} else {
		at, err := time.Parse(time.RFC3339, words[0])
		if err != nil {
			return RestoreRequest{}, invalidRestorePoint(value)
		}
		request.Time = at
	}

	for _, word := range words[1:] {
		etcdCluster, backup, _ := strings.Cut(word, "=")
		_, isBackup := parseBackupTime(backup)
		if !m.hasEtcd(etcdCluster) || !isBackup || etcdCluster == "main" {
			return RestoreRequest{}, fmt.Errorf("%q does not name a backup of another etcd cluster; "+
				"after the backup or the time, you can write events=BACKUP", word)
		}
		request.Backups[etcdCluster] = backup
	}
	return request, nil
}

func invalidRestorePoint(value string) error {
	return fmt.Errorf("%q is neither a backup nor a time; copy a name that quorate backups lists for etcd main, "+
		"or write a time with its zone, such as 2026-11-21T22:00:00Z", value)
}

// parseBackupTime returns the time in the name of an etcd-manager backup, such as 2026-11-21T22:00:00Z-000042. It reports false
// if name does not have that form.
func parseBackupTime(name string) (time.Time, bool) {
	stamp, sequence, _ := strings.Cut(name, "Z-")
	if _, err := strconv.ParseUint(sequence, 10, 64); err != nil {
		return time.Time{}, false
	}

	takenAt, err := time.Parse(time.RFC3339, stamp+"Z")
	if err != nil {
		return time.Time{}, false
	}
	return takenAt, true
}

func validateRestore(m manifest, value string) string {
	if _, err := m.parseRestore(value); err != nil {
		return err.Error()
	}
	if m.annotationValue("deletion") != "" {
		return "a cluster that is being deleted cannot be restored; remove this annotation or quorate.dev/deletion"
	}
	return ""
}
