package desired

import (
	"strconv"
	"time"
)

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

	interval, err := time.ParseDuration(value)
	if err != nil {
		return 0
	}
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
