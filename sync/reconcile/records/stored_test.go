package records

import (
	"testing"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "admitted.json", edits.Record{})
	formattest.Check(t, "backups.json", map[string][]backups.Verification{})
	formattest.Check(t, "cilium-addon.json", topology.AddonCopy{})
	formattest.Check(t, "drift.json", drift.History{})
	formattest.Check(t, "identity.json", identity.Identity{})
	formattest.Check(t, "launch-settings.json", topology.LaunchSettings{})
	formattest.Check(t, "lease.json", lease.Record{})
	formattest.Check(t, "restore.json", restore.Log{})
	formattest.Check(t, "rollout.json", Rollout{})
	formattest.Check(t, "settings.json", storedSettings{})
	formattest.Check(t, "status.json", status.Stored{})
	formattest.Check(t, "watch.json", Watch{})
}
