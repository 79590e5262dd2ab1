package web

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// someUpkeep has every field of an item.
func someUpkeep() upkeep.Report {
	why := condition.Of(condition.UpgradeRecommended, "what", "Kubernetes", "target", "1.34.8", "version", "1.34.2")
	return upkeep.Report{
		{Kind: upkeep.Kubernetes, State: upkeep.Due, Current: "1.34.2", Target: "1.34.8", Why: why},
		{Kind: upkeep.Image, State: upkeep.Due, Subjects: []string{"<b>nodes"}, Current: "ami-1", Target: "ami-2", Requested: true},
		{Kind: upkeep.Authority, State: upkeep.Current, Subjects: []string{"kubernetes-ca"}, Expires: time.Now().Add(200*24*time.Hour + 12*time.Hour)},
	}
}

func TestThePagesShowWhatIsDue(t *testing.T) {
	handler := Handler(Config{Health: newHealthy(t), Board: boardWithEnvironments(t), Plans: newTestPlans(t), Metrics: http.NotFoundHandler()})

	for path, texts := range map[string][]string{
		"/": {"Upkeep due: Kubernetes, image of &lt;b&gt;nodes"},
		"/clusters/" + waitingCluster: {
			"1.34.2 → 1.34.8", "image of &lt;b&gt;nodes", "CA kubernetes-ca", "200 days left", "Next: run quorate upgrade",
		},
	} {
		page := get(t, handler, path).Body.String()
		for _, want := range texts {
			if !strings.Contains(page, want) {
				t.Errorf("%s lacks %q", path, want)
			}
		}
	}
}
