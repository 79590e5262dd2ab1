package kubeclient

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestHungAPIIsNotQueriedAgainAfterTimeout(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests.Add(1); <-r.Context().Done() }))
	defer server.Close()
	c := New(kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL}), nil)
	c.pageTimeout = 200 * time.Millisecond
	for range 3 {
		if _, err := c.Nodes(t.Context()); err == nil || !strings.Contains(err.Error(), "the Kubernetes API did not answer") {
			t.Errorf("error = %v, want it to say that the Kubernetes API did not answer", err)
		}
	}
	if n := requests.Load(); n > 1 {
		t.Errorf("got %d requests, want 1", n)
	}
}
