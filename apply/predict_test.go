package apply

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/input"
)

func TestPredictWaits(t *testing.T) {
	for name, c := range map[string]struct {
		version string
		change  func(*scenario)
		want    string // a pattern for all repairs and waits, one to a line
	}{
		"a steady cluster":      {"1", func(*scenario) {}, `^$`},
		"a node boots":          {"1", func(s *scenario) { s.launch("b") }, `^ControlPlaneRecovers: .*1b.*\n$`},
		"a repair speaks first": {"1", func(s *scenario) { s.zones["b"].dead = true }, `^NodeUnhealthy: .*\n$`},
		"AWS does not answer":   {"1", func(s *scenario) { s.failingCalls = []string{"Facts"} }, `^ControlPlaneNoAnswer: .*\n$`},
		"the gate is open":      {"2", func(*scenario) {}, `^RollProgress: .*it is safe to replace 1a\n$`},
		"the gate is closed":    {"2", func(s *scenario) { s.launch("b") }, `\nRollProgress: .*cannot replace 1a yet`},
	} {
		s := newScenario(t, c.version)
		c.change(s)
		r := s.nextRun()
		r.Cluster = r.WithMode(input.ModePlanOnly)
		r.start()
		report := Report{Repairs: PredictRepairs(r.Input)}
		report.NotReady = PredictWaits(r.Cluster, report.Repairs, nil)
		var got strings.Builder
		for _, why := range report.WaitReasons() {
			fmt.Fprintf(&got, "%s: %s\n", why.MessageID, why)
		}
		if !regexp.MustCompile(c.want).MatchString(got.String()) {
			t.Errorf("%s: got %q, want a match for %q", name, got.String(), c.want)
		}
	}
}
