//go:build integration

package kopstest_test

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
	"github.com/quorate/quorate/sim/kopstest"
)

const etcdManifest, coreDNS = "manifests/etcd/main-control-plane-us-east-1a.yaml", "addons/coredns.addons.k8s.io/k8s-1.12.yaml"

// withCoreDNS names the image of CoreDNS, which the completed specification then has by its tag.
func withCoreDNS(t *testing.T, manifest, image string) string {
	t.Helper()
	return with(t, manifest, []edit{{"Cluster", "kubeDNS: {coreDNSImage: '" + image + "'}"}})
}

func TestKopsPinsImagesAndAChangeKeepsTheirDigestsAndPinsNewOnes(t *testing.T) {
	w := start(t)
	manifest := withCoreDNS(t, created(t, w, oneZone+" "+public+" --networking=calico "+noDNS), "coredns/coredns:1.12.0")
	hosts := online(t, w)
	w.Make(t, name, manifest)
	before := stored(t, w, kopstest.Bucket)
	for _, path := range []string{etcdManifest, coreDNS} {
		if !strings.Contains(before[path], "@sha256:") {
			t.Fatalf("kops pinned no image in %s", path)
		}
	}

	hosts.moved.Store(true)
	wantEmpty(t, w, name)
	hosts.moved.Store(false)

	finish(t, reconciles(t, w, withCoreDNS(t, manifest, "coredns/coredns:1.12.1")))
	if after := stored(t, w, kopstest.Bucket); !strings.Contains(after[coreDNS], "coredns:1.12.1@sha256:") {
		t.Error("the new image is not pinned")
	}
	wantNoChanges(t, w)
}

func TestKopsPinnedNoImageAndQuoratePinsOnlyNewOnes(t *testing.T) {
	w := start(t)
	manifest := created(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	hosts := online(t, w)
	hosts.closed.Store(true)
	w.Make(t, name, manifest)
	before := stored(t, w, kopstest.Bucket)
	if strings.Contains(before[etcdManifest], "@sha256:") {
		t.Fatal("kops pinned images without a registry")
	}
	hosts.closed.Store(false)
	wantEmpty(t, w, name)

	finish(t, reconciles(t, w, withCoreDNS(t, manifest, "coredns/coredns:1.12.1")))
	after := stored(t, w, kopstest.Bucket)
	if !strings.Contains(after[coreDNS], "coredns:1.12.1@sha256:") || after[etcdManifest] != before[etcdManifest] {
		t.Errorf("want the new image pinned, and no other:\n%s\n%s", after[coreDNS], after[etcdManifest])
	}
}

func TestKopsImageGoesByItsTagWithAWarningIfItsRegistryRefusesOrIsNotAllowed(t *testing.T) {
	w := start(t)
	manifest := created(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	hosts := online(t, w)
	w.Make(t, name, manifest)
	for _, c := range []struct {
		image, why string
		closed     bool
	}{
		{"coredns/coredns:1.12.1", "403 Forbidden", true},
		{"github.com/coredns:1.12.2", "github.com is not in QUORATE_CHECKSUM_HOSTS", false}, // which would answer
	} {
		hosts.closed.Store(c.closed)
		changed := withCoreDNS(t, manifest, c.image)
		w.Run(t, "replace", "-f", tempFile(t, []byte(changed)))
		warnings := planned(t, w, name).Render().Warnings
		if !slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, c.image) && strings.Contains(w, c.why) }) {
			t.Errorf("the warnings for %s are %q", c.image, warnings)
		}
		finish(t, reconciles(t, w, changed))
		hosts.closed.Store(false)
		if text := stored(t, w, kopstest.Bucket)[coreDNS]; !strings.Contains(text, c.image+"\n") {
			t.Errorf("%s is not there by its tag:\n%s", c.image, text)
		}
		wantEmpty(t, w, name)
	}
}

// online gives both kops an internet in the place of their mirror and endpoints: the real one by a proxy, and ours by its
// service. Those settings change what kops writes: only without a mirror does it pin each image to its digest.
func online(t *testing.T, w *kopstest.World) *internet {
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
	all := &internet{aws: w.Region}
	hosts := httptest.NewUnstartedServer(all)
	hosts.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	hosts.StartTLS()
	t.Cleanup(hosts.Close)
	proxy := httptest.NewServer(tunnel(hosts.Listener.Addr().String()))
	t.Cleanup(proxy.Close)
	w.Env = append(slices.DeleteFunc(w.Env, regexp.MustCompile(`^(KOPS_BASE_URL|S3_|AWS_ENDPOINT_URL)`).MatchString),
		"HTTPS_PROXY="+proxy.URL, "SSL_CERT_FILE="+tempFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))

	roots := x509.NewCertPool()
	roots.AddCert(must(x509.ParseCertificate(der)).of(t))
	registries = &http.Transport{Proxy: http.ProxyURL(must(url.Parse(proxy.URL)).of(t)), TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(func() { registries = nil })
	return all
}

// internet is AWS, every registry, each of which has every image, and every host of checksums.
type internet struct {
	aws http.Handler
	// moved gives every tag another digest, and closed has the registries refuse.
	moved, closed atomic.Bool
}

func (i *internet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasSuffix(r.Host, ".amazonaws.com"):
		i.aws.ServeHTTP(w, r)
	case !strings.HasPrefix(r.URL.Path, "/v2/"):
		kopsnode.Downloads(w, r)
	case i.closed.Load():
		w.WriteHeader(http.StatusForbidden)
	default:
		image := fmt.Sprint(r.Host, r.URL.Path, i.moved.Load())
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		w.Header().Set("Docker-Content-Digest", fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(image))))
		_, _ = io.WriteString(w, image)
	}
}

// tunnel is a proxy that leads every connection to one address.
func tunnel(address string) http.HandlerFunc {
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

func TestKopsHookOfOneGroupChoosesNoImageOfAnother(t *testing.T) {
	w := start(t)
	manifest := created(t, w, oneZone+" "+public+" --networking=calico "+noDNS)
	online(t, w)
	w.Make(t, name, manifest)
	before := stored(t, w, kopstest.Bucket)["cluster-completed.spec"]
	others := regexp.MustCompile(`registry.k8s.io/kube-(apiserver|proxy):v[0-9.]+@sha256:`).FindAllString(before, -1)
	if len(others) != 2 {
		t.Fatalf("kops pinned %q", others)
	}
	forged := strings.Join(others, strings.Repeat("b", 64)+" ") + strings.Repeat("b", 64)
	w.Run(t, "replace", "-f", tempFile(t, []byte(with(t, manifest, []edit{{"Node", "fileAssets: [{name: note, path: /etc/note, content: '" + forged + "'}]"}}))))
	w.Run(t, "update", "cluster", "--name="+name, "--yes", "--create-kube-config=false")
	wantOnlyTheWorkers := func() {
		t.Helper()
		for _, c := range planned(t, w, name).Plan.Changes {
			if !strings.Contains(c.Ref.Name, "nodes-") {
				t.Errorf("%s changes: %v", c.Ref, c.Fields)
			}
		}
	}
	wantOnlyTheWorkers()

	// The text is gone from the manifests, and still in the group's file.
	w.Run(t, "replace", "-f", tempFile(t, []byte(manifest)))
	wantOnlyTheWorkers()
}
