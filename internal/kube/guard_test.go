package kube_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/internal/kube"
)

const onePod = `{"kind": "PodList", "apiVersion": "v1", "items": [{"metadata": {"name": "web", "namespace": "shop"}}]}`

func TestNoChangeReachesKubernetesAfterTheLease(t *testing.T) {
	cordoned := kube.Node{Name: "a", Draining: time.Now()}
	for name, c := range map[string]struct {
		node    kube.Node
		allowed int32 // how often the guard says yes
		left    time.Duration
		arrive  int32
	}{
		"the lease holds":                  {cordoned, 100, time.Hour, 2}, // the list of pods, and an eviction
		"stopped before the list is saved": {cordoned, 1, time.Hour, 0},
		"stopped before an eviction":       {cordoned, 2, time.Hour, 1},
		"stopped before a cordon":          {kube.Node{Name: "a"}, 1, time.Hour, 0},
		"no time of the lease is left":     {cordoned, 100, 0, 0},
	} {
		for protocol, http2 := range map[string]bool{"HTTP 1.1": false, "HTTP 2": true} {
			t.Run(name+", "+protocol, func(t *testing.T) {
				var arrived, asked atomic.Int32
				server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if _, err := io.ReadAll(r.Body); err == nil && r.Method != http.MethodGet {
						arrived.Add(1)
					}
					w.Header().Set("Content-Type", "application/json")
					io.WriteString(w, onePod)
				}))
				server.EnableHTTP2 = http2
				server.StartTLS()
				api, err := kubernetes.NewForConfigAndClient(&rest.Config{Host: server.URL}, server.Client())
				if err != nil {
					t.Fatal(err)
				}
				guard := func(context.Context, string) error {
					if asked.Add(1) > c.allowed {
						return errors.New("the lease is lost")
					}
					return nil
				}
				guarded := kube.New(api, nil).WithGuard(guard, func() time.Time { return time.Now().Add(c.left) })
				_, err = guarded.Drain(t.Context(), c.node, kube.DrainOptions{Unmanaged: true})
				if server.Close(); arrived.Load() != c.arrive || (err == nil) != (c.arrive == 2) {
					t.Errorf("%d changes arrived, want %d; error: %v", arrived.Load(), c.arrive, err)
				}
			})
		}
	}
}
