//go:build machines

package wholecluster

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/kopsnode"
)

const registryHost = "registry.k8s.io"

// internetHosts are the host names that instances and kops use for AWS, downloads and images. All resolve to the gateway.
var internetHosts = []string{
	registryHost, "artifacts.k8s.io", "dl.k8s.io", "github.com",
	"s3.us-east-1.amazonaws.com", "s3.dualstack.us-east-1.amazonaws.com", "ec2.us-east-1.amazonaws.com", "sts.us-east-1.amazonaws.com",
	"autoscaling.us-east-1.amazonaws.com", "elasticloadbalancing.us-east-1.amazonaws.com", "route53.amazonaws.com",
	"iam.amazonaws.com", "sqs.us-east-1.amazonaws.com", "events.us-east-1.amazonaws.com", "ssm.us-east-1.amazonaws.com",
}

// internet serves everything outside the cluster: AWS, downloads and the image registry.
//
// kops knows the checksums of the official builds, and writes them into nodeup's configuration. Instances get a configuration
// with the checksums of our builds instead, and user data with the hash of that configuration.
type internet struct {
	region   http.Handler
	registry http.Handler

	checksums sync.Map // by file path
	// configHashes maps the hash of each original nodeup configuration to the hash of the rewritten one.
	configHashes sync.Map
}

const nodeupConfig = "nodeupconfig.yaml"

// operatorKey is the AWS access key of Quorate and kops.
const operatorKey = "AKIDOPERATOR"

// serveInstance handles requests from instances.
func (n *internet) serveInstance(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Host == registryHost:
		n.registry.ServeHTTP(w, r)
	case !strings.HasSuffix(r.Host, ".amazonaws.com"):
		n.serveDownload(w, r)
	case strings.Contains(r.Header.Get("Authorization"), operatorKey): // kops uses the same host names
		n.serveOperator(w, r)
	case r.Method == http.MethodGet && path.Base(r.URL.Path) == nodeupConfig:
		response := httptest.NewRecorder()
		n.region.ServeHTTP(response, r)
		text := n.replaceChecksums(response.Body.Bytes())
		w.Header().Set("Content-Length", strconv.Itoa(len(text)))
		w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
		w.WriteHeader(response.Code)
		_, _ = w.Write(text)
	default:
		n.region.ServeHTTP(w, r)
	}
}

// serveOperator handles requests from Quorate and kops, and records the hashes of each nodeup configuration that they write.
func (n *internet) serveOperator(w http.ResponseWriter, r *http.Request) {
	if url, ok := strings.CutPrefix(r.URL.Path, rendering.PublishedPathPrefix); ok {
		if kopsnode.IsChannelPath(url) {
			kopsnode.ServeDownloads(w, r)
			return
		}
		_, r.URL.Path, _ = strings.Cut(url, "/")
		n.serveDownload(w, r)
		return
	}
	n.region.ServeHTTP(w, r)
	if r.Method != http.MethodPut || path.Base(r.URL.Path) != nodeupConfig {
		return
	}
	read := httptest.NewRequestWithContext(r.Context(), http.MethodGet, r.URL.Path, nil)
	read.Header.Set("Authorization", r.Header.Get("Authorization"))
	response := httptest.NewRecorder()
	n.region.ServeHTTP(response, read)
	n.configHashes.Store(hashConfig(response.Body.Bytes()), hashConfig(n.replaceChecksums(response.Body.Bytes())))
}

func hashConfig(text []byte) string {
	sum := sha256.Sum256(text)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// replaceConfigHash returns userData with the hash of the rewritten nodeup configuration.
func (n *internet) replaceConfigHash(userData string) string {
	for original, rewritten := range n.configHashes.Range {
		userData = strings.ReplaceAll(userData, fmt.Sprint(original), fmt.Sprint(rewritten))
	}
	return userData
}

// assetPattern matches a download in nodeup's configuration: HASH@URL.
var assetPattern = regexp.MustCompile(`[0-9a-f]{64}@https://[^/]+/[^,\s]+`)

func (n *internet) replaceChecksums(config []byte) []byte {
	return assetPattern.ReplaceAllFunc(config, func(found []byte) []byte {
		_, url, _ := bytes.Cut(found, []byte("@"))
		return fmt.Appendf(nil, "%s@%s", n.checksum(downloadFile(string(url))), url)
	})
}

var kubeletURL = regexp.MustCompile(`/(v[0-9.]+)/bin/linux/amd64/kubelet$`)

// downloadFile returns the file to serve for a URL. Programs that nodeup downloads but the tests do not run are replaced with
// standin.
func downloadFile(url string) string {
	file := "standin"
	switch name, kubelet := path.Base(url), kubeletURL.FindStringSubmatch(url); {
	case kubelet != nil:
		file = kubernetesProgram(kubelet[1], name)
	case strings.HasPrefix(name, "nodeup"):
		file = "nodeup"
	case strings.HasPrefix(name, "cni-plugins"):
		file = "cni-plugins.tgz"
	}
	return filepath.Join(*programsDir, file)
}

func (n *internet) checksum(file string) any {
	if sum, known := n.checksums.Load(file); known {
		return sum
	}
	data, err := os.ReadFile(file)
	if err != nil {
		panic(fmt.Errorf("%w: run make bin/machines", err))
	}
	sum, _ := n.checksums.LoadOrStore(file, fmt.Sprintf("%x", sha256.Sum256(data)))
	return sum
}

func (n *internet) serveDownload(w http.ResponseWriter, r *http.Request) {
	if url, ok := strings.CutSuffix(r.URL.Path, ".sha256"); ok {
		fmt.Fprintln(w, n.checksum(downloadFile(url)))
		return
	}
	http.ServeFile(w, r, downloadFile(r.URL.Path))
}

// internetTLS returns a server configuration with a certificate for internetHosts.
func internetTLS(ca keyset.Keyset) (*tls.Config, error) {
	key, err := ca.Key(ca.Primary)
	if err != nil {
		return nil, err
	}
	pair, err := key.Issue(keyset.Subject{Name: "internet", Names: internetHosts, Usages: keyset.Server})
	if err != nil {
		return nil, err
	}
	certificate, err := pair.TLS()
	return &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12}, err
}
