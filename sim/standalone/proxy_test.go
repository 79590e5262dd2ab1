package standalone

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/simnet"
)

func TestProxyNamesEachRefusedDestinationOnce(t *testing.T) {
	r := &Running{Region: awssim.New(awssim.Config{})}
	t.Cleanup(r.Region.Close)
	var out strings.Builder
	dial := reportRefusals(r.dial, &out)

	// A canceled context keeps a dialer that lacks the guard from sending anything.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for _, address := range []string{"192.0.2.7:8080", "host.invalid:443", "192.0.2.7:8080"} {
		if _, err := dial(ctx, "tcp", address); !errors.Is(err, simnet.ErrNotSimulated) {
			t.Errorf("dial %s: %v, want a refusal", address, err)
		}
	}

	want := `the proxy refuses "192.0.2.7:8080": it is not part of the simulated region
the proxy refuses "host.invalid:443": it is not part of the simulated region
`
	if out.String() != want {
		t.Errorf("output:\n%swant:\n%s", &out, want)
	}
}
