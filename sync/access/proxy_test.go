package access

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/test/framework/kubetest"
)

func newProviderWithProxies(t *testing.T, cfg Config, flags ...string) *Provider {
	t.Helper()
	for _, value := range flags {
		if err := cfg.SetProxy(value); err != nil {
			t.Fatal(err)
		}
	}
	return New(cfg)
}

func writeProxyKubeconfig(t *testing.T, proxyURL string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	err := clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{"it": {Server: "https://api.a.example.com", ProxyURL: proxyURL}},
		Contexts: map[string]*clientcmdapi.Context{"a.example.com": {Cluster: "it"}},
	}, path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTheMostSpecificProxyIsUsed(t *testing.T) {
	for name, c := range map[string]struct {
		flags                   []string
		proxyURL, noProxy, want string
	}{
		"the environment's":      {want: "http://environment:3128"},
		"NO_PROXY":               {noProxy: ".example.com"},
		"that of all clusters":   {flags: []string{"socks5h://all:1080"}, noProxy: "*", want: "socks5://all:1080"},
		"the cluster's":          {flags: []string{"a.example.com=http://own:3128", "socks5://all:1080"}, want: "http://own:3128"},
		"not another cluster's":  {flags: []string{"b.example.com=http://other:3128"}, want: "http://environment:3128"},
		"a cluster is exempt":    {flags: []string{"socks5://all:1080", "a.example.com="}, noProxy: "*"},
		"a password with =":      {flags: []string{"http://ada:a=b@all:3128"}, want: "http://ada:a=b@all:3128"},
		"the kubeconfig's":       {flags: []string{"a.example.com=http://own:3128"}, proxyURL: "socks5://file:1080", want: "socks5://file:1080"},
		"a kubeconfig with none": {flags: []string{"a.example.com=http://own:3128"}, want: "http://own:3128"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("HTTPS_PROXY", "http://environment:3128")
			t.Setenv("NO_PROXY", c.noProxy)
			t.Setenv("no_proxy", "")
			p := newProviderWithProxies(t, Config{Kubeconfig: writeProxyKubeconfig(t, c.proxyURL)}, c.flags...)
			proxy, err := p.connector.chooseAPIProxy("a.example.com")
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(name, "kubeconfig") {
				config, err := p.connector.loadKubeconfig("a.example.com")
				if err != nil || config.Proxy == nil {
					t.Fatalf("the loaded kubeconfig has no proxy (error: %v)", err)
				}
				proxy = config.Proxy
			}
			u, err := proxy(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://api.a.example.com", nil))
			got := ""
			if u != nil {
				got = u.String()
			}
			if got != c.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestAnInvalidProxyIsRejectedWithoutItsPassword(t *testing.T) {
	for _, address := range []string{"ftp://ada:hush@proxy", "ada:hush@proxy:3128", "http://ada:hush%@proxy", "http://ada:hush@proxy:port", "http://ada:1/hush@proxy"} {
		_, kubeconfigErr := New(Config{Kubeconfig: writeProxyKubeconfig(t, address)}).connector.loadKubeconfig("a.example.com")
		for _, err := range []error{new(Config).SetProxy(address), new(Config).SetProxy("a.example.com=" + address), kubeconfigErr} {
			if err == nil || strings.Contains(err.Error(), "hush") {
				t.Errorf("%s: error = %v, want one without the password", address, err)
			}
		}
	}
}

// startHTTPProxy starts a proxy that connects every authenticated client to target, whichever host the client requests.
func startHTTPProxy(t *testing.T, target string) (url string, tunnels *atomic.Int32) {
	t.Helper()
	tunnels = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic YWRhOmh1c2g=" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		upstream, err := net.Dial("tcp", target)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer upstream.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer client.Close()
		tunnels.Add(1)
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(client, upstream) }()
		_, _ = io.Copy(upstream, client)
	}))
	t.Cleanup(server.Close)
	return "http://ada:hush@" + server.Listener.Addr().String(), tunnels
}

func TestRequestsAndPortForwardingGoThroughAnHTTPProxy(t *testing.T) {
	authority := kubetest.NewAuthority(t)
	certificate, err := tls.LoadX509KeyPair(authority.WriteServingCertificate(t, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	keyset := string(authority.Keyset(true))
	stateBucket(t, map[string]string{"pki/private/kubernetes-ca/keyset.yaml": keyset, "pki/private/etcd-clients-ca/keyset.yaml": keyset})
	cluster := exampleCluster(t)
	for name, c := range map[string]struct{ flag, noWebSockets bool }{
		"HTTPS_PROXY":       {},
		"HTTPS_PROXY, SPDY": {noWebSockets: true},
		"--proxy":           {flag: true},
	} {
		t.Run(name, func(t *testing.T) {
			api := httptest.NewUnstartedServer(kubetest.FakeControlPlaneAPI{Instances: []string{"i-a"}, NoWebSockets: c.noWebSockets, Ports: func(string, string) (net.Conn, error) {
				client, _ := net.Pipe()
				return client, nil
			}})
			api.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12}
			api.StartTLS()
			t.Cleanup(api.Close)
			proxy, tunnels := startHTTPProxy(t, api.Listener.Addr().String())
			t.Setenv("HTTPS_PROXY", proxy)
			t.Setenv("NO_PROXY", "other.example.com")
			p := New(Config{UseKeys: true})
			if c.flag {
				t.Setenv("HTTPS_PROXY", "http://127.0.0.1:1")
				p = newProviderWithProxies(t, Config{UseKeys: true}, cluster.Name+"="+proxy)
			}
			nodes, err := p.connector.openKubernetes(t.Context(), cluster)
			if err != nil {
				t.Fatal(err)
			}
			prober, err := p.connector.newEtcdProber(t.Context(), cluster, p.connector.newPortForwarder(cluster, nodes))
			if err != nil {
				t.Fatal(err)
			}
			conn, err := prober.Forward(t.Context(), "main", "i-a", 4001)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if n := tunnels.Load(); n < 2 {
				t.Errorf("%d tunnels, want one to list the pods and one for the port", n)
			}
		})
	}
}

func TestInstancesAreDialedThroughTheirClustersProxy(t *testing.T) {
	p := newProviderWithProxies(t, Config{}, "socks5://127.0.0.1:1", "a.example.com=socks5://ada:hush@127.0.0.1:2")
	dial, err := p.Derive(Config{ReadOnly: true}).connector.newInstanceDialer("a.example.com")
	if err != nil {
		t.Fatal(err)
	}
	_, err = dial(t.Context(), "tcp", "10.0.0.1:4001")
	if err == nil || !strings.Contains(err.Error(), "127.0.0.1:2") || strings.Contains(err.Error(), "hush") {
		t.Errorf("want a failure to reach the cluster's proxy, without its password: %v", err)
	}
}
