package sync

import (
	"testing"

	"github.com/quorate/quorate/condition"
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
