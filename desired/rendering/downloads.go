package rendering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/channel"
)

// downloads are what kops got from the internet during a run. Its output is valid as long as they stay the same.
type downloads struct {
	// Checksums are by URL.
	Checksums map[string]string `json:"checksums,omitempty"`
	// Digests are by [ImageName]. An empty one means that the image goes by its tag.
	Digests map[string]string `json:"digests,omitempty"`
}

// isCurrent takes a checksum that cannot be fetched for unchanged: published programs do not change.
func (j *job) isCurrent(ctx context.Context, d downloads) bool {
	for url, text := range d.Checksums {
		if now, err := j.fetchChecksum(ctx, url); err == nil && now != text {
			return false
		}
	}
	for image, pin := range j.resolvePins(ctx, slices.Collect(maps.Keys(d.Digests))) {
		if pin.Digest != d.Digests[image] {
			return false
		}
	}
	return true
}

// maxDownloads is per run and kind. A cluster has some thirty images, and kops fetches some ten checksums.
const maxDownloads = 200

func (p *proxy) serveDownload(w http.ResponseWriter, r *http.Request) {
	url := "https://" + r.Host + r.URL.Path
	if r.TLS == nil {
		url = "http://" + r.Host + r.URL.Path
	}
	repository, tag, isImage := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/"), "/manifests/")
	switch d := p.recorded().Downloads; {
	case len(d.Checksums) > maxDownloads || len(d.Digests) > maxDownloads:
		p.fail(w, fmt.Errorf("kops asks for more than %d images or checksums", maxDownloads))
	case r.URL.Path == "/v2/":
	case isImage:
		p.serveDigest(w, r, r.Host+"/"+repository+":"+tag)
	case !strings.Contains(r.URL.Path, ".sha256"):
		fmt.Fprint(w, cmp.Or(p.Channel, emptyChannel)) // kops downloads nothing else
	case p.Sketch:
		fmt.Fprint(w, strings.Repeat("0", 64))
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

// serveChecksum lets kops go on to the next suffix or mirror if a checksum cannot be fetched. It answers 403 then, because
// kops sleeps and retries after a 404.
func (p *proxy) serveChecksum(w http.ResponseWriter, r *http.Request, url string) {
	if p.hasFailedBefore(r.Host, url) {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	text, err := p.job.fetchChecksum(r.Context(), url)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.failedDownloads = append(p.failedDownloads, failedDownload{r.Host, url, err})
		w.WriteHeader(http.StatusForbidden)
		return
	}
	p.output.Downloads.Checksums[url] = text
	fmt.Fprint(w, text)
}

// hasFailedBefore also spares a host that does not answer a second timeout.
func (p *proxy) hasFailedBefore(host, url string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.failedDownloads) > maxDownloads || slices.ContainsFunc(p.failedDownloads, func(d failedDownload) bool {
		_, isUnreachable := errors.AsType[net.Error](d.err)
		return d.url == url || d.host == host && isUnreachable
	})
}

// firstFailedDownload is nil if none has failed.
func (p *proxy) firstFailedDownload() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.failedDownloads) == 0 {
		return nil
	}
	first := p.failedDownloads[0]
	return fmt.Errorf("kops %s needs %s: %w", p.job.kops.Version, first.url, first.err)
}

// serveDigest speaks as much of a registry as the lookup of a digest needs.
func (p *proxy) serveDigest(w http.ResponseWriter, r *http.Request, image string) {
	digest := p.job.resolvePins(r.Context(), []string{image})[image].Digest
	p.record(func(o *updateOutput) { o.Downloads.Digests[image] = digest })
	if digest == "" || r.Method != http.MethodHead {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	w.Header().Set("Docker-Content-Digest", digest)
	w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
	w.Header().Set("Content-Length", "1")
}

// resolvePins asks the registries only for images that the request does not know.
func (j *job) resolvePins(ctx context.Context, images []string) map[string]Pin {
	pins := map[string]Pin{}
	var unknown []string
	for _, image := range images {
		digest, known := j.request.Digests[image]
		if pins[image] = (Pin{Digest: digest}); !known {
			unknown = append(unknown, image)
		}
	}
	if len(unknown) > 0 && j.request.Registries != nil {
		maps.Copy(pins, j.request.Registries(ctx, unknown))
	}
	return pins
}

// fetchChecksum caches for ever.
func (j *job) fetchChecksum(ctx context.Context, url string) (string, error) {
	r := j.Renderer
	url = strings.Replace(url, mirrorPlaceholder, j.loopbackMirror(), 1)
	r.mu.Lock()
	text, known := r.checksums[url]
	r.mu.Unlock()
	if known {
		return text, nil
	}
	if name := "checksum-" + hashOf(r.config.Region, url); !r.cache.load("", name, &text) || !checksum.MatchString(text) {
		if r.config.Checksum == nil {
			return "", errors.New("nothing is downloaded here")
		}
		fetched, err := r.config.Checksum(ctx, url)
		if err != nil {
			return "", err
		}
		if text = strings.TrimSpace(fetched); !checksum.MatchString(text) {
			return "", errors.New("the response is not a checksum; check whether a proxy intercepts requests to that host")
		}
		r.cache.save("", name, text)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checksums[url] = text
	return text, nil
}

// emptyChannel recommends nothing. The manifests say which versions they want.
const emptyChannel = `{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Channel", "spec": {}}`

// channelLifetime is how long a channel is used before it is fetched again. kops's changes about once a month.
const channelLifetime = time.Hour

type fetchedChannel struct {
	text string
	at   time.Time
}

// channelImages is a channel with only the images that the cluster's channel recommends for it. It is empty if every group names its
// image, so that most clusters do not depend on the channel.
func (j *job) channelImages(ctx context.Context) (string, error) {
	if !slices.ContainsFunc(j.documents.groups, func(g object) bool { return g.field("spec").text("image") == "" }) {
		return "", nil
	}
	spec := j.documents.cluster.field("spec")
	recommend := func(architecture, _ string) string { return "channel/default-image-" + architecture }
	if j.config.Channel != nil {
		loaded, err := channel.Fetch(j.fetchChannel).Load(ctx, spec.text("channel"))
		if err != nil {
			return "", fmt.Errorf("a group has no spec.image, and kops's default is unknown: %w", err)
		}
		recommend = loaded.RecommendedImage
	}
	var images []map[string]string
	for _, architecture := range []string{"amd64", "arm64"} {
		if name := recommend(architecture, spec.text("kubernetesVersion")); name != "" {
			images = append(images, map[string]string{"providerID": "aws", "architectureID": architecture, "name": name})
		}
	}
	text, err := json.Marshal(map[string]any{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Channel", "spec": map[string]any{"images": images}})
	return string(text), err
}

// fetchChannel falls back to the last text that it has seen.
func (r *Renderer) fetchChannel(ctx context.Context, url string) (string, error) {
	r.mu.Lock()
	known := r.channels[url]
	r.mu.Unlock()
	if known.text != "" && time.Since(known.at) < channelLifetime {
		return known.text, nil
	}
	name := "channel-" + hashOf(r.config.Region, url)
	text, err := r.config.Channel(ctx, url)
	if err == nil {
		r.cache.save("", name, text)
	} else if !r.cache.load("", name, &text) {
		return "", err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.channels[url] = fetchedChannel{text, time.Now()}
	return text, nil
}
