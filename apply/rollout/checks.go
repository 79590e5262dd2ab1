package rollout

import (
	"strings"
	"time"
)

// Checks are the results of the health checks that quorate.yaml sets for a cluster's environment.
type Checks struct {
	// Bake is how long everything must stay healthy after the first node of a role has been replaced.
	Bake    time.Duration
	Results []CheckResult
}

// A CheckResult is what one check has returned.
type CheckResult struct {
	Name  string
	State CheckState
	// Message says why the check is failing or unknown.
	Message string
}

func (c CheckResult) id() string { return checkPrefix + c.Name }

// A CheckState says whether a check succeeds.
type CheckState int

// The states of a check. An unknown check blocks a rollout too.
const (
	CheckUnknown CheckState = iota
	CheckPassing
	CheckFailing
)

// bakeSubject is the value of quorate.dev/ignore-health that skips the bake time, [Checks.Bake]. It is needed because shortening
// the bake time in quorate.yaml does not affect a change in progress.
const bakeSubject = "bake"

// findCheckProblems records a problem for each user check that is unknown or has started to fail.
func (c *comparison) findCheckProblems() {
	if !c.in.Mode.AppliesPlan() { // the checks were not evaluated, so each keeps its last result
		for id, watch := range c.record.Watches {
			if strings.HasPrefix(id, checkPrefix) {
				c.addProblem(id, watch.Problem)
			}
		}
		return
	}

	for _, check := range c.checks.Results {
		if check.State == CheckPassing {
			continue
		}

		text := "check " + check.Name + ": " + check.Message
		failedBefore := c.record.Baseline.Failing[check.id()] > 0
		if check.State == CheckFailing && failedBefore {
			c.warnings = append(c.warnings, text)
			continue
		}

		c.addProblem(check.id(), Problem{
			Text:     text,
			Short:    text,
			IgnoreAs: check.id(),
			Unknown:  check.State == CheckUnknown,
		})
	}
}
