//go:build integration

package etcdclient

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/kubetest"
)

// This test covers the whole path that kubectl would use: client-go, port forwarding, TLS and etcd. The instances have no other
// open port.
func TestMembersAreProbedThroughPortForwardingAlone(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	main := startManagedCluster(t, clients, clusterName, "main", 4001)
	addresses := map[string]netip.Addr{}
	apiServer := kubetest.FakeControlPlaneAPI{Ports: func(pod, port string) (net.Conn, error) {
		return net.Dial("tcp", net.JoinHostPort(addresses[strings.TrimPrefix(pod, "etcd-manager-main-")].String(), port))
	}}
	for _, m := range main.Members {
		addresses[m.Instance] = m.Address.Addr()
		apiServer.Instances = append(apiServer.Instances, m.Instance)
	}
	proberVia := func(api kubetest.FakeControlPlaneAPI) Prober {
		config, client := api.Start(t)
		p := newTestProber()
		p.TLS = clients.clientTLS(t, &x509.Certificate{})
		p.Forward = kubeclient.PortForwarder{Cluster: kubeclient.New(client, nil), Config: func(context.Context) (*rest.Config, error) { return config, nil }}.Dial
		p.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, fmt.Errorf("no route to host") }
		return p
	}
	waitForHealth(t, proberVia(apiServer), main, allMembers(topology.MemberHealthy))

	old := apiServer
	old.NoWebSockets = true
	waitForHealth(t, proberVia(old), main, allMembers(topology.MemberHealthy))

	for _, resource := range []string{"pods", "pods/portforward"} {
		restricted := apiServer
		restricted.Forbidden = map[string]bool{resource: true}
		report := proberVia(restricted).Observe(t.Context(), []etcdstatus.Cluster{main})[0]
		if got := report.Reasons["a"]; !strings.Contains(got, "list on pods, and create and get on pods/portforward") {
			t.Errorf("without permission for %s: reason = %s, want it to name the required permissions", resource, got)
		}
	}

	etcdDown := apiServer // instance b runs, but its etcd does not
	etcdDown.Ports = func(pod, port string) (net.Conn, error) {
		if strings.HasSuffix(pod, "-i-b") {
			return nil, fmt.Errorf("dial tcp4 127.0.0.1:%s: connect: connection refused", port)
		}
		return apiServer.Ports(pod, port)
	}
	want := allMembers(topology.MemberHealthy)
	want["b"] = topology.MemberUnhealthy
	if report := waitForHealth(t, proberVia(etcdDown), main, want); !report.Unresponsive["b"] || !strings.Contains(report.Reasons["b"], "connection refused") {
		t.Errorf("unresponsive = %v, reasons = %v; want b unresponsive because the connection was refused", report.Unresponsive, report.Reasons)
	}
}
