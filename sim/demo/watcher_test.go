package demo

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type healthyMembers struct{ clientv3.Maintenance }

func (healthyMembers) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{}, nil
}

func TestTheLastCheckTellsASlowMemberFromAMissingOne(t *testing.T) {
	for missed, want := range map[int]int{0: 3, 1: 3, lastProbes: 2} {
		probes := 0
		w := watcher{endpoints: []string{"a", "b", "c"}, client: &clientv3.Client{Maintenance: healthyMembers{}}}
		w.dial = func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "c" {
				if probes++; probes <= missed {
					return nil, context.DeadlineExceeded
				}
			}
			near, far := net.Pipe()
			return near, far.Close()
		}
		if got := w.summary(t.Context()).Healthy; got != want {
			t.Errorf("a member missed %d probes: %d are healthy, want %d", missed, got, want)
		}
	}
}

func TestASlowHandshakeIsNoLossOfQuorum(t *testing.T) {
	for handshake, want := range map[time.Duration]int{time.Second: 3, 2 * askLimit: 0} {
		synctest.Test(t, func(t *testing.T) {
			w := watcher{endpoints: []string{"a", "b", "c"}, client: &clientv3.Client{Maintenance: healthyMembers{}}}
			w.dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
				pause(ctx, handshake)
				near, _ := net.Pipe()
				return near, ctx.Err()
			}
			if got := w.ask(t.Context()); got != want {
				t.Errorf("a handshake takes %s: %d are healthy, want %d", handshake, got, want)
			}
		})
	}
}
