package review

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sync/rules"
)

func TestAPullRequestCanConfirmTheIDThatItPrints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock starts on 2000-01-01
		frozen := strings.Replace(rulesWithApproval("ada"), "approvals:", "timeZone: UTC, freezes: [{from: 2000-01-01, to: 2000-01-09}], approvals:", 1)
		manifest := clusterManifest("one.example.com")

		// The cluster is merged already, and waits. The pull request itself adds nothing to it.
		d := newFakeEnv(t)
		d.push("a", map[string]string{rules.File: frozen, "one": manifest})
		d.propose(7, "b", map[string]string{rules.File: frozen, "one": manifest + "# urgent\n"})
		d.startService(t)
		advance(5 * time.Minute)
		line := regexp.MustCompile(`quorate.dev/confirm: now-\w+`).FindString(d.stickyComment(7, "plan"))
		if line == "" {
			t.Fatalf("the comment has no ID:\n%s", d.stickyComment(7, "plan"))
		}

		confirmed := strings.Replace(manifest, "metadata:\n", "metadata:\n  annotations: {"+line+"}\n", 1)
		d.propose(7, "c", map[string]string{rules.File: frozen, "one": confirmed})
		advance(5 * time.Minute)
		comment := d.stickyComment(7, "plan")
		wantContains(t, "the comment", comment, "confirmed to start without waiting", "nodes.one.example.com")
		wantContains(t, "the approvals", d.status("c", approvalsContext), "needs one approval")
		if strings.Contains(comment, "frozen") || strings.Contains(comment, "too urgent") {
			t.Errorf("the comment still says that the plan waits:\n%s", comment)
		}
	})
}

func TestTheCommentSaysWhatDoesNotWait(t *testing.T) {
	for want, e := range map[string]exemptions{
		"Frozen.": {},
		"":        {addsCapacity: true, onlyAddsCapacity: true},
		"Frozen. Worker groups grow at once; only the rest waits.":                      {addsCapacity: true},
		"Frozen. The restore does not wait for that; any other change does.":            {restores: true, canRestoreAlone: true},
		"Frozen. ⚠ The restore waits too, because it needs other changes of this plan.": {restores: true},
	} {
		if got := strings.Join(e.adjustWaits([]string{"Frozen."}), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
