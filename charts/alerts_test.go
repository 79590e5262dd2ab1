package charts

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestAlertsAndTheirMetricsAreDocumented checks the alert rules and the dashboard against the documentation, which must have a section for
// each alert and a row for each metric.
func TestAlertsAndTheirMetricsAreDocumented(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	find := func(pattern, text string) (all []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			all = append(all, m[1])
		}
		return all
	}
	rules, page, known := read("quorate/rules.yaml"), read("../docs/how-to/respond-to-an-alert.md"), read("../docs/reference/metrics.md")
	alerts := find(`- alert: (\w+)`, rules)
	if d := cmp.Diff(find(`(?m)^## (Quorate\w+)$`, page), alerts); d != "" || len(alerts) == 0 {
		t.Errorf("-docs/how-to/respond-to-an-alert.md +rules.yaml:\n%s", d)
	}
	if d := cmp.Diff(find(`runbook_url: \S+/docs/how-to/respond-to-an-alert.md#(\w+)`, rules), find(`(\w+)`, strings.ToLower(strings.Join(alerts, " ")))); d != "" {
		t.Errorf("runbook_url anchors do not match the alert names (-anchors +names):\n%s", d)
	}
	for _, name := range find(`\b(quorate_\w+)`, rules+read("quorate/dashboard.json")) {
		if !strings.Contains(known, "`"+strings.TrimSuffix(name, "_bucket")+"`") {
			t.Errorf("metric %s is not in docs/reference/metrics.md", name)
		}
	}
}
