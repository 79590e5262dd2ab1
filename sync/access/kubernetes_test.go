package access

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
)

// exampleCluster returns the cluster of the HA example.
func exampleCluster(t *testing.T) desired.Cluster {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: examples.HA}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	return clusters[0]
}

// stateBucket starts a simulated region with the example's state bucket, and puts the objects in the cluster's folder.
func stateBucket(t *testing.T, objects map[string]string) *awssim.Region {
	t.Helper()
	region := awssim.New(awssim.Config{})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	bucket := aws.String("state.example.com")
	if _, err := clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	for key, text := range objects {
		if _, err := clients.S3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: aws.String("ha.example.com/" + key), Body: strings.NewReader(text)}); err != nil {
			t.Fatal(err)
		}
	}
	region.ResetCalls()
	return region
}

func TestMissingCAKeyYieldsNoClientAndNoError(t *testing.T) {
	stateBucket(t, nil)
	r := New(Config{UseKeys: true, RequireKeys: true})
	if k, err := r.connector.openKubernetes(t.Context(), exampleCluster(t)); k != nil || err != nil {
		t.Errorf("got %v, %v; want no client and no error", k, err)
	}
}

func TestUnreadableCAKeyReturnsAClearError(t *testing.T) {
	region := stateBucket(t, nil)
	for _, c := range []struct {
		outcome awssim.Outcome
		want    string
	}{
		{awssim.Deny, "--keys-from-state: AWS denied s3:GetBucketLocation on s3://"},
		{awssim.InvalidCredentials, "AWS does not accept the credentials: "},
	} {
		region.SetIntercept(func(awssim.Call) awssim.Outcome { return c.outcome })
		r := New(Config{UseKeys: true, RequireKeys: true})
		k, err := r.connector.openKubernetes(t.Context(), exampleCluster(t))
		if k != nil || err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("got %v, %v, want %q", k, err, c.want)
		}
	}
}

// If the user did not ask for the keys, a role that is denied access to them does not fail the command.
func TestAccessDeniedIsIgnoredIfKeysAreOptional(t *testing.T) {
	region := stateBucket(t, nil)
	region.SetIntercept(func(awssim.Call) awssim.Outcome { return awssim.Deny })
	r := New(Config{UseKeys: true})
	if k, err := r.connector.openKubernetes(t.Context(), exampleCluster(t)); k != nil || err != nil {
		t.Errorf("Kubernetes: got %v, %v; want no client and no error", k, err)
	}
	if p, err := r.connector.newEtcdProber(t.Context(), exampleCluster(t), nil); p.TLS != nil || err != nil {
		t.Errorf("etcd: got %v, %v; want no TLS configuration and no error", p.TLS, err)
	}
}

// writeKubeconfig writes a kubeconfig in which each context points to a server of the same name.
func writeKubeconfig(t *testing.T, path, current string, contexts ...string) {
	t.Helper()
	config := clientcmdapi.Config{CurrentContext: current, Clusters: map[string]*clientcmdapi.Cluster{}, Contexts: map[string]*clientcmdapi.Context{}}
	for _, name := range contexts {
		config.Clusters[name] = &clientcmdapi.Cluster{Server: "https://" + name}
		config.Contexts[name] = &clientcmdapi.Context{Cluster: name}
	}
	if err := clientcmd.WriteToFile(config, path); err != nil {
		t.Fatal(err)
	}
}

func TestKubeconfigIsLoadedFromAFileOrAFolder(t *testing.T) {
	dir := t.TempDir()
	file, folder := filepath.Join(dir, "config"), filepath.Join(dir, "mounted")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	writeKubeconfig(t, file, "other", "a.example.com", "other")
	writeKubeconfig(t, filepath.Join(folder, "a.example.com"), "other", "other")
	writeKubeconfig(t, filepath.Join(folder, "b.example.com.yaml"), "other", "b.example.com", "other")
	for _, c := range []struct{ path, cluster, host string }{
		{file, "a.example.com", "https://a.example.com"},
		{file, "b.example.com", ""}, // the current context belongs to another cluster
		{folder, "a.example.com", "https://other"},
		{folder, "b.example.com", "https://b.example.com"},
		{folder, "c.example.com", ""},
		{"", "a.example.com", ""},
	} {
		config, err := New(Config{Kubeconfig: c.path}).connector.loadKubeconfig(c.cluster)
		got := ""
		if config != nil {
			got = config.Host
		}
		if err != nil || got != c.host {
			t.Errorf("%s in %s: %q, %v; want %q", c.cluster, c.path, got, err, c.host)
		}
	}

	r := New(Config{Kubeconfig: folder})
	writeKubeconfig(t, filepath.Join(folder, "a.example.com"), "moved", "moved")
	if config, err := r.connector.loadKubeconfig("a.example.com"); err != nil || config.Host != "https://moved" {
		t.Errorf("after the file changed: got %v, %v; want the new server", config, err)
	}
	if err := os.WriteFile(filepath.Join(folder, "d.example.com"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := r.connector.loadKubeconfig("d.example.com"); err == nil {
		t.Error("loadKubeconfig accepted a malformed file, want an error")
	}
}

func TestRelativePathsInAKubeconfigStartAtItsFolder(t *testing.T) {
	dir := t.TempDir()
	file, ca := filepath.Join(dir, "config"), filepath.Join(dir, "ca.crt")
	kubeconfig := clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{"a": {Server: "https://a", CertificateAuthority: "ca.crt"}},
		Contexts: map[string]*clientcmdapi.Context{"a": {Cluster: "a"}},
	}
	if err := errors.Join(clientcmd.WriteToFile(kubeconfig, file), os.WriteFile(ca, nil, 0o600)); err != nil {
		t.Fatal(err)
	}

	config, err := New(Config{Kubeconfig: file}).connector.loadKubeconfig("a")
	if err != nil {
		t.Fatal(err)
	}
	if config.CAFile != ca {
		t.Errorf("CAFile = %q, want %q", config.CAFile, ca)
	}
}

// singleHostTransport fails every request except those to one host and port.
type singleHostTransport string

func (h singleHostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != string(h) {
		return nil, errors.New("no such host")
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestReachableAPIEndpointIsUsedWhileTheEndpointChanges(t *testing.T) {
	cluster := exampleCluster(t)
	current, old := cluster.Settings().APIEndpoint, desired.APIEndpoint{API: "old.example.com", LoadBalancerClass: "Network", SSLCertificate: "arn"}
	for name, c := range map[string]struct {
		accepted        desired.APIEndpoint
		previous        *desired.APIEndpoint
		reachable, want string
	}{
		"no change":                  {current, nil, "old.example.com:8443", "api.ha.example.com"},
		"the change is not approved": {old, nil, "old.example.com:8443", "old.example.com:8443"},
		"it is being applied":        {current, &old, "old.example.com:8443", "old.example.com:8443"},
		"the old endpoint is gone":   {current, &old, "api.ha.example.com", "api.ha.example.com"},
	} {
		t.Run(name, func(t *testing.T) {
			stateBucket(t, nil)
			p := New(Config{})
			store, err := p.ClusterStore(t.Context(), cluster)
			if err == nil {
				err = state.Update(t.Context(), store, identity.SettingsDocument, func(s *desired.Settings) error {
					s.Name, s.APIEndpoint, s.PreviousAPI = cluster.Name, c.accepted, c.previous
					return nil
				})
			}
			if err != nil {
				t.Fatal(err)
			}
			servers, err := p.connector.apiServers(t.Context(), cluster)
			if err != nil {
				t.Fatal(err)
			}
			if got := firstReachableServer(t.Context(), singleHostTransport(c.reachable), servers); got != "https://"+c.want {
				t.Errorf("chose the wrong server of %v: %s", servers, got)
			}
		})
	}
}
