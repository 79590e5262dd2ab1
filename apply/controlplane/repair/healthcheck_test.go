package repair

import (
	"regexp"
	"testing"
	"time"
)

// The second judge is a pattern over one character for each of the five witnesses.
func TestANodeIsTerminatedExactlyIfTwoWitnessesAgreeAndNoneDisagrees(t *testing.T) {
	broken := regexp.MustCompile(`^\?*(-\?*){2,}$`)
	words := map[byte]CheckResult{'?': Unknown, '+': Healthy, '-': Unhealthy}
	var hear func(said string)
	hear = func(said string) {
		n := master(2*time.Hour, unhealthy(time.Hour, "i-new"))
		n.HealthChecks = nil
		for i := range len(said) {
			n.HealthChecks = append(n.HealthChecks, HealthCheck{Result: words[said[i]]})
		}
		want := broken.MatchString(said)
		n.Marks.Unhealthy.Inconclusive = !want // they have said the same for an hour
		if a := n.NextAction(); (a.Verb == Terminate) != want || (a.Verb == Wait) == want {
			t.Errorf("the witnesses %q lead to %q: %s", said, a.Verb, a.Reason)
		}
		for c := range words {
			if len(said) < 5 {
				hear(said + string(c))
			}
		}
	}
	hear("")
}
