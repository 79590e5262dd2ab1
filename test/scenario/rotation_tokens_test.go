//go:build integration

package scenario

import (
	"context"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/status"
)

// tokenKops is [keyedKops] with the steps of a rotation.
type tokenKops struct{ keyedKops }

func (tokenKops) Rotate(ctx context.Context, version string, rotation rendering.Rotation) (map[string]string, error) {
	return rotatingKops{}.Rotate(ctx, version, rotation)
}

func TestServiceAccountIsDistrustedOnlyAfterADay(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := keyScenario{scenario: newScenario(t, small)}
		keys, err := keyset.New("service-account")
		n.must(err)
		n.writeKeyset("service-account", string(keys.YAML()))

		n.process.usePlainKops(t, n.want.Region)
		builder := n.process.kops.(bootfiles.TopologyBuilder)
		builder.Renderer = tokenKops{keyedKops{builder.Renderer}}
		n.process.kops = builder
		n.until("the cluster has the keyset", 3*time.Hour, n.isConverged)

		n.annotate("rotate-keys", "2027-01")
		n.until("promote is offered", time.Hour, n.shows(condition.RotationUnconfirmed))
		n.confirmStep(condition.RotationUnconfirmed)
		n.until("distrust waits", time.Hour, n.shows(condition.RotationAwaitsTokens))

		advance(23 * time.Hour)
		n.reconcileForMinutes(2)
		if got := n.last.Status; got.Sync != status.Waiting || !got.SyncReason().Is(condition.RotationAwaitsTokens) {
			t.Errorf("after 23 hours, the status is %s: %s", got.Sync, got.SyncReason())
		}
		if outcome := reconcile.PromotionOutcome(n.last, n.want); outcome.Applied || !outcome.Done {
			t.Errorf("later environments must wait, and the slot must be free: %+v", outcome)
		}

		advance(time.Hour)
		n.until("distrust is offered", time.Minute, n.shows(condition.RotationUnconfirmed))
		n.confirmStep(condition.RotationUnconfirmed)
		n.until("the rotation is over", time.Hour, n.isConverged)
		if _, _, trusted := n.readKeyset("service-account"); len(trusted) != 1 {
			t.Errorf("the keys %v are trusted, want only the new one", trusted)
		}
	})
}
