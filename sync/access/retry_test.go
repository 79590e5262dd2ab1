package access

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

func TestAnUnavailableAPIServerIsNotRetriedForLong(t *testing.T) {
	for name, respond := range map[string]func(http.ResponseWriter){
		"it closes the connection": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"it asks to come back": func(w http.ResponseWriter) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
		},
	} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { requests.Add(1); respond(w) }))
		t.Cleanup(server.Close)
		client := kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL, Transport: quickRetryTransport{http.DefaultTransport}})
		if _, err := client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{}); err == nil || requests.Load() > maxAttempts {
			t.Errorf("%s: got %d requests and error %v, want an error within maxAttempts", name, requests.Load(), err)
		}
	}
}

func TestOnlyAMergePatchIsRepeatedAfterALostConnection(t *testing.T) {
	const patch = `{"spec":{"unschedulable":true}}`
	for kind, repeated := range map[types.PatchType]bool{types.MergePatchType: true, types.JSONPatchType: false} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); requests.Add(1) == 1 || string(body) != patch {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, `{"apiVersion":"v1","kind":"Node"}`)
		}))
		t.Cleanup(server.Close)
		client := kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL, Transport: quickRetryTransport{http.DefaultTransport}})
		if _, err := client.CoreV1().Nodes().Patch(t.Context(), "node", kind, []byte(patch), metav1.PatchOptions{}); (err == nil) != repeated {
			t.Errorf("%s: got %d requests and error %v, want only a merge patch to be retried", kind, requests.Load(), err)
		}
	}
}
