//go:build integration

package scenario

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
)

func TestAddingOrRemovingAnAPICertificateIsDestructive(t *testing.T) {
	t.Parallel()
	const class, certificate = "      class: Network\n", "      sslCertificate: arn:aws:acm:us-east-1:123456789012:certificate/1\n"
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, small)
		for _, step := range []struct{ manifest, loss string }{
			{strings.Replace(small, class, class+certificate, 1), "port 443 terminates TLS"},
			{small, "port 8443 closes"},
		} {
			n.commitManifest(step.manifest, step.loss)
			n.reconcile()
			rows := fmt.Sprint(render.Summarize(n.last.Planned.Render()).Rows)
			if n.last.Planned.Plan.Risk() != diff.RiskDestructive || !strings.Contains(rows, step.loss) {
				t.Errorf("want a destructive plan that says %q, got %s", step.loss, rows)
			}
			n.until("the change is applied", time.Hour, n.isConverged)
		}
	})
}
