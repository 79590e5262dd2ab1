package kubetest

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// waitTimeout limits how long to wait for a condition. It is generous, because three large programs start while the tests of
// other packages run.
const waitTimeout = 2 * time.Minute

// adminToken grants full access. The server listens only on loopback, and only for the duration of a test.
const adminToken = "kubetest-admin"

// ControlPlane is a running Kubernetes control plane. It starts without nodes.
type ControlPlane struct {
	// Config has admin credentials.
	Config *rest.Config
	Client kubernetes.Interface
	// Authority signed the server's certificate. The server trusts the client certificates that it signs.
	Authority Authority
	// KubeletVersion is the version that nodes report if they join from now on, such as v1.34.2. Empty means the API server's
	// version.
	KubeletVersion string

	// binDir contains the binaries. dataDir contains all other files.
	binDir, dataDir string
	// missingImages has the images that no kubelet can pull.
	missingImages sync.Map
	nodeCount     atomic.Uint32
}

// Start runs a control plane until the test ends.
func Start(t testing.TB) *ControlPlane {
	t.Helper()
	testprocess.Schedule(t)
	return StartNow(t)
}

// StartNow is like [Start], for a test that already has its slot from [testprocess.AcquireSlot].
func StartNow(t testing.TB) *ControlPlane {
	t.Helper()
	c := &ControlPlane{binDir: filepath.Dir(testprocess.Require(t, "kubernetes/kube-apiserver")), dataDir: t.TempDir()}
	c.start(t, "--etcd-servers="+startEtcd(t, c.dataDir))
	return c
}

// StartOn runs a control plane on existing etcd clusters. Events go to a separate etcd cluster, as in kops.
func StartOn(t testing.TB, main, events []string) *ControlPlane {
	t.Helper()
	c := &ControlPlane{binDir: filepath.Dir(testprocess.Require(t, "kubernetes/kube-apiserver")), dataDir: t.TempDir()}
	c.start(t, "--etcd-servers="+strings.Join(main, ","), "--etcd-servers-overrides=/events#"+strings.Join(events, ";"))
	return c
}

func (c *ControlPlane) start(t testing.TB, etcd ...string) {
	t.Helper()
	port := testprocess.FreePort(t)
	c.Config = &rest.Config{
		Host: fmt.Sprintf("https://127.0.0.1:%d", port), BearerToken: adminToken, QPS: -1,
		TLSClientConfig: rest.TLSClientConfig{CAFile: filepath.Join(c.dataDir, "ca.crt")},
	}
	c.Authority = NewAuthority(t)
	c.startAPIServer(t, port, etcd...)
	c.Await(t, "the API server is ready", c.isReady)
	kubeconfig := c.Kubeconfig(t)
	c.run(t, "kube-controller-manager", "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=disruption,replicaset,deployment,statefulset,daemonset,job,resourcequota,persistentvolume-binder,garbagecollector,serviceaccount-controller,namespace-controller")
	c.run(t, "kube-scheduler", "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0")
	for _, namespace := range []string{metav1.NamespaceDefault, metav1.NamespaceSystem} { // no pod is admitted without a service account
		c.Await(t, "namespace "+namespace+" has its service account", func(ctx context.Context) (bool, error) {
			_, err := c.Client.CoreV1().ServiceAccounts(namespace).Get(ctx, "default", metav1.GetOptions{})
			return err == nil, nil
		})
	}
}

// startEtcd runs etcd in this process.
func startEtcd(t testing.TB, folder string) (endpoint string) {
	t.Helper()
	config := embed.NewConfig()
	config.Dir = filepath.Join(folder, "etcd")
	config.LogLevel = "fatal" // etcd logs an error for every listener that a test closes
	loopback := url.URL{Scheme: "http", Host: "127.0.0.1:0"}
	config.ListenPeerUrls, config.ListenClientUrls = []url.URL{loopback}, []url.URL{loopback}
	config.UnsafeNoFsync = true
	server, err := embed.StartEtcd(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	select {
	case <-server.Server.ReadyNotify():
	case <-time.After(waitTimeout):
		t.Fatal("etcd did not start")
	}
	return "http://" + server.Clients[0].Addr().String()
}

func (c *ControlPlane) startAPIServer(t testing.TB, port int, etcd ...string) {
	t.Helper()
	key := filepath.Join(c.dataDir, "service-account.key")
	writeKey(t, key)
	tokens := filepath.Join(c.dataDir, "tokens.csv")
	if err := os.WriteFile(tokens, []byte(adminToken+",admin,admin,system:masters\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	serving, servingKey := c.Authority.WriteServingCertificate(t, c.dataDir)
	c.run(t, "kube-apiserver", append(etcd, "--bind-address=127.0.0.1", fmt.Sprintf("--secure-port=%d", port),
		"--tls-cert-file="+serving, "--tls-private-key-file="+servingKey, "--client-ca-file="+filepath.Join(c.dataDir, "ca.crt"),
		"--cert-dir="+filepath.Join(c.dataDir, "tls"), "--token-auth-file="+tokens, "--authorization-mode=RBAC",
		"--service-cluster-ip-range=10.96.0.0/16", "--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file="+key, "--service-account-signing-key-file="+key, "--endpoint-reconciler-type=none",
		"--advertise-address=192.0.2.1", // unused; without it, the server needs a default route
	)...)
}

func writeKey(t testing.TB, path string) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	block := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	if err := os.WriteFile(path, block, 0o600); err != nil {
		t.Fatal(err)
	}
}

// run runs one of the control-plane binaries until the test ends.
func (c *ControlPlane) run(t testing.TB, program string, args ...string) {
	t.Helper()
	testprocess.Run(t, exec.CommandContext(context.WithoutCancel(t.Context()), filepath.Join(c.binDir, program), args...))
}

// isReady reports whether the API server's /readyz succeeds.
func (c *ControlPlane) isReady(ctx context.Context) (bool, error) {
	if c.Client == nil {
		client, err := kubernetes.NewForConfig(c.Config)
		if err != nil {
			return false, err
		}
		c.Client = client
	}
	_, err := c.Client.Discovery().RESTClient().Get().AbsPath("/readyz").DoRaw(ctx)
	return err == nil, err
}

// Kubeconfig writes an admin kubeconfig file and returns its path.
func (c *ControlPlane) Kubeconfig(t testing.TB) (path string) {
	t.Helper()
	path = filepath.Join(c.dataDir, "kubeconfig")
	err := clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{"test": {Server: c.Config.Host, CertificateAuthority: c.Config.CAFile}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{"admin": {Token: adminToken}},
		Contexts:       map[string]*clientcmdapi.Context{"test": {Cluster: "test", AuthInfo: "admin"}},
		CurrentContext: "test",
	}, path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}
