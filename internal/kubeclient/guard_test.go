package kubeclient_test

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
	"github.com/quorate/quorate/internal/kubeclient"
)

const onePod = `{"kind": "PodList", "apiVersion": "v1", "items": [{"metadata": {"name": "web", "namespace": "shop"}}]}`

func TestNoChangeReachesKubernetesAfterLeaseIsLost(t *testing.T) {
	cordoned := kube.Node{Name: "a", Draining: time.Now()}
	for name, c := range map[string]struct {
		node        kube.Node
		allowed     int32 // how many calls the guard allows
		leaseLeft   time.Duration
		wantChanges int32
	}{
		"the lease holds":                  {cordoned, 100, time.Hour, 2}, // saving the list of pods, and one eviction
		"stopped before the list is saved": {cordoned, 1, time.Hour, 0},
		"stopped before an eviction":       {cordoned, 2, time.Hour, 1},
		"stopped before a cordon":          {kube.Node{Name: "a"}, 1, time.Hour, 0},
		"no time of the lease is left":     {cordoned, 100, 0, 0},
	} {
		for protocol, http2 := range map[string]bool{"HTTP 1.1": false, "HTTP 2": true} {
			t.Run(name+", "+protocol, func(t *testing.T) {
				var changes, guardCalls atomic.Int32
				server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if _, err := io.ReadAll(r.Body); err == nil && r.Method != http.MethodGet {
						changes.Add(1)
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
					if guardCalls.Add(1) > c.allowed {
						return errors.New("the lease is lost")
					}
					return nil
				}
				guarded := kubeclient.New(api, nil).WithGuard(guard, func() time.Time { return time.Now().Add(c.leaseLeft) })
				_, err = guarded.Drain(t.Context(), c.node, kubeclient.DrainOptions{Unmanaged: true})
				if server.Close(); changes.Load() != c.wantChanges || (err == nil) != (c.wantChanges == 2) {
					t.Errorf("%d changes reached the API server, want %d; error: %v", changes.Load(), c.wantChanges, err)
				}
			})
		}
	}
}
