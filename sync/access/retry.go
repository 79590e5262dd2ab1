package access

import (
	"errors"
	"net/http"

	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// readAttempts is how often a read is sent: once for each API server of a three-zone cluster.
const readAttempts = 3

var errAPIUnavailable = errors.New("the API server closed the connection")

// quickRetries replaces client-go's retries of an unavailable API server, which take ten seconds for each request. A
// cluster without quorum would stall every reconcile and quorate status for over a minute.
type quickRetries struct{ next http.RoundTripper }

func (q quickRetries) RoundTrip(request *http.Request) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		response, err := q.next.RoundTrip(request)
		switch {
		case err == nil && response.StatusCode >= http.StatusInternalServerError:
			response.Header.Del("Retry-After")
			return response, nil
		case request.Method != http.MethodGet, !utilnet.IsProbableEOF(err) && !utilnet.IsConnectionReset(err):
			return response, err
		case attempt == readAttempts:
			return nil, errAPIUnavailable // client-go would retry the original error
		}
	}
}
