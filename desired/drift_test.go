package desired

import (
	"strings"
	"testing"
)

func TestDriftPolicySetsTheModeOfEachClass(t *testing.T) {
	for policy, want := range map[DriftPolicy]string{
		"":       "fix,fix,fix,fix,fix",
		"report": "report,report,report,report,report",
		"fix, rolling=report, destructive=report": "fix,fix,report,fix,report",
		"report,in place = fix":                   "report,fix,report,report,report",
		"quorum-affecting=report":                 "fix,fix,fix,report,fix",
	} {
		var modes []string
		for _, class := range DriftClasses {
			modes = append(modes, string(policy.Mode(class)))
		}
		if got := strings.Join(modes, ","); got != want {
			t.Errorf("policy %q: modes = %s, want %s", policy, got, want)
		}
	}
}

func TestInvalidDriftPolicyIsRejectedWithAHint(t *testing.T) {
	for value, want := range map[string]string{
		"":                            "it is empty; write fix or report",
		"fixed":                       `"fixed" is not a drift policy; did you mean fix?`,
		"fix, roling=report":          `"roling" is not a risk class; did you mean rolling?`,
		"fix, rolling=":               `"" is not a drift policy; use one of fix, report`,
		"fix, =report":                `"" is not a risk class; use one of metadata, in place`,
		"rolling=report, rolling=fix": `"rolling" is listed twice`,
		"fix, report":                 "there are two default modes",
	} {
		if got := validateDriftPolicy(manifest{}, value); !strings.HasPrefix(got, want) {
			t.Errorf("%q: unexpected validation message: %s", value, got)
		}
	}
}

func TestDriftScheduleMustBeACronExpressionThatFires(t *testing.T) {
	for value, want := range map[string]string{
		"*/5 * * * *": "",
		"@hourly":     "",
		"@every 90s":  "",
		"CRON_TZ=Europe/Berlin 0 6-20 * * MON-FRI": "",
		"CRON_TZ=Europe/Berlin":                    "has a time zone and no time",
		"TZ=":                                      "has a time zone and no time",
		"CRON_TZ=Mars/Olympus 0 6 * * *":           "is not a cron expression",
		"every ten minutes":                        "is not a cron expression",
		"0 0 31 2 *":                               "matches no date",
		"@every 10s":                               "is more often than once a minute",
		"":                                         "is not a cron expression",
	} {
		if got := validateDriftSchedule(manifest{}, value); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%q: unexpected validation message: %s", value, got)
		}
	}
}
