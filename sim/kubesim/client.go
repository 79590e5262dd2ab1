package kubesim

import (
	"net/http"
	"net/http/httptest"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// Clientset returns client-go's real client for [Cluster.Handler].
func (c *Cluster) Clientset() kubernetes.Interface { return NewClientset(c.Handler()) }

// NewClientset returns client-go's real client for a handler, without a socket or a rate limit. To intercept requests, pass a
// handler that wraps [Cluster.Handler].
func NewClientset(handler http.Handler) kubernetes.Interface {
	return kubernetes.NewForConfigOrDie(&rest.Config{
		Host:      "http://kubernetes.invalid",
		Transport: inProcessTransport{handler},
		QPS:       -1,
	})
}

// inProcessTransport calls a handler in the client's goroutine.
type inProcessTransport struct{ handler http.Handler }

func (t inProcessTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	received := *r // a ServeMux modifies its request
	if received.Body == nil {
		received.Body = http.NoBody
	}
	defer received.Body.Close()

	if err := r.Context().Err(); err != nil {
		return nil, err
	}

	recorder := httptest.NewRecorder()
	t.handler.ServeHTTP(recorder, &received)
	return recorder.Result(), nil
}
