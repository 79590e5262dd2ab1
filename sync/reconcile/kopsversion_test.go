package reconcile_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// onlyBuild is a service that has one build of kops, whichever is asked for.
type onlyBuild struct {
	bootfiles.Renderer
	version string
}

func (b *onlyBuild) Render(ctx context.Context, _ string, r rendering.Request) (rendering.Result, error) {
	made, err := b.Renderer.Render(ctx, "", r)
	made.Files = map[string]string{"kops-version.txt": b.version}
	return made, err
}

func TestAnotherBuildOfKopsIsRefusedUntilItIsAskedForAndRepairsGoOn(t *testing.T) {
	t.Parallel()
	n := newScenario(t, small)
	n.life.askPlainKops(t, n.want.Region)
	kops := n.life.kops.(bootfiles.Furnisher)
	build := &onlyBuild{kops.Renderer, "1.36.2"}
	kops.Renderer = build
	n.life.kops = kops
	n.until("kops 1.36.2 has written the cluster", 3*time.Hour, n.well)

	build.version = "1.36.3"
	for _, asked := range []string{"", "1.36.2"} {
		n.want.Policy.KopsVersion = asked
		n.reconciles(2)
		if why := n.last.Reason(); !n.last.Idle() || !strings.Contains(why, `write quorate.dev/kops-version: "1.36.3"`) {
			t.Fatalf("with the annotation %q: %s", asked, why)
		}
	}

	broken := n.instanceOf(masterIn("b"))
	n.sim.region.KillInstance(broken)
	n.until("the broken node is replaced", time.Hour, func() bool {
		return n.last.Idle() && strings.HasSuffix(n.sim.out(), "6 of 6 members up")
	})
	n.wantQuorum()

	n.want.Policy.KopsVersion = "1.36.3"
	n.until("the cluster has the new version", time.Hour, n.well)
}
