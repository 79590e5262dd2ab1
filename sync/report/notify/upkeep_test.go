package notify

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
)

func TestWhatIsDueIsNotifiedOnceAcrossRestarts(t *testing.T) {
	f := newRoutingFixture(t, "")
	send := func(target string) {
		why := condition.Of(condition.UpgradeRecommended, "what", "Kubernetes", "target", target, "version", "1.34.2")
		report := upkeep.Report{{Kind: upkeep.Kubernetes, State: upkeep.Due, Target: target, Why: why}}
		f.act(func(n *Notifier) { n.SendDue(status.Status{Name: prod, Upkeep: report}) })
	}

	send("1.34.4")
	send("1.34.4")
	send("1.34.8")

	notices := f.inbox.notices
	if len(notices) != 2 || notices[0].Kind != Due || !strings.Contains(notices[1].Sentence, "1.34.8") || notices[1].Remedy == "" {
		t.Errorf("notices = %+v, want one for each target", notices)
	}
}
