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
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/sim/testprocess"
)

func TestKopsPinsImagesAndAChangeKeepsTheirDigests(t *testing.T) {
	w := start(t)
	manifest := with(t, created(t, w, oneZone+" "+public+" --networking=calico "+noDNS), []edit{{"Cluster", "kubeDNS: {coreDNSImage: 'coredns/coredns:1.12.0'}"}})
	online(t, w)
	w.Make(t, name, manifest)
	files := stored(t, w, kopstest.Bucket)
	for _, path := range []string{"manifests/etcd/main-control-plane-us-east-1a.yaml", "addons/coredns.addons.k8s.io/k8s-1.12.yaml"} {
		if !strings.Contains(files[path], "@sha256:") {
			t.Fatalf("kops pinned no image in %s", path)
		}
	}
	wantEmpty(t, w, name)

	finish(t, reconciles(t, w, with(t, manifest, []edit{{"Cluster", "kubeDNS: {memoryLimit: 300Mi}"}})))
	wantNoChanges(t, w)
}

// online gives both kops an internet in the place of their mirror and endpoints: the real one by a proxy, and ours by its
// service. Those settings change what kops writes: only without a mirror does it pin each image to its digest.
func online(t *testing.T, w *kopstest.World) {
	t.Helper()
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).of(t)
	anyHost := &x509.Certificate{
		NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{
			"*.k8s.io", "*.docker.io", "quay.io", "nvcr.io", "ghcr.io", "*.ecr.aws", "github.com", "*.amazonaws.com", "*.us-east-1.amazonaws.com", "*.s3.dualstack.us-east-1.amazonaws.com",
		},
	}
	der := must(x509.CreateCertificate(rand.Reader, anyHost, anyHost, key.Public(), key)).of(t)
	hosts := httptest.NewUnstartedServer(internet(w.Region))
	hosts.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	hosts.StartTLS()
	t.Cleanup(hosts.Close)
	proxy := httptest.NewServer(tunnel(hosts.Listener.Addr().String()))
	t.Cleanup(proxy.Close)
	w.Env = append(slices.DeleteFunc(w.Env, regexp.MustCompile(`^(KOPS_BASE_URL|S3_|AWS_ENDPOINT_URL)`).MatchString),
		"HTTPS_PROXY="+proxy.URL, "SSL_CERT_FILE="+tempFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))

	shared := renderer
	t.Cleanup(func() { renderer = shared })
	renderer = rendering.New(filepath.Dir(testprocess.Built(t, "quorate-kops", "build")), "", kopsnode.Checksum)
}

// internet is AWS, every registry, each of which has every image, and every host of checksums.
func internet(aws http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.Host, ".amazonaws.com"):
			aws.ServeHTTP(w, r)
		case strings.HasPrefix(r.URL.Path, "/v2/"):
			image := r.Host + r.URL.Path
			w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
			w.Header().Set("Docker-Content-Digest", fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(image))))
			_, _ = io.WriteString(w, image)
		default:
			kopsnode.Downloads(w, r)
		}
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
