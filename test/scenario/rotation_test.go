//go:build integration

package scenario

import (
	"context"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

const (
	rotatedKeyset   = "pki/private/service-account/keyset.yaml"
	trustedKeysFile = "addons/trusted-keys.yaml"
)

// keyedKops also renders a file that depends on the public part of a keyset.
type keyedKops struct{ bootfiles.Renderer }

func (k keyedKops) Render(ctx context.Context, version string, request rendering.Request) (rendering.Result, error) {
	result, err := k.Renderer.Render(ctx, version, request)
	if err != nil {
		return rendering.Result{}, err
	}

	if !request.Sketch {
		trusted := sha256.Sum256([]byte(request.Store[rotatedKeyset]))
		result.Secrets = []string{rotatedKeyset}
		result.Files = map[string]string{trustedKeysFile: fmt.Sprintf("trusted: sha-%x\n", trusted)}
	}
	return result, nil
}

func TestAKeyRotationIsNoDrift(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		const store = "s3://" + stateBucket + "/" + clusterName + "/"
		n := newScenario(t, withDriftPolicy("report"))
		keys, err := keyset.New("service-account")
		n.must(err)
		n.must(n.sim.region.WriteObject(store+rotatedKeyset, keys.YAML()))

		n.process.usePlainKops(t, n.want.Region)
		builder := n.process.kops.(bootfiles.TopologyBuilder)
		builder.Renderer = keyedKops{builder.Renderer}
		n.process.kops = builder
		n.until("the cluster has the keyset", 3*time.Hour, n.isConverged)

		readTrusted := func() string {
			content, err := n.sim.region.ReadObject(store + trustedKeysFile)
			n.must(err)
			return string(content)
		}

		for step := range 3 {
			before := readTrusted()
			n.advanceMinute()
			n.must(keys.Rotate())
			n.must(n.sim.region.WriteObject(store+rotatedKeyset, keys.YAML()))

			n.until("the new key is applied", time.Hour, func() bool {
				if fields := n.driftedFields(); len(fields) > 0 {
					t.Fatalf("step %d: %q count as drift", step, fields)
				}
				return n.isConverged()
			})
			if readTrusted() == before {
				t.Errorf("step %d: the new key is not trusted", step)
			}
		}
	})
}
