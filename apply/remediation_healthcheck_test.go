package apply_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
)

// The expected result comes from a regular expression over the results of up to five health checks, one character each.
func TestNodeIsTerminatedOnlyIfTwoChecksFailAndNoneSucceeds(t *testing.T) {
	broken := regexp.MustCompile(`^\?*(-\?*){2,}$`)
	results := map[byte]health.CheckResult{'?': health.CheckUnknown, '+': health.CheckPassed, '-': health.CheckFailed}
	var checkSequence func(sequence string)
	checkSequence = func(sequence string) {
		n := failingNode(2*time.Hour, markedUnhealthy(time.Hour, "i-new"))
		n.HealthChecks = nil
		for i := range len(sequence) {
			n.HealthChecks = append(n.HealthChecks, health.Check{Result: results[sequence[i]]})
		}
		want := broken.MatchString(sequence)
		n.Marks.Unhealthy.Inconclusive = !want // the results have not changed for an hour
		if a := apply.Remediate(n); (a.Verb == action.VerbTerminate) != want || (a.Verb == action.VerbWait) == want {
			t.Errorf("check results %q lead to %q: %s; want a termination if two fail and none succeeds, and otherwise a wait", sequence, a.Verb, a.Reason)
		}
		for c := range results {
			if len(sequence) < 5 {
				checkSequence(sequence + string(c))
			}
		}
	}
	checkSequence("")
}
