package reconcile

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/sync/approval/rules"
)

func TestACommitCanCorrectACheckButNotRemoveIt(t *testing.T) {
	t.Parallel()
	// The state of a check follows from the name of its alarm.
	states := map[string]validation.CheckState{"quiet": validation.Passing, "firing": validation.Failing, "misspelt": validation.Unknown}
	withAlarm := func(alarm string) rules.HealthChecks {
		return rules.HealthChecks{Checks: []rules.Check{{Name: "errors", Alarm: alarm}}}
	}
	for name, c := range map[string]struct {
		earlier, head rules.HealthChecks
		want          []string
	}{
		"it is unchanged":             {withAlarm("firing"), withAlarm("firing"), []string{"firing"}},
		"a failing one is removed":    {withAlarm("firing"), rules.HealthChecks{}, []string{"firing (as defined in commit abc, before this change)"}},
		"a failing one is replaced":   {withAlarm("firing"), withAlarm("quiet"), []string{"quiet", "firing (as defined in commit abc, before this change)"}},
		"an unknown one is removed":   {withAlarm("misspelt"), rules.HealthChecks{}, []string{"misspelt (as defined in commit abc, before this change)"}},
		"an unknown one is corrected": {withAlarm("misspelt"), withAlarm("quiet"), []string{"quiet"}},
	} {
		checks := c.head.WithEarlier(c.earlier, "abc").Checks
		var results []validation.CheckResult
		for _, check := range checks {
			results = append(results, validation.CheckResult{Name: check.Name, State: states[check.Alarm], Message: check.Alarm})
		}
		var got []string
		for _, result := range mergeEarlierChecks(checks, results) {
			got = append(got, result.Message)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
