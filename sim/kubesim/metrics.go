package kubesim

import (
	"fmt"
	"net/http"
)

// A DeprecatedRequest is a client's use of a deprecated API.
type DeprecatedRequest struct {
	Group          string `json:"group"`
	Version        string `json:"version"`
	Resource       string `json:"resource"`
	RemovedRelease string `json:"removedRelease"`
	// Zone is the zone of the API server that served the request. Empty means all API servers.
	Zone string `json:"zone"`
}

// serveMetrics serves the only API server metric that Quorate reads.
func (n *Node) serveMetrics(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "# TYPE apiserver_requested_deprecated_apis gauge")
	for _, r := range n.cluster.currentFaults().DeprecatedRequests {
		if r.Zone == "" || r.Zone == n.machine.Host.Zone {
			fmt.Fprintf(w, "apiserver_requested_deprecated_apis{group=%q,removed_release=%q,resource=%q,subresource=\"\",version=%q} 1\n", r.Group, r.RemovedRelease, r.Resource, r.Version)
		}
	}
}
