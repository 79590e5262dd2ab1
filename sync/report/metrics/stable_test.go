package metrics

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedMetricsStay(t *testing.T) {
	families, err := populatedMetrics(t).registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for _, f := range families {
		names = append(names, f.GetName(), f.GetName()+" "+strings.ToLower(f.GetType().String()))
		for _, label := range f.GetMetric()[0].GetLabel() {
			names = append(names, f.GetName()+"{"+label.GetName()+"}")
		}
	}
	stabletest.Check(t, stabletest.Metric, names)
}
