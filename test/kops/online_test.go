//go:build integration

package kops

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

const etcdManifest, coreDNS = "manifests/etcd/main-control-plane-us-east-1a.yaml", "addons/coredns.addons.k8s.io/k8s-1.12.yaml"

// withCoreDNS sets the CoreDNS image in a manifest. The completed spec then refers to the image by tag.
func withCoreDNS(t *testing.T, manifest, image string) string {
	t.Helper()
	return applyEdits(t, manifest, []edit{{"Cluster", "kubeDNS: {coreDNSImage: '" + image + "'}"}})
}

func TestKopsImageDigestsAreKeptAndNewImagesPinned(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	manifest := withCoreDNS(t, generateManifest(t, w, oneZone+" "+public+" --networking=calico "+noDNS), "coredns/coredns:1.12.0")
	hosts := startFakeInternet(t, w)
	w.CreateCluster(t, name, manifest)
	before := readStore(t, w, kopstest.Bucket)
	for _, path := range []string{etcdManifest, coreDNS} {
		if !strings.Contains(before[path], "@sha256:") {
			t.Fatalf("kops pinned no image in %s", path)
		}
	}

	hosts.retagged.Store(true)
	checkPlanEmpty(t, w, name)
	hosts.retagged.Store(false)

	reconcileUntilConverged(t, newReconcileFunc(t, w, withCoreDNS(t, manifest, "coredns/coredns:1.12.1")))
	if after := readStore(t, w, kopstest.Bucket); !strings.Contains(after[coreDNS], "coredns:1.12.1@sha256:") {
		t.Error("the new image is not pinned")
	}
	checkKopsHasNoChanges(t, w)
}

func TestKopsUnpinnedImagesStayUnpinnedAndNewOnesArePinned(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	hosts := startFakeInternet(t, w)
	hosts.forbidden.Store(true)
	w.CreateCluster(t, name, manifest)
	before := readStore(t, w, kopstest.Bucket)
	if strings.Contains(before[etcdManifest], "@sha256:") {
		t.Fatal("kops pinned images without a registry")
	}
	hosts.forbidden.Store(false)
	checkPlanEmpty(t, w, name)

	reconcileUntilConverged(t, newReconcileFunc(t, w, withCoreDNS(t, manifest, "coredns/coredns:1.12.1")))
	after := readStore(t, w, kopstest.Bucket)
	if !strings.Contains(after[coreDNS], "coredns:1.12.1@sha256:") || after[etcdManifest] != before[etcdManifest] {
		t.Errorf("want only the new image pinned:\n%s\n%s", after[coreDNS], after[etcdManifest])
	}
}

func TestKopsImageFallsBackToTagIfRegistryFailsOrIsNotAllowed(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	hosts := startFakeInternet(t, w)
	w.CreateCluster(t, name, manifest)
	for _, c := range []struct {
		image, why string
		forbidden  bool
	}{
		{"coredns/coredns:1.12.1", "403 Forbidden", true},
		{"github.com/coredns:1.12.2", "github.com is not in QUORATE_CHECKSUM_HOSTS", false}, // although the host would respond
	} {
		hosts.forbidden.Store(c.forbidden)
		changed := withCoreDNS(t, manifest, c.image)
		w.Run(t, "replace", "-f", tempFile(t, []byte(changed)))
		warnings := planFromStore(t, w, name).Render().Warnings
		if !slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, c.image) && strings.Contains(w, c.why) }) {
			t.Errorf("%s: warnings = %q, want one that names the image and the reason", c.image, warnings)
		}
		reconcileUntilConverged(t, newReconcileFunc(t, w, changed))
		hosts.forbidden.Store(false)
		if text := readStore(t, w, kopstest.Bucket)[coreDNS]; !strings.Contains(text, c.image+"\n") {
			t.Errorf("want %s referenced by tag, got:\n%s", c.image, text)
		}
		checkPlanEmpty(t, w, name)
	}
}

// startFakeInternet replaces the mirror and endpoint settings with a fake internet. The kops that the test runs reaches it
// through a proxy, and Quorate's renderer through registries. Those settings change what kops writes: it pins images to their
// digests only if there is no mirror.
func startFakeInternet(t *testing.T, w *kopstest.World) *fakeInternet {
	t.Helper()
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).of(t)
	anyHost := &x509.Certificate{
		NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{
			"*.k8s.io", "*.docker.io", "quay.io", "nvcr.io", "ghcr.io", "*.ecr.aws", "github.com", "mirror.example.com",
			"*.amazonaws.com", "*.us-east-1.amazonaws.com", "*.s3.us-east-1.amazonaws.com", "*.s3.dualstack.us-east-1.amazonaws.com",
		},
	}
	der := must(x509.CreateCertificate(rand.Reader, anyHost, anyHost, key.Public(), key)).of(t)
	all := &fakeInternet{aws: w.Region}
	hosts := httptest.NewUnstartedServer(all)
	hosts.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	hosts.StartTLS()
	t.Cleanup(hosts.Close)
	proxy := httptest.NewServer(connectProxy(hosts.Listener.Addr().String()))
	t.Cleanup(proxy.Close)
	w.Env = append(slices.DeleteFunc(w.Env, regexp.MustCompile(`^(KOPS_BASE_URL|S3_|AWS_ENDPOINT_URL)`).MatchString),
		"HTTPS_PROXY="+proxy.URL, "SSL_CERT_FILE="+tempFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))

	roots := x509.NewCertPool()
	roots.AddCert(must(x509.ParseCertificate(der)).of(t))
	registries = &http.Transport{Proxy: http.ProxyURL(must(url.Parse(proxy.URL)).of(t)), TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(func() { registries = nil })
	return all
}

// fakeInternet serves AWS, asset checksums, and all image registries. Every registry has every image.
type fakeInternet struct {
	aws http.Handler
	// retagged changes the digest of every tag. forbidden makes the registries respond with 403.
	retagged, forbidden atomic.Bool
}

func (i *fakeInternet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasSuffix(r.Host, ".amazonaws.com"):
		i.aws.ServeHTTP(w, r)
	case !strings.HasPrefix(r.URL.Path, "/v2/"):
		kopsnode.ServeDownloads(w, r)
	case i.forbidden.Load():
		w.WriteHeader(http.StatusForbidden)
	default:
		image := fmt.Sprint(r.Host, r.URL.Path, i.retagged.Load())
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		w.Header().Set("Docker-Content-Digest", fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(image))))
		_, _ = io.WriteString(w, image)
	}
}

// connectProxy returns an HTTP CONNECT proxy that sends every connection to one address.
func connectProxy(address string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		server, err := new(net.Dialer).DialContext(r.Context(), "tcp", address)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer client.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(server, client)
			_ = server.Close()
		}()
		_, _ = io.Copy(client, server)
	}
}

func TestKopsForgedDigestInOneGroupDoesNotAffectOthers(t *testing.T) {
	w := startWorld(t)
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=calico "+noDNS)
	startFakeInternet(t, w)
	w.CreateCluster(t, name, manifest)
	before := readStore(t, w, kopstest.Bucket)["cluster-completed.spec"]
	others := regexp.MustCompile(`registry.k8s.io/kube-(apiserver|proxy):v[0-9.]+@sha256:`).FindAllString(before, -1)
	if len(others) != 2 {
		t.Fatalf("kops pinned %q, want kube-apiserver and kube-proxy", others)
	}
	forged := strings.Join(others, strings.Repeat("b", 64)+" ") + strings.Repeat("b", 64)
	w.Run(t, "replace", "-f", tempFile(t, []byte(applyEdits(t, manifest, []edit{{"Node", "fileAssets: [{name: note, path: /etc/note, content: '" + forged + "'}]"}}))))
	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
	wantOnlyTheWorkers := func() {
		t.Helper()
		for _, c := range planFromStore(t, w, name).Plan.Changes {
			if !strings.Contains(c.Ref.Name, "nodes-") {
				t.Errorf("plan changes %s (%v), want changes only to the workers", c.Ref, c.Fields)
			}
		}
	}
	wantOnlyTheWorkers()

	// The forged digests are now gone from the manifests, but still in the group's file in the state store.
	w.Run(t, "replace", "-f", tempFile(t, []byte(manifest)))
	wantOnlyTheWorkers()
}
