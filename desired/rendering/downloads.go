package rendering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/netutil"
)

// downloads are the checksums and image digests that kops fetched during a run. Its output is valid while they stay the same.
type downloads struct {
	// Checksums are by URL.
	Checksums map[string]string `json:"checksums,omitempty"`
	// Digests are by fully qualified image name. An empty digest means that the image is referenced by its tag.
	Digests map[string]string `json:"digests,omitempty"`
}

// areDownloadsCurrent reports whether all checksums and image digests still have their recorded values. A checksum that cannot be
// fetched counts as unchanged, because published binaries do not change.
func (j *job) areDownloadsCurrent(ctx context.Context, recorded downloads) bool {
	for url, text := range recorded.Checksums {
		current, err := j.fetchChecksum(ctx, url)
		if err != nil {
			continue
		}
		if current != text {
			return false
		}
	}

	for image, pin := range j.resolvePins(ctx, slices.Collect(maps.Keys(recorded.Digests))) {
		if pin.Digest != recorded.Digests[image] {
			return false
		}
	}
	return true
}

// maxDownloads limits the images, and separately the checksums, of one run. A cluster has about thirty images and ten checksums.
const maxDownloads = 200

// placeholderChecksum is the SHA-256, in hex, of every file in a sketch.
var placeholderChecksum = strings.Repeat("0", 64)

// serveDownload answers an unsigned request, which is for an image digest, a checksum or the channel.
func (p *proxy) serveDownload(w http.ResponseWriter, r *http.Request) {
	url := "https://" + r.Host + r.URL.Path
	if r.TLS == nil {
		url = "http://" + r.Host + r.URL.Path
	}
	repository, tag, isImage := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/"), "/manifests/")

	recorded := p.recordedOutput().Downloads
	switch {
	case len(recorded.Checksums) > maxDownloads || len(recorded.Digests) > maxDownloads:
		p.abortKops(w, fmt.Errorf("kops asks for more than %d images or checksums", maxDownloads))
	case r.URL.Path == "/v2/": // a registry client's ping
		w.WriteHeader(http.StatusOK)
	case isImage:
		p.serveDigest(w, r, r.Host+"/"+repository+":"+tag)
	case !strings.Contains(r.URL.Path, ".sha256"):
		fmt.Fprint(w, cmp.Or(p.Channel, emptyChannel)) // kops downloads nothing else
	case p.Sketch:
		fmt.Fprint(w, placeholderChecksum)
	default:
		p.serveChecksum(w, r, url)
	}
}

// missingChecksum matches kops's errors for a file whose checksum it found on no mirror.
var missingChecksum = regexp.MustCompile(`cannot determine hash for|not staged your files`)

// A failedDownload is a checksum that could not be fetched.
type failedDownload struct {
	host, url string
	err       error
}

// serveChecksum fetches a checksum for kops, and records it. If the fetch fails, it responds with 403, so that kops tries the
// next suffix or mirror. After a 404, kops would sleep and retry.
func (p *proxy) serveChecksum(w http.ResponseWriter, r *http.Request, url string) {
	if p.hasFailedBefore(r.Host, url) {
		w.WriteHeader(http.StatusForbidden)
		return
	}

	text, err := p.job.fetchChecksum(r.Context(), url)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.failedDownloads = append(p.failedDownloads, failedDownload{host: r.Host, url: url, err: err})
		w.WriteHeader(http.StatusForbidden)
		return
	}
	p.output.Downloads.Checksums[url] = text
	fmt.Fprint(w, text)
}

// hasFailedBefore reports whether a download should be skipped: this URL has failed, its host was unreachable, or too many
// downloads have failed. That avoids a second timeout for the same host.
func (p *proxy) hasFailedBefore(host, url string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.failedDownloads) > maxDownloads {
		return true
	}
	return slices.ContainsFunc(p.failedDownloads, func(d failedDownload) bool {
		_, isUnreachable := errors.AsType[net.Error](d.err)
		return d.url == url || (d.host == host && isUnreachable)
	})
}

// firstFailedDownload returns the error of the first checksum that could not be fetched, or nil.
func (p *proxy) firstFailedDownload() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.failedDownloads) == 0 {
		return nil
	}
	first := p.failedDownloads[0]
	return fmt.Errorf("kops %s needs %s: %w", p.job.kops.Version, first.url, first.err)
}

// serveDigest answers a container registry's HEAD request for an image manifest, and records the digest.
func (p *proxy) serveDigest(w http.ResponseWriter, r *http.Request, image string) {
	digest := p.job.resolvePins(r.Context(), []string{image})[image].Digest
	p.updateRecorded(func(output *updateOutput) { output.Downloads.Digests[image] = digest })
	if digest == "" || r.Method != http.MethodHead {
		w.WriteHeader(http.StatusNotFound)
		return
	}

	w.Header().Set("Docker-Content-Digest", digest)
	w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
	w.Header().Set("Content-Length", "1")
}

// resolvePins returns the digest of each container image, or why it could not be resolved. It queries the registries only for
// images that are not in [Request.Digests].
func (j *job) resolvePins(ctx context.Context, images []string) map[string]Pin {
	pins := map[string]Pin{}
	var unknown []string
	for _, image := range images {
		digest, known := j.request.Digests[image]
		pins[image] = Pin{Digest: digest}
		if !known {
			unknown = append(unknown, image)
		}
	}

	if len(unknown) > 0 && j.request.Registries != nil {
		maps.Copy(pins, j.request.Registries(ctx, unknown))
	}
	return pins
}

// fetchChecksum returns the checksum at a URL from memory, the cache or the network. Checksums never expire.
func (j *job) fetchChecksum(ctx context.Context, url string) (string, error) {
	url = strings.Replace(url, mirrorPlaceholder, j.loopbackMirror(), 1)

	j.mu.Lock()
	text, known := j.checksums[url]
	j.mu.Unlock()
	if known {
		return text, nil
	}

	text, err := j.loadOrDownloadChecksum(ctx, url)
	if err != nil {
		return "", err
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	j.checksums[url] = text
	return text, nil
}

// anyCluster takes the place of the cluster for cache entries that all clusters share.
const anyCluster = ""

// loadOrDownloadChecksum returns the checksum at a URL from the cache, or downloads and caches it. Its errors leave it to the caller
// to name the URL.
func (r *Renderer) loadOrDownloadChecksum(ctx context.Context, url string) (string, error) {
	entry := entryKey(anyCluster, "checksum-"+hashOf(r.config.Region, url))
	var cached string
	if r.cache.Load(entry, &cached) && checksumPattern.MatchString(cached) {
		return cached, nil
	}

	if r.config.Checksum == nil {
		return "", errors.New("this command does not download checksums")
	}
	text, err := r.config.Checksum(ctx, url)
	if err != nil {
		return "", err
	}

	text = strings.TrimSpace(text)
	if !checksumPattern.MatchString(text) {
		return "", errors.New("the response is not a checksum; check whether a proxy intercepts requests to that host")
	}
	r.cache.Store(entry, text)
	return text, nil
}

// Fetch downloads a short text from a URL.
type Fetch func(ctx context.Context, url string) (string, error)

// defaultChecksumHosts are the hosts on which kops and Kubernetes publish their binaries. A manifest can name any other host,
// but Quorate contacts it only if the operator allows it.
var defaultChecksumHosts = []string{"artifacts.k8s.io", "dl.k8s.io", "github.com", "storage.googleapis.com"}

const (
	// fetchTimeout limits the download of one checksum.
	fetchTimeout = 20 * time.Second
	// maxChecksumBytes is far more than a checksum file needs.
	maxChecksumBytes = 4 << 10
)

// PublishedPathPrefix is the URL path below which Quorate's AWS simulator mirrors published files, as HOST/PATH. `quorate sim`
// uses it to work offline.
const PublishedPathPrefix = "/_published/"

var checksumPattern = regexp.MustCompile(`^[0-9a-f]{64}\b`)

// NewChecksumFetcher returns a Fetch for the checksum files of published binaries. It contacts only the hosts of kops and
// Kubernetes and extraHosts, and fetches nothing but checksums, because manifests are untrusted input. If simulatorURL is not
// empty, the mirror of that AWS simulator is tried first.
func NewChecksumFetcher(simulatorURL string, extraHosts ...string) Fetch {
	allowed := slices.Concat(extraHosts, defaultChecksumHosts)
	client := http.Client{Transport: netutil.Transport, Timeout: fetchTimeout}

	return func(ctx context.Context, address string) (string, error) {
		u, err := url.Parse(address)
		if err != nil {
			return "", fmt.Errorf("parse the URL of a checksum: %w", err)
		}
		if !slices.Contains(allowed, u.Host) || !strings.Contains(u.Path, ".sha256") {
			return "", fmt.Errorf("kops wants %s, and this service fetches checksums only from %s; QUORATE_CHECKSUM_HOSTS allows others",
				address, strings.Join(allowed, ", "))
		}

		// The endpoint may have no mirror or lack the file, so a failure here falls through to the real host.
		if simulatorURL != "" && !strings.HasPrefix(u.Path, PublishedPathPrefix) {
			text, err := httpGet(ctx, client, strings.TrimRight(simulatorURL, "/")+PublishedPathPrefix+u.Host+u.Path)
			if err == nil && checksumPattern.MatchString(text) {
				return text, nil
			}
		}
		return httpGet(ctx, client, address)
	}
}

// httpGet returns up to maxChecksumBytes of the response body. Any status other than 200 is an error.
func httpGet(ctx context.Context, client http.Client, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", fmt.Errorf("fetch %s: %w", address, err)
	}

	response, err := client.Do(request)
	if err != nil {
		return "", err // it names the method and the URL
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("fetch %s: %s", address, response.Status)
	}

	text, err := io.ReadAll(io.LimitReader(response.Body, maxChecksumBytes))
	if err != nil {
		return "", fmt.Errorf("read %s: %w", address, err)
	}
	return string(text), nil
}
