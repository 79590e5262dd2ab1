package demo

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type healthyMembers struct{ clientv3.Maintenance }

func (healthyMembers) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{}, nil
}

func TestOnlyARefusedConnectionCountsAsAMissingMember(t *testing.T) {
	const forever = time.Hour
	for name, tc := range map[string]struct {
		slowFor, refusedFor time.Duration // applies to members b and c, starting after one second
		healthy, minHealthy int
	}{
		"all answer":                     {healthy: 3, minHealthy: 3},
		"a busy computer delays probes":  {slowFor: 30 * time.Second, healthy: 3, minHealthy: 3},
		"the last check is delayed, too": {slowFor: time.Minute + probeTimeout, healthy: 3, minHealthy: 3},
		"two never answer again":         {slowFor: forever, healthy: 1, minHealthy: 3},
		"two are down for a second":      {refusedFor: time.Second, healthy: 3, minHealthy: 1},
		"two stay down":                  {refusedFor: forever, healthy: 1, minHealthy: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				onset := time.Now().Add(time.Second)
				w := watcher{endpoints: []string{"a", "b", "c"}, client: &clientv3.Client{Maintenance: healthyMembers{}}}
				w.dial = func(ctx context.Context, _, address string) (net.Conn, error) {
					switch since := time.Since(onset); {
					case address == "a" || since < 0:
					case since < tc.refusedFor:
						return nil, syscall.ECONNREFUSED
					case since < tc.slowFor:
						<-ctx.Done()
						return nil, ctx.Err()
					}
					near, far := net.Pipe()
					return near, far.Close()
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				w.run(ctx)
				if got := w.summary(t.Context()); got.Healthy != tc.healthy || got.SmallestHealthy != tc.minHealthy {
					t.Errorf("Healthy = %d and SmallestHealthy = %d, want %d and %d", got.Healthy, got.SmallestHealthy, tc.healthy, tc.minHealthy)
				}
			})
		})
	}
}
