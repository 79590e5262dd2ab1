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

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sim/kubetest"
)

// The whole way from wherever kubectl works: client-go, port forwarding, TLS, etcd. The instances have no other
// open port.
func TestMembersAreAskedThroughKubernetesAlone(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	main := managed3(t, clients, ha, "main", 4001)
	addresses := map[string]netip.Addr{}
	masters := kubetest.MasterAPI{Ports: func(pod, port string) (net.Conn, error) {
		return net.Dial("tcp", net.JoinHostPort(addresses[strings.TrimPrefix(pod, "etcd-manager-main-")].String(), port))
	}}
	for _, m := range main.Members {
		addresses[m.Instance] = m.Address.Addr()
		masters.Instances = append(masters.Instances, m.Instance)
	}
	through := func(api kubetest.MasterAPI) Prober {
		config, client := api.Start(t)
		p := prober()
		p.TLS = clients.client(t, &x509.Certificate{})
		p.Forward = kube.PortForwarder{Cluster: kube.New(client, nil), Config: func(context.Context) (*rest.Config, error) { return config, nil }}.Dial
		p.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, fmt.Errorf("no route to host") }
		return p
	}
	expect(t, through(masters), main, every(quorum.Healthy))

	old := masters
	old.NoWebSockets = true
	expect(t, through(old), main, every(quorum.Healthy))

	for _, resource := range []string{"pods", "pods/portforward"} {
		bound := masters
		bound.Forbidden = map[string]bool{resource: true}
		report := through(bound).Observe(t.Context(), []Cluster{main})[0]
		if got := report.Reasons["a"]; !strings.Contains(got, "list on pods, and create and get on pods/portforward") {
			t.Errorf("without the right to %s: %s", resource, got)
		}
	}

	moved := masters // b's instance lives, and etcd on it does not
	moved.Ports = func(pod, port string) (net.Conn, error) {
		if strings.HasSuffix(pod, "-i-b") {
			return nil, fmt.Errorf("dial tcp4 127.0.0.1:%s: connect: connection refused", port)
		}
		return masters.Ports(pod, port)
	}
	want := every(quorum.Healthy)
	want["b"] = quorum.Unhealthy
	if report := expect(t, through(moved), main, want); !report.Unresponsive["b"] || !strings.Contains(report.Reasons["b"], "connection refused") {
		t.Errorf("silent %v, %v", report.Unresponsive, report.Reasons)
	}
}
