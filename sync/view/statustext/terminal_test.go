package statustext

import (
	"testing"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/status"
)

func TestTheReasonHidesNothingThatNeedsAPerson(t *testing.T) {
	wait := reasonWithText("the window is closed")
	drift := condition.Of(condition.DriftBlocked, "by", "", "fields", "max went from 3 to 5", "do", "it is not corrected")

	refused := status.NotReconciled("ha.example.com")
	refused.Sync = status.Failed
	refused.Conditions = []condition.Condition{reasonWithText("the Git host refused the credentials")}

	for name, tc := range map[string]struct {
		status status.Status
		want   string
	}{
		"drift follows the reason why a change waits": {
			status: status.Status{Sync: status.Waiting, Conditions: []condition.Condition{wait, drift}},
			want:   "the window is closed; also " + drift.Cause(),
		},
		"drift alone is named once": {
			status: status.Status{Sync: status.Blocked, Conditions: []condition.Condition{drift}},
			want:   drift.Cause(),
		},
		"a failure says why there has been no reconcile yet": {
			status: refused,
			want:   "the Git host refused the credentials",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := Reason(tc.status); got != tc.want {
				t.Errorf("Reason() = %q, want %q", got, tc.want)
			}
		})
	}
}
