package publishing

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

func TestNewWordingIsStoredOnlyWhileAChangeProgresses(t *testing.T) {
	reasonAfter := func(done int) []condition.Condition {
		return []condition.Condition{condition.Of(condition.Relabeling, "group", "nodes", "done", done, "total", 2)}
	}

	for state, wantStored := range map[status.Sync]bool{status.Progressing: true, status.Waiting: false} {
		before := statusFingerprint(status.Status{Sync: state, Conditions: reasonAfter(0)})
		after := statusFingerprint(status.Status{Sync: state, Conditions: reasonAfter(1)})

		if isStored := before != after; isStored != wantStored {
			t.Errorf("%s: a new count is stored: %t, want %t", state, isStored, wantStored)
		}
	}
}

func TestAStatusIsStoredAgainWhenCertificatesAreAboutToExpire(t *testing.T) {
	warned := status.Status{Notices: []condition.Condition{condition.Of(condition.CertificatesExpire)}}
	if statusFingerprint(warned) == statusFingerprint(status.Status{}) {
		t.Error("the warning does not change the fingerprint, so quorate status would not show it")
	}
}

func TestWhichChangeOfAnOutlookIsStored(t *testing.T) {
	start := time.Date(2027, time.January, 4, 8, 0, 0, 0, time.UTC)
	later := start.Add(time.Hour)

	for name, c := range map[string]struct {
		before, after rules.Outlook
		wantStored    bool
	}{
		"a start that moves with each reconcile": {
			before: rules.Outlook{Earliest: start},
			after:  rules.Outlook{Earliest: later},
		},
		"another window": {
			before:     rules.Outlook{Earliest: start, IsScheduled: true},
			after:      rules.Outlook{Earliest: later, IsScheduled: true},
			wantStored: true,
		},
		"a wait that has ended": {
			before:     rules.Outlook{Waits: []string{"a soak", "the next window"}},
			after:      rules.Outlook{Waits: []string{"the next window"}},
			wantStored: true,
		},
	} {
		before := statusFingerprint(status.Status{Outlook: status.Outlook{Outlook: c.before}})
		after := statusFingerprint(status.Status{Outlook: status.Outlook{Outlook: c.after}})

		if isStored := before != after; isStored != c.wantStored {
			t.Errorf("%s: it is stored: %t, want %t", name, isStored, c.wantStored)
		}
	}
}
