//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// unattributedDrift lists the drift whose author cannot be found, because the CloudTrail request names no ID that is known when
// the drift is detected. DeleteListener names only the listener, and queue calls name a URL.
var unattributedDrift = []string{
	"queue/ha-example-com-nth retention",
	"queue/ha-example-com-nth policy",
	"listener/api.ha.example.com:443",
}

func TestTheAuthorOfDriftIsNamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withDriftPolicy("report"))
		n.sim.region.SetPrincipal("AKIDALICE", "arn:aws:iam::123456789012:user/alice")
		originalOperator := n.operator
		t.Setenv("AWS_ACCESS_KEY_ID", "AKIDALICE")
		n.operator = newOperator(t, n.sim)
		var fields []string
		for _, dc := range driftCases {
			if slices.Contains([]string{"workers are gone with their group", "a control-plane node is gone with its group", "a lifecycle hook is removed"}, dc.name) {
				continue // these would delete resources that other cases have changed
			}
			dc.inject(n)
			fields = append(fields, dc.field)
		}
		n.operator = originalOperator
		for range 60 {
			n.reconcile()
			n.advanceMinute()
		}
		authors := map[string]string{}
		for _, f := range n.last.Planned.Drift.Findings {
			if f.Event != nil {
				authors[strings.TrimSpace(f.Ref.String()+" "+f.Path)] = f.Event.By
			}
		}
		for _, field := range fields {
			if got := authors[field]; (got == "user/alice") == slices.Contains(unattributedDrift, field) || got != "" && got != "user/alice" {
				t.Errorf("author of the drift in %s = %q, want user/alice, or none if the drift cannot be attributed", field, got)
			}
		}
		if _, text := n.last.Planned.Drift.Status(clusterName); !strings.Contains(text, " by user/alice: ") {
			t.Error(text)
		}
	})
}

// Drift is corrected without waiting for its CloudTrail event, even if CloudTrail cannot be read.
func TestDeniedCloudTrailDoesNotBlockDriftCorrection(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, small)
		n.sim.region.SetIntercept(awssim.OnOperation("cloudtrail", "LookupEvents", awssim.Deny))
		before := n.process.calls.ByOperation()
		for range 3 {
			n.reconcile()
		}
		if lookups := n.process.calls.ByOperation()["LookupEvents"] - before["LookupEvents"]; lookups > 0 {
			t.Errorf("got %d CloudTrail lookups without drift, want 0", lookups)
		}
		n.allowIngress(controlPlaneSGRef, 22, "0.0.0.0/0")
		n.reconcile()
		if lookups := n.process.calls.ByOperation()["LookupEvents"]; lookups == 0 || n.last.Planned.Drift.SaveError != "" {
			t.Errorf("want a CloudTrail lookup and no save error, got %d lookups and the error: %s", lookups, n.last.Planned.Drift.SaveError)
		}
		n.until("it is corrected", time.Hour, n.isConverged)
	})
}
