package observer

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
)

// Dial opens a connection.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// A World is what an observer observes: a kops cluster in a simulated region, with one control-plane node per zone.
type World struct {
	Region  *awssim.Region
	Network simnet.Network
	// Dial connects to an etcd member by its internal host name, over TLS.
	Dial    Dial
	Cluster string
	// Zones are the zones that may have a control-plane node. A member is named after the letter of its zone.
	Zones []string
	// Bucket is the cluster's state store.
	Bucket string
	// Wait sleeps in simulated time. It paces the sampling and the clients.
	Wait func(ctx context.Context, d time.Duration)
	// Steady reports whether the host has run without a recent stall.
	Steady func() bool

	// Members, if set, replaces the queries to etcd. It is for a model of a cluster, in which nothing changes by itself.
	Members func() ClusterStatuses
	// Nodes, if set, returns the Kubernetes nodes by instance ID.
	Nodes func() map[string]Node
}

// A Node is the state of a Kubernetes node.
type Node struct{ Ready, Drained bool }

// Etcds maps the etcd clusters of a kops cluster to their client ports.
var Etcds = map[string]uint16{"main": 4001, "events": 4002}

// MemberIn returns the name of the etcd members in a zone.
func MemberIn(zone string) string { return zone[len(zone)-1:] }

// ZoneOf returns the zone of a member, or "" if there is none.
func (w World) ZoneOf(member string) string {
	i := slices.IndexFunc(w.Zones, func(zone string) bool { return MemberIn(zone) == member })
	if i < 0 {
		return ""
	}
	return w.Zones[i]
}

// ControlPlaneInstances returns the pending and running control-plane instances, by zone.
func (w World) ControlPlaneInstances() map[string][]awssim.Instance {
	byZone := map[string][]awssim.Instance{}
	for _, i := range w.Region.Instances() {
		if _, isControlPlane := i.Tags["k8s.io/role/control-plane"]; isControlPlane && (i.State == "pending" || i.State == "running") {
			byZone[i.Zone] = append(byZone[i.Zone], i)
		}
	}
	return byZone
}

// waitForNext waits for the next multiple of d, so that all waiters wake together. Their operations then overlap, and the
// members wake only once for all of them.
func (w World) waitForNext(ctx context.Context, d time.Duration) {
	now := w.Region.Now()
	w.Wait(ctx, now.Truncate(d).Add(d).Sub(now))
}

// endpoint returns the URL of a member. The scheme is http because Dial adds TLS.
func (w World) endpoint(etcd, member string) string {
	return "http://" + kopsnode.MemberAddress(w.Cluster, etcd, member)
}

// readObject reads an object from the state store through the S3 API.
func (w World) readObject(ctx context.Context, key string) (text []byte, found bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1/"+w.Bucket+"/"+key, http.NoBody)
	if err != nil {
		return nil, false
	}
	region := strings.TrimRight(w.Zones[0], "abcdef")
	request.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=OBSERVER/20260101/%s/s3/aws4_request, SignedHeaders=host, Signature=0", region))
	response := httptest.NewRecorder()
	w.Region.ServeHTTP(response, request)
	return response.Body.Bytes(), response.Code == http.StatusOK
}
