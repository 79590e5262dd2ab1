//go:build integration

package etcdclient

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// authority is the etcd-clients-ca of a test.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	pair := authority{}.issue(t, &x509.Certificate{Subject: pkix.Name{CommonName: "etcd-clients-ca"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	return authority{pair.Leaf, pair.PrivateKey.(*ecdsa.PrivateKey)}
}

// issue signs a certificate. It is valid for an hour, unless the template sets NotAfter. The zero authority self-signs.
func (a authority) issue(t *testing.T, template *x509.Certificate) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	if template.NotAfter.IsZero() {
		template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	}
	parent, signer := a.certificate, a.key
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// clientTLS returns the TLS configuration that a Prober needs for members that trust this authority.
func (a authority) clientTLS(t *testing.T, template *x509.Certificate) *tls.Config {
	t.Helper()
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	roots := x509.NewCertPool()
	roots.AddCert(a.certificate)
	return &tls.Config{Certificates: []tls.Certificate{a.issue(t, template)}, RootCAs: roots, MinVersion: tls.VersionTLS12}
}

func writePEM(t *testing.T, path, kind string, der []byte) string {
	t.Helper()
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startManagedCluster starts three members with etcd-manager's names and ports. The client port requires a client certificate.
// The server certificate covers the member's names and 127.0.0.1, but never the instance's address.
func startManagedCluster(t *testing.T, a authority, cluster, etcd string, port uint16) etcdstatus.Cluster {
	t.Helper()
	addresses := &embeddedCluster{net: reserveNet(t)}
	c := etcdstatus.Cluster{Name: etcd}
	var initial []string
	for i, m := range []string{"a", "b", "c"} {
		initial = append(initial, etcdstatus.ManagerName(etcd, m)+"="+addresses.url(i, 2380))
	}
	folder := t.TempDir()
	ca := writePEM(t, filepath.Join(folder, "ca"), "CERTIFICATE", a.certificate.Raw)
	var started []*embed.Etcd
	for i, m := range []string{"a", "b", "c"} {
		name := etcdstatus.ManagerName(etcd, m)
		_, peer := etcdstatus.MemberEndpoints(cluster, etcd, m)
		host, _, _ := strings.Cut(peer, ":")
		pair := a.issue(t, &x509.Certificate{
			DNSNames: []string{name, host}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		})
		key, err := x509.MarshalECPrivateKey(pair.PrivateKey.(*ecdsa.PrivateKey))
		if err != nil {
			t.Fatal(err)
		}
		config := embed.NewConfig()
		config.Name, config.Dir, config.InitialCluster = name, t.TempDir(), strings.Join(initial, ",")
		config.UnsafeNoFsync, config.TickMs, config.ElectionMs = true, 50, 500
		config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
		config.ListenPeerUrls, config.AdvertisePeerUrls = urls(t, addresses.url(i, 2380)), urls(t, addresses.url(i, 2380))
		config.ListenClientUrls = []url.URL{{Scheme: "https", Host: netip.AddrPortFrom(addresses.addr(i), port).String()}}
		config.AdvertiseClientUrls = urls(t, fmt.Sprintf("https://%s:%d", host, port))
		config.ClientTLSInfo.CertFile = writePEM(t, filepath.Join(folder, name+".crt"), "CERTIFICATE", pair.Leaf.Raw)
		config.ClientTLSInfo.KeyFile = writePEM(t, filepath.Join(folder, name+".key"), "EC PRIVATE KEY", key)
		config.ClientTLSInfo.TrustedCAFile, config.ClientTLSInfo.ClientCertAuth = ca, true
		e, err := embed.StartEtcd(config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { e.Server.HardStop(); e.Close() })
		started = append(started, e)
		client, _ := etcdstatus.MemberEndpoints(cluster, etcd, m)
		c.Members = append(c.Members, etcdstatus.Member{Name: m, Zone: "us-test-1" + m, Instance: "i-" + m, Peer: peer, Address: netip.AddrPortFrom(addresses.addr(i), client)})
	}
	for _, e := range started {
		<-e.Server.ReadyNotify()
	}
	return c
}

const clusterName = "ha.example.com"

func TestProbeRequiresAClientCertificateFromTheEtcdCA(t *testing.T) {
	t.Parallel()
	clients, other := newAuthority(t), newAuthority(t)
	main := startManagedCluster(t, clients, clusterName, "main", 4001)
	trusted := newTestProber()
	trusted.TLS = clients.clientTLS(t, &x509.Certificate{})
	if report := waitForHealth(t, trusted, main, allMembers(topology.MemberHealthy)); report.Leader == "" || len(report.Listed) != 3 || len(report.Reasons) > 0 {
		t.Errorf("leader %s, members %+v, reasons %v; want a leader, three members and no reasons", report.Leader, report.Listed, report.Reasons)
	}

	expired := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(-time.Minute)}
	foreignCert := clients.clientTLS(t, &x509.Certificate{})
	foreignCert.Certificates = other.clientTLS(t, &x509.Certificate{}).Certificates
	for name, c := range map[string]struct {
		tls        *tls.Config
		wantReason string
	}{
		"without a certificate":                         {nil, "--keys-from-state"},
		"with one that has expired":                     {clients.clientTLS(t, expired), "expired certificate"},
		"with one of another authority":                 {foreignCert, "remote error: tls"},
		"when the authority of the members is not ours": {other.clientTLS(t, &x509.Certificate{}), "certificate signed by unknown authority"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newTestProber()
			p.TLS = c.tls
			report := p.Observe(t.Context(), []etcdstatus.Cluster{main})[0]
			for _, m := range report.Members {
				if m.Health != topology.MemberUnknown || !strings.Contains(report.Reasons[m.Name], c.wantReason) {
					t.Errorf("member %s is %s: %s; want unknown because of the TLS problem", m.Name, m.Health, report.Reasons[m.Name])
				}
			}
		})
	}
}

// Two clusters often have the same private addresses, and a route may lead to the wrong one.
func TestMemberOfAnotherClusterAtTheSameAddressIsRejected(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	ours, theirs := startManagedCluster(t, clients, clusterName, "main", 4001), startManagedCluster(t, clients, clusterName, "main", 4001)
	p := newTestProber()
	p.TLS = clients.clientTLS(t, &x509.Certificate{})
	waitForHealth(t, p, ours, allMembers(topology.MemberHealthy))
	p.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == ours.Members[1].Address.String() {
			address = theirs.Members[1].Address.String()
		}
		var d net.Dialer
		return d.DialContext(ctx, network, address)
	}
	want := allMembers(topology.MemberHealthy)
	want["b"] = topology.MemberUnhealthy
	if report := waitForHealth(t, p, ours, want); !report.Unresponsive["b"] || !strings.Contains(report.Reasons["b"], "another etcd cluster answers") {
		t.Errorf("unresponsive = %v, reasons = %v; want b unresponsive because another etcd cluster answers", report.Unresponsive, report.Reasons)
	}
}

func TestQuarantinedMemberIsDetectedOnTheQuarantinePort(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	events := startManagedCluster(t, clients, clusterName, "events", 3995)
	p := newTestProber()
	p.TLS = clients.clientTLS(t, &x509.Certificate{})
	report := p.Observe(t.Context(), []etcdstatus.Cluster{events})[0]
	for _, m := range report.Members {
		if m.Health != topology.MemberUnknown || !strings.Contains(report.Reasons[m.Name], "has quarantined it") {
			t.Errorf("member %s is %s: %s; want unknown because it is in quarantine", m.Name, m.Health, report.Reasons[m.Name])
		}
	}
}

func TestProbeFallsBackFromPortForwardingToADirectConnection(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	main := startManagedCluster(t, clients, clusterName, "main", 4001)
	p := newTestProber()
	p.TLS = clients.clientTLS(t, &x509.Certificate{})
	forbidden := fmt.Errorf("it takes the right to create pods/portforward")
	p.Forward = func(_ context.Context, etcd, instance string, port uint16) (net.Conn, error) {
		if etcd != "main" || instance[:2] != "i-" || port != 4001 {
			t.Errorf("forwarded to port %d of %s for etcd %s, want port 4001 of an instance for main", port, instance, etcd)
		}
		return nil, forbidden
	}
	waitForHealth(t, p, main, allMembers(topology.MemberHealthy))
	p.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, fmt.Errorf("no route to host") }
	report := p.Observe(t.Context(), []etcdstatus.Cluster{main})[0]
	if got := report.Reasons["a"]; !strings.Contains(got, "through Kubernetes: "+forbidden.Error()+"; directly: no route to host") {
		t.Errorf("reason = %s, want the errors of both port forwarding and the direct connection", got)
	}

	// An API server that is down refuses connections, while etcd may be healthy.
	p.Dial = nil
	p.Forward = func(context.Context, string, string, uint16) (net.Conn, error) {
		return nil, fmt.Errorf("list the pods of etcd-manager-main: dial tcp 10.0.0.1:443: connect: connection refused")
	}
	waitForHealth(t, p, main, allMembers(topology.MemberHealthy))
}
