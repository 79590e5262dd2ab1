package access

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/test/framework/kubetest"
)

// startFakeEtcdMember accepts one TLS connection and, like etcd, requires a client certificate that the authority signed. It
// sends the certificate's common name to callers.
func startFakeEtcdMember(t *testing.T, authority kubetest.Authority) (address string, callers <-chan string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(authority.WriteServingCertificate(t, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Certificate)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	names := make(chan string, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		if err := conn.(*tls.Conn).HandshakeContext(t.Context()); err == nil {
			names <- conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName
		}
	}()
	return l.Addr().String(), names
}

func TestEtcdClientUsesStateStoreKeysOnlyIfAllowed(t *testing.T) {
	authority := kubetest.NewAuthority(t)
	region := stateBucket(t, map[string]string{"pki/private/etcd-clients-ca/keyset.yaml": string(authority.Keyset(true))})
	address, callers := startFakeEtcdMember(t, authority)
	api, _ := kubetest.FakeControlPlaneAPI{Instances: []string{"i-a"}, Ports: func(pod, port string) (net.Conn, error) {
		if pod != "etcd-manager-main-i-a" || port != "4001" {
			return nil, errors.New("connection refused")
		}
		return net.Dial("tcp", address)
	}}.Start(t)
	cluster := exampleCluster(t)
	kubeconfig := filepath.Join(t.TempDir(), "config")
	if err := clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{"it": {Server: api.Host}},
		Contexts: map[string]*clientcmdapi.Context{cluster.Name: {Cluster: "it"}},
	}, kubeconfig); err != nil {
		t.Fatal(err)
	}

	r := New(Config{Kubeconfig: kubeconfig})
	nodes, err := r.connector.openKubernetes(t.Context(), cluster)
	if err != nil {
		t.Fatal(err)
	}
	ports := r.connector.newPortForwarder(cluster, nodes)
	if p, err := r.connector.newEtcdProber(t.Context(), cluster, ports); err != nil || p.TLS != nil || p.Forward != nil || len(region.Calls()) > 0 {
		t.Fatalf("without UseKeys: prober = %+v, error = %v, AWS calls = %v; want no TLS, no forwarding and no calls", p, err, region.Calls())
	}
	r.connector.cfg.UseKeys = true
	p, err := r.connector.newEtcdProber(t.Context(), cluster, ports)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := p.Forward(t.Context(), "main", "i-a", 4001)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	config := p.TLS.Clone()
	config.ServerName = "127.0.0.1"
	if err := tls.Client(conn, config).HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if name := <-callers; name != "quorate" {
		t.Errorf("client certificate name = %s, want quorate", name)
	}
	for _, call := range region.Calls() { // with a kubeconfig, the Kubernetes CA key is not read
		if call.Count != 1 || call.Operation != "GetBucketLocation" && call.Operation != "GetObject" {
			t.Errorf("got %d calls of %s, want only GetBucketLocation and GetObject, once each", call.Count, call.Operation)
		}
	}
}
