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

	"github.com/quorate/quorate/apply/quorum"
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

// issue signs a certificate that is good for an hour, unless it says something else. The zero authority signs
// its own.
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

// client is what a Prober needs to ask members that believe this authority.
func (a authority) client(t *testing.T, template *x509.Certificate) *tls.Config {
	t.Helper()
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	roots := x509.NewCertPool()
	roots.AddCert(a.certificate)
	return &tls.Config{Certificates: []tls.Certificate{a.issue(t, template)}, RootCAs: roots, MinVersion: tls.VersionTLS12}
}

func pemFile(t *testing.T, path, kind string, der []byte) string {
	t.Helper()
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// managed3 runs members as etcd-manager does: with its names and ports, and a client port that wants certificates
// and shows one for the member's names and 127.0.0.1, never for the instance's address.
func managed3(t *testing.T, a authority, cluster, etcd string, port uint16) Cluster {
	t.Helper()
	addresses := &ring{net: reserveNet(t)}
	c := Cluster{Name: etcd}
	var initial []string
	for i, m := range []string{"a", "b", "c"} {
		initial = append(initial, etcdManagerName(etcd, m)+"="+addresses.url(i, 2380))
	}
	folder := t.TempDir()
	ca := pemFile(t, filepath.Join(folder, "ca"), "CERTIFICATE", a.certificate.Raw)
	var started []*embed.Etcd
	for i, m := range []string{"a", "b", "c"} {
		name := etcdManagerName(etcd, m)
		_, peer := MemberEndpoints(cluster, etcd, m)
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
		config.ClientTLSInfo.CertFile = pemFile(t, filepath.Join(folder, name+".crt"), "CERTIFICATE", pair.Leaf.Raw)
		config.ClientTLSInfo.KeyFile = pemFile(t, filepath.Join(folder, name+".key"), "EC PRIVATE KEY", key)
		config.ClientTLSInfo.TrustedCAFile, config.ClientTLSInfo.ClientCertAuth = ca, true
		e, err := embed.StartEtcd(config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { e.Server.HardStop(); e.Close() })
		started = append(started, e)
		client, _ := MemberEndpoints(cluster, etcd, m)
		c.Members = append(c.Members, Member{Name: m, Zone: "us-test-1" + m, Instance: "i-" + m, Peer: peer, Address: netip.AddrPortFrom(addresses.addr(i), client)})
	}
	for _, e := range started {
		<-e.Server.ReadyNotify()
	}
	return c
}

const ha = "ha.example.com"

func TestMembersAsEtcdManagerRunsThemAreAskedWithACertificateOfTheirAuthority(t *testing.T) {
	t.Parallel()
	clients, other := newAuthority(t), newAuthority(t)
	main := managed3(t, clients, ha, "main", 4001)
	asked := prober()
	asked.TLS = clients.client(t, &x509.Certificate{})
	if report := expect(t, asked, main, every(quorum.Healthy)); !strings.Contains("abc", report.Leader) || len(report.Listed) != 3 || len(report.Reasons) > 0 {
		t.Errorf("%s leads %+v; %v", report.Leader, report.Listed, report.Reasons)
	}

	past := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(-time.Minute)}
	stranger := clients.client(t, &x509.Certificate{})
	stranger.Certificates = other.client(t, &x509.Certificate{}).Certificates
	for name, c := range map[string]struct {
		tls *tls.Config
		why string
	}{
		"without a certificate":                         {nil, "--keys-from-state"},
		"with one that has expired":                     {clients.client(t, past), "expired certificate"},
		"with one of another authority":                 {stranger, "remote error: tls"},
		"when the authority of the members is not ours": {other.client(t, &x509.Certificate{}), "certificate signed by unknown authority"},
	} {
		t.Run(name, func(t *testing.T) {
			p := prober()
			p.TLS = c.tls
			report := p.Observe(t.Context(), []Cluster{main})[0]
			for _, m := range report.Members {
				if m.Health != quorum.Unknown || !strings.Contains(report.Reasons[m.Name], c.why) {
					t.Errorf("%s is %s: %s", m.Name, m.Health, report.Reasons[m.Name])
				}
			}
		})
	}
}

// Two clusters often have the same private addresses, and a way may lead to the wrong one.
func TestAMemberOfAnotherClusterAtTheSameAddressIsNotTakenForOurs(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	ours, theirs := managed3(t, clients, ha, "main", 4001), managed3(t, clients, ha, "main", 4001)
	p := prober()
	p.TLS = clients.client(t, &x509.Certificate{})
	expect(t, p, ours, every(quorum.Healthy))
	p.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == ours.Members[1].Address.String() {
			address = theirs.Members[1].Address.String()
		}
		var d net.Dialer
		return d.DialContext(ctx, network, address)
	}
	want := every(quorum.Healthy)
	want["b"] = quorum.Unhealthy
	if report := expect(t, p, ours, want); !report.Unresponsive["b"] || !strings.Contains(report.Reasons["b"], "another etcd cluster answers") {
		t.Errorf("silent %v, %v", report.Unresponsive, report.Reasons)
	}
}

func TestAMemberInQuarantineIsFoundAtItsOtherPort(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	events := managed3(t, clients, ha, "events", 3995)
	p := prober()
	p.TLS = clients.client(t, &x509.Certificate{})
	report := p.Observe(t.Context(), []Cluster{events})[0]
	for _, m := range report.Members {
		if m.Health != quorum.Unknown || !strings.Contains(report.Reasons[m.Name], "in quarantine") {
			t.Errorf("%s is %s: %s", m.Name, m.Health, report.Reasons[m.Name])
		}
	}
}

func TestAnInstanceIsAskedThroughKubernetesAndDirectlyWhenThatFails(t *testing.T) {
	t.Parallel()
	clients := newAuthority(t)
	main := managed3(t, clients, ha, "main", 4001)
	p := prober()
	p.TLS = clients.client(t, &x509.Certificate{})
	forbidden := fmt.Errorf("it takes the right to create pods/portforward")
	p.Forward = func(_ context.Context, etcd, instance string, port uint16) (net.Conn, error) {
		if etcd != "main" || instance[:2] != "i-" || port != 4001 {
			t.Errorf("asked for port %d of %s in %s", port, instance, etcd)
		}
		return nil, forbidden
	}
	expect(t, p, main, every(quorum.Healthy))
	p.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, fmt.Errorf("no route to host") }
	report := p.Observe(t.Context(), []Cluster{main})[0]
	if got := report.Reasons["a"]; !strings.Contains(got, "through Kubernetes: "+forbidden.Error()+"; directly: no route to host") {
		t.Errorf("reason: %s", got)
	}
}
