package main

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/quorate/quorate/desired/rendering"
)

// outside answers whatever kops asks the internet: it knows the digests of the images that the cluster runs
// already and the texts that the request brings. So an image keeps the digest that it was given when it came, and a
// rendering is the same today and tomorrow.
type outside struct {
	digests map[string]string // of images, by registry/repository:tag
	unknown string            // the digest of every other image; empty for none
	fetched map[string]string // texts by URL

	marked  atomic.Bool
	mu      sync.Mutex
	missing []string
}

func newOutside(request rendering.Request) *outside {
	o := &outside{digests: map[string]string{}, fetched: request.Fetched}
	if request.Mark {
		o.unknown = rendering.Placeholder
	}
	for _, image := range slices.Sorted(maps.Keys(request.Digests)) {
		if tag, err := name.NewTag(image); err == nil { // which spells Docker Hub as it is asked
			o.digests[tag.Name()] = request.Digests[image]
		}
	}
	return o
}

// replace puts it in the place of the network for all that kops does over HTTP, but for AWS's clients.
func (o *outside) replace() {
	http.DefaultTransport = o
	http.DefaultClient.Transport = o
	remote.DefaultTransport = o
}

// RoundTrip speaks as much of a registry as the lookup of a digest needs.
func (o *outside) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := &http.Response{StatusCode: http.StatusNotFound, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("")), Request: r}
	if r.URL.Path == "/v2/" {
		answer.StatusCode = http.StatusOK
		return answer, nil
	}
	repository, tag, isImage := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/"), "/manifests/")
	if digest := cmp.Or(o.digests[r.URL.Host+"/"+repository+":"+tag], o.unknown); isImage && digest != "" {
		o.marked.CompareAndSwap(false, digest == o.unknown)
		answer.StatusCode = http.StatusOK
		answer.Header.Set("Docker-Content-Digest", digest)
		answer.Header.Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		answer.Header.Set("Content-Length", "1")
		answer.ContentLength = 1
		return answer, nil
	}
	if isImage {
		return answer, nil
	}
	answer.StatusCode, answer.Body = http.StatusOK, io.NopCloser(strings.NewReader(o.textAt(r.URL.String())))
	return answer, nil
}

// channel has the images that kops 1.36.2's own channels give to groups which name none, and recommends nothing else: a
// manifest says which versions it wants.
const channel = `apiVersion: kops.k8s.io/v1alpha2
kind: Channel
metadata: {name: stable}
spec:
  images:
  - {providerID: aws, architectureID: amd64, kubernetesVersion: ">=1.32.0", name: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260218}
  - {providerID: aws, architectureID: arm64, kubernetesVersion: ">=1.32.0", name: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-20260218}
  - {providerID: aws, architectureID: amd64, kubernetesVersion: ">=1.27.0 <1.32.0", name: 099720109477/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20260410}
  - {providerID: aws, architectureID: arm64, kubernetesVersion: ">=1.27.0 <1.32.0", name: 099720109477/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-arm64-server-20260410}
`

// stand is a placeholder for a checksum that the request lacks, so that kops continues and asks for the
// others, too.
var stand = strings.TrimPrefix(rendering.Placeholder, "sha256:")

// textAt notes a text that the request lacks as missing.
func (o *outside) textAt(url string) string {
	if strings.Contains(url, "/channels/") {
		return channel
	}
	if text, known := o.fetched[url]; known {
		return text
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.missing = append(o.missing, url)
	return stand
}

// missed are the texts that the request lacks.
func (o *outside) missed() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	slices.Sort(o.missing)
	return slices.Compact(o.missing)
}
