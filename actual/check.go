package actual

// A CheckResult is what one of the health checks in quorate.yaml has returned.
type CheckResult struct {
	Name string
	// Source is a digest of the alarm or the query. It stays the same when the check is renamed.
	Source string
	State  CheckState
	// Message says why the check is failing or unknown.
	Message string
}

// A CheckState says whether a check succeeds.
type CheckState int

// The states of a check. An unknown check blocks a rollout too.
const (
	CheckUnknown CheckState = iota
	CheckPassing
	CheckFailing
)
