package reconcile

import (
	"testing"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// rulesForForecasts is a repository whose rules give one verdict, and fail the test if they are asked to admit a plan.
type rulesForForecasts struct {
	Operator
	t       *testing.T
	verdict rules.Verdict
}

func (r rulesForForecasts) EvaluateRules(request promotion.Request) rules.Verdict {
	if !request.DryRun {
		r.t.Error("the forecast asks for a slot")
	}
	return r.verdict
}

func TestForecastNamesEveryWaitInOrder(t *testing.T) {
	closed := rules.Verdict{Answer: rules.Wait, Overridable: true, Outlook: rules.Outlook{Waits: []string{"the next window"}}}

	for name, c := range map[string]struct {
		verdict                      rules.Verdict
		paused, unconfirmed, isEmpty bool
		want                         string
	}{
		"a window is closed": {
			verdict: closed,
			want:    "the next window",
		},
		"a pause comes before the window": {
			verdict: closed,
			paused:  true,
			want:    "the end of the pause, then the next window",
		},
		"a confirmation comes between them": {
			verdict:     closed,
			paused:      true,
			unconfirmed: true,
			want:        "the end of the pause, then a confirmation, then the next window",
		},
		"only the pause is in the way": {
			verdict: rules.Verdict{Answer: rules.Proceed},
			paused:  true,
			want:    "the end of the pause",
		},
		"a paused cluster has no change": {
			verdict: closed,
			paused:  true,
			isEmpty: true,
		},
		"the rules would refuse the change after the pause": {
			verdict: rules.Verdict{Answer: rules.Refuse},
			paused:  true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var planned planning.Planned
			if !c.isEmpty {
				planned.Steps = []order.Step{{}}
			}
			if c.paused {
				planned.Cluster.Policy.Paused = "incident"
			}
			if c.unconfirmed {
				planned.Restore.Unconfirmed = condition.Of(condition.PlanUnconfirmed)
			}

			run := reconcileRun{Request: Request{Source: rulesForForecasts{t: t, verdict: c.verdict}}}
			if got := run.forecast(planned).DescribeWaits(); got != c.want {
				t.Errorf("it waits for %q, want %q", got, c.want)
			}
		})
	}
}
