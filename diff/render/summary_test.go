package render

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

func TestAPlanThatCutsAPIAccessDoesNotPromiseAvailability(t *testing.T) {
	reason := condition.Of(condition.APICertificateAdded)
	change := diff.Change{
		Ref: topology.StoreFile{Path: "cluster-completed.spec"}.Ref(), Effect: diff.InPlace,
		Fields: []diff.FieldChange{{Path: "sslCertificate", Want: "arn", Effect: diff.InPlace, Reason: reason}},
	}
	for name, rollout := range map[string]Rollout{"in place": {}, "with a rollout": upgradeRollout(topology.Ref{})} {
		summary := Summarize(Plan{Risk: diff.RiskDestructive, Lines: []Line{{Change: change}}, Rollout: rollout})
		var labels []string
		for _, row := range summary.Rows {
			if strings.Contains(strings.Join(row.Lines, " "), reason.String()) {
				labels = append(labels, row.Label)
			}
		}
		if fmt.Sprint(labels) != "[Availability]" || strings.Contains(fmt.Sprint(summary.Rows), "downtime is expected") {
			t.Errorf("%s: rows = %v, want the reason only under Availability, and no promise about downtime", name, summary.Rows)
		}
	}
}
