package statustext

import (
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
)

func TestTheTableFitsAndHidesNothingThatNeedsAPerson(t *testing.T) {
	wait := condition.Of(condition.LeftToNext, "why", "the window is closed")
	drift := condition.Of(condition.DriftBlocked, "by", "", "fields", "max went from 3 to 5", "do", "it is not corrected")
	halt := condition.Of(condition.RollHalted, "story", "halted: no node joined", "state", "", "confirm", "retry-1")

	refused := status.NotReconciled("ha.example.com")
	refused.Sync = status.Failed
	refused.Conditions = []condition.Condition{reasonWithText("the Git host refused the credentials")}

	for name, tc := range map[string]struct {
		status status.Status
		want   string
	}{
		"drift behind a wait names who must act": {
			status: status.Status{Sync: status.Waiting, Conditions: []condition.Condition{wait, drift}},
			want:   `author\s+the window is closed.*\n  .*max went from 3 to 5.*\n$`,
		},
		"drift alone is named once": {
			status: status.Status{Sync: status.Blocked, Conditions: []condition.Condition{drift}},
			want:   `author\s+[^\n]*max went from 3 to 5.*\n$`,
		},
		"a failure says why there has been no reconcile yet": {
			status: refused,
			want:   `the Git host refused the credentials\n$`,
		},
		"a rollout that waits shows how far it is": {
			status: status.Status{
				Sync:       status.Waiting,
				Conditions: []condition.Condition{wait},
				Operation:  status.Operation{Kind: status.Rollout},
				Layout:     status.Layout{Groups: []status.GroupProgress{{Name: "nodes", Wanted: 3, UpToDate: new(1)}}},
			},
			want: `the window is closed.*\n  up to date: nodes 1/3\n`,
		},
		"a halt names its commit": {
			status: status.Status{
				Sync:       status.Blocked,
				Conditions: []condition.Condition{halt},
				Operation:  status.Operation{Halted: true, Halt: halt, HaltedBy: "6d1e607ed0"},
			},
			want: `halted: no node joined \(commit 6d1e607\)`,
		},
		"progress always has a reason": {
			status: status.Status{Sync: status.Progressing},
			want:   `quorate\s+changes were applied`,
		},
		"a long name keeps the states in its row": {
			status: status.Status{
				Name:       strings.Repeat("long.", 14) + "com",
				Region:     "ap-southeast-2",
				Health:     health.Report{State: health.Healthy},
				Sync:       status.Progressing,
				Conditions: []condition.Condition{condition.Of(condition.LeftToNext, "why", strings.Repeat("many words ", 30))},
			},
			want: `long.com .*Healthy +Progressing.*\n  many words`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var b strings.Builder
			if err := WriteTable(&b, []status.Status{tc.status}, time.Time{}, NoColor); err != nil {
				t.Fatal(err)
			}

			if !regexp.MustCompile(tc.want).MatchString(b.String()) {
				t.Errorf("want %s in\n%s", tc.want, b.String())
			}
			for line := range strings.SplitSeq(b.String(), "\n") {
				if width := utf8.RuneCountInString(line); width > maxWidth {
					t.Errorf("a line has %d characters: %s", width, line)
				}
			}
		})
	}
}

func TestOneFailureOfHealthAndSyncIsDescribedOnce(t *testing.T) {
	why := reasonWithText("no AWS credentials were found")
	s := status.Status{Health: health.Unobserved(why, time.Time{}), Sync: status.Failed, Conditions: []condition.Condition{why}}

	var b strings.Builder
	if err := WriteDetails(&b, s, time.Time{}); err != nil {
		t.Fatal(err)
	}

	if count := strings.Count(b.String(), "no AWS credentials"); count != 1 {
		t.Errorf("the failure is described %d times, want once:\n%s", count, b.String())
	}
}
