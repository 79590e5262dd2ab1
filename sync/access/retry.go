package access

import (
	"errors"
	"fmt"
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
		if err == nil {
			if response.StatusCode >= http.StatusInternalServerError {
				response.Header.Del("Retry-After") // client-go retries a server error only if it has this header
			}
			return response, nil
		}

		isDropped := utilnet.IsProbableEOF(err) || utilnet.IsConnectionReset(err)
		if !isDropped || !isIdempotent(request) {
			return nil, err
		}
		if attempt == maxAttempts {
			// err is neither wrapped nor quoted: client-go recognizes it by its type or its text, and would retry it.
			return nil, errAPIUnavailable
		}

		request, err = rewindBody(request)
		if err != nil {
			return nil, err
		}
	}
}

// rewindBody returns the request with a body that can be sent again.
func rewindBody(request *http.Request) (*http.Request, error) {
	if request.GetBody == nil {
		return request, nil
	}

	body, err := request.GetBody()
	if err != nil {
		return nil, fmt.Errorf("rewind the body of the request: %w", err)
	}

	rewound := request.Clone(request.Context())
	rewound.Body = body
	return rewound, nil
}

// isIdempotent reports whether a request is safe to resend: a GET, or a merge patch such as a cordon. Merge patches need retries
// because the load balancer closes connections to old API servers during a rollout.
func isIdempotent(request *http.Request) bool {
	isMergePatch := request.Method == http.MethodPatch && request.Header.Get("Content-Type") == string(types.MergePatchType)
	return request.Method == http.MethodGet || (isMergePatch && request.GetBody != nil)
}
