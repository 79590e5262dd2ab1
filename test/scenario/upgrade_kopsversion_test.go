//go:build integration

package scenario

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// installedKops simulates several installed versions of kops, which differ only in the version that they write.
type installedKops struct {
	bootfiles.Renderer
	versions []string
	// stored, if set, is the kops version in the state store, as after a manual run of that kops.
	stored string
}

func (k *installedKops) Render(ctx context.Context, version string, r rendering.Request) (rendering.Result, error) {
	if len(r.Store) > 0 { // a sketch has no store, and uses the default kops
		if version = cmp.Or(rendering.NewerVersion(version, k.stored), kopsbin.DefaultVersion); !slices.Contains(k.versions, version) {
			return rendering.Result{}, fmt.Errorf("render: %w", &kopsbin.NotFoundError{Version: version, Installed: k.versions})
		}
	}
	result, err := k.Renderer.Render(ctx, "", r)
	result.Files = map[string]string{"kops-version.txt": cmp.Or(version, kopsbin.DefaultVersion)}
	return result, err
}

func TestUnrequestedKopsVersionIsRefusedButRepairsContinue(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process.usePlainKops(t, n.want.Region)
		builder := n.process.kops.(bootfiles.TopologyBuilder)
		kops := &installedKops{Renderer: builder.Renderer, versions: []string{"1.36.2"}}
		builder.Renderer = kops
		n.process.kops = builder
		n.until("kops 1.36.2 has written the cluster", 3*time.Hour, n.isConverged)

		const drift = `drift: kops 1.36.3 wrote the state store, not 1.36.2; write quorate.dev/kops-version: "1.36.3"`
		for _, c := range []struct{ installed, stored, annotation, want string }{
			{"1.35.1 1.36.3 1.37.0", "", "", `install it, or upgrade the cluster, which replaces every instance and cannot be undone, with quorate.dev/kops-version: "1.36.3"`},
			{"1.36.2", "1.36.3", "", drift},
			{"1.36.2 1.36.3", "1.36.3", "", drift},
			{"1.36.2 1.36.3", "1.36.3", "1.36.2", drift},
		} {
			kops.versions, kops.stored = strings.Fields(c.installed), c.stored
			n.annotate("kops-version", c.annotation)
			n.reconcileForMinutes(2)
			if why := n.last.Status.SyncReason().String(); !n.isIdle() || !strings.Contains(why, c.want) {
				t.Fatalf("%+v: want an idle service with the expected reason, got: %s", c, why)
			}
		}

		broken := n.instanceOf(controlPlaneGroup("b"))
		n.sim.region.KillInstance(broken)
		n.until("the broken node is replaced", time.Hour, func() bool {
			return n.isIdle() && strings.HasSuffix(n.sim.describeLosses(), "6 of 6 members up")
		})
		n.wantQuorum()

		n.annotate("kops-version", "1.36.3")
		n.until("the cluster has the new version", time.Hour, n.isConverged)

		n.annotate("kops-version", "1.36.2")
		if n.reconcileForMinutes(2); !strings.Contains(n.last.Status.SyncReason().String(), "kops 1.36.3 has been applied, and kops cannot be downgraded") {
			t.Errorf("after a revert, want the downgrade refused, got: %s", n.last.Status.SyncReason().String())
		}
	})
}
