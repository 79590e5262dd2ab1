package access

import (
	"errors"
	"net/http"

	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// maxAttempts is how often an idempotent request is sent: once for each API server of a three-zone cluster.
const maxAttempts = 3

var errAPIUnavailable = errors.New("the API server closed the connection")

// quickRetryTransport retries dropped connections immediately, and suppresses client-go's own retries of an unavailable API
// server. Those take ten seconds for each request, so a cluster without quorum would stall every reconcile and quorate status for
// over a minute.
type quickRetryTransport struct{ next http.RoundTripper }

func (q quickRetryTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		response, err := q.next.RoundTrip(request)
		switch {
		case err == nil && response.StatusCode >= http.StatusInternalServerError:
			response.Header.Del("Retry-After")
			return response, nil
		case !isIdempotent(request), !utilnet.IsProbableEOF(err) && !utilnet.IsConnectionReset(err):
			return response, err
		case attempt == maxAttempts:
			return nil, errAPIUnavailable // client-go would retry the original error
		case request.GetBody != nil:
			request = request.Clone(request.Context())
			if request.Body, err = request.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// isIdempotent reports whether a request is safe to resend: a GET, or a merge patch such as a cordon. Merge patches need retries
// because the load balancer closes connections to old API servers during a rollout.
func isIdempotent(request *http.Request) bool {
	isMergePatch := request.Method == http.MethodPatch && request.Header.Get("Content-Type") == string(types.MergePatchType)
	return request.Method == http.MethodGet || (isMergePatch && request.GetBody != nil)
}
