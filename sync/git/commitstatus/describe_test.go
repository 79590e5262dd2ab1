package commitstatus

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
)

func TestURLOfAPageGivesWayToTheCause(t *testing.T) {
	const path = "docs/how-to/install-kops.md"
	const url = "https://github.com/quorate/quorate/blob/main/" + path
	for cause, want := range map[string]string{
		"no kops":                "see " + url,
		strings.Repeat("x", 60):  "see " + path,
		strings.Repeat("x", 200): "see " + path,
	} {
		got := Describe(condition.Of(condition.KopsUnavailable, "why", cause, "remedy", "see "+url))
		if !strings.Contains(got, want) {
			t.Errorf("a cause of %d characters: got %q, want it to have %q", len(cause), got, want)
		}
	}
}
