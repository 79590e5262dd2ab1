package rendering

import (
	"context"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/desired/kopsbin"
)

// facts are what the proxy tells kops about the world; see [Request].
type facts struct {
	Account         Account
	Network         Network
	LoadBalancer    LoadBalancer
	HostedZone      HostedZone
	DiscoveryRegion string                       `json:",omitempty"`
	Images          map[string]Image             `json:",omitempty"`
	InstanceTypes   map[string]instancetype.Type `json:",omitempty"`
	Profiles        map[string]string            `json:",omitempty"`
	Environment     map[string]string            `json:",omitempty"`
	// Channel is the text of the channel, reduced to its images.
	Channel string `json:",omitempty"`
	// Sketch lets the proxy make up images and checksums.
	Sketch bool `json:",omitempty"`
}

// A proxy is the whole network of one run of kops: AWS (aws.go), S3 (s3.go), and registries and downloads (downloads.go).
type proxy struct {
	facts
	job *job
	// inventsKeysets answers with a placeholder for a keyset that does not exist.
	inventsKeysets bool
	// validatesOnly stops kops when it has validated the manifests.
	validatesOnly bool

	mu      sync.Mutex
	stop    context.CancelCauseFunc
	objects map[string]string // by URL
	written map[string]string // by path below the cluster's folder
	output  updateOutput      // without files
	// failedDownloads are the checksums that could not be fetched, in the order in which kops asked.
	failedDownloads []failedDownload
}

// newProxy serves files by their path below the cluster's folder.
func (j *job) newProxy(f facts, files map[string]string) *proxy {
	p := &proxy{facts: f, job: j, objects: map[string]string{}, written: map[string]string{}}
	p.output = updateOutput{Images: map[string]string{}, Downloads: downloads{Checksums: map[string]string{}, Digests: map[string]string{}}}
	for path, text := range files {
		p.objects[j.documents.urlOf(path)] = text
	}
	return p
}

// run runs kops. If the proxy or the log watcher stops it, their reason is the error.
func (p *proxy) run(ctx context.Context, w *kopsbin.Workspace, args ...string) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p.mu.Lock()
	p.stop = stop
	p.mu.Unlock()
	w.Log = &retryWatcher{stop: stop, failed: taskError{}}
	_, err := w.Run(ctx, args...)
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if download := p.firstFailedDownload(); err != nil && download != nil && missingChecksum.MatchString(err.Error()) {
		return download // kops does not say why, and the manifests may be right
	}
	return err
}

// fail ends the run. An error response would not do: kops retries some, and goes on after others with different output.
func (p *proxy) fail(w http.ResponseWriter, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stop(err)
	w.WriteHeader(http.StatusForbidden)
}

func (p *proxy) writtenFiles() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.written)
}

// recorded is what kops has asked for.
func (p *proxy) recorded() updateOutput {
	p.mu.Lock()
	defer p.mu.Unlock()
	o := p.output
	o.Secrets = slices.Clone(o.Secrets)
	o.Images = maps.Clone(o.Images)
	o.Downloads = downloads{maps.Clone(o.Downloads.Checksums), maps.Clone(o.Downloads.Digests)}
	return o
}

func (p *proxy) record(change func(*updateOutput)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.output)
}

var s3Host = regexp.MustCompile(`^(?:(.+)\.)?s3[.-]`)

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The SDK signs its requests. A download from a bucket, such as a mirror of kops's files, is not signed.
	switch bucket := s3Host.FindStringSubmatch(r.Host); {
	case !strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-"):
		p.serveDownload(w, r)
	case bucket != nil:
		p.serveS3(w, r, strings.Trim(bucket[1]+r.URL.Path, "/"))
	default:
		p.serveAWS(w, r)
	}
}

// markup is XML.
type markup string

// element writes an XML element. Children that are not markup are escaped.
func element(name string, children ...any) markup {
	var b strings.Builder
	b.WriteString("<" + name + ">")
	for _, child := range children {
		if m, is := child.(markup); is {
			b.WriteString(string(m))
		} else {
			_ = xml.EscapeText(&b, fmt.Append(nil, child)) // a Builder takes everything
		}
	}
	return markup(b.String() + "</" + name + ">")
}

// elements writes one element for each item of a list.
func elements[T any](name string, list []T, content func(T) markup) (all markup) {
	for _, item := range list {
		all += element(name, content(item))
	}
	return all
}

func writeXML(w http.ResponseWriter, status int, body markup) {
	w.Header().Set("Content-Type", "text/xml")
	w.WriteHeader(status)
	fmt.Fprint(w, body)
}
