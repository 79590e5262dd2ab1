package rendering

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/kopsbin"
)

// facts are the data about the AWS account and the cluster's existing resources from which the proxy answers kops, and kops's
// environment variables. Most are copied from the [Request].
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
	// Sketch lets the proxy answer with placeholders for images and checksums.
	Sketch bool `json:",omitempty"`
}

// A proxy answers all network requests of one kops run: AWS (aws.go), S3 (s3.go), and registries and downloads (downloads.go).
type proxy struct {
	facts
	job *job
	// inventsKeysets makes the proxy answer with a placeholder for a keyset that does not exist.
	inventsKeysets bool
	// validatesOnly makes the proxy stop kops once it has validated the manifests.
	validatesOnly bool

	mu      sync.Mutex
	stop    context.CancelCauseFunc
	objects map[string]string // by URL
	written map[string]string // by path below the cluster's folder
	output  updateOutput      // what kops has requested so far; Files is not set
	// failedDownloads are the checksums that could not be fetched, in the order in which kops asked.
	failedDownloads []failedDownload
}

// newProxy returns a proxy whose state store contains files, which are by their path below the cluster's folder.
func (j *job) newProxy(f facts, files map[string]string) *proxy {
	p := &proxy{facts: f, job: j, objects: map[string]string{}, written: map[string]string{}}
	p.output = updateOutput{
		Images:    map[string]string{},
		Downloads: downloads{Checksums: map[string]string{}, Digests: map[string]string{}},
	}

	for path, text := range files {
		p.objects[j.documents.urlOf(path)] = text
	}
	return p
}

// runKops runs kops with the arguments. If the proxy aborts kops, or kops is stopped because its log shows that it is about to
// retry failed tasks, it returns that cause.
func (p *proxy) runKops(ctx context.Context, workspace *kopsbin.Workspace, args ...string) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	p.mu.Lock()
	p.stop = stop
	p.mu.Unlock()

	workspace.Log = &retryWatcher{stop: stop, failed: taskError{}}
	_, err := workspace.Run(ctx, args...)
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if err == nil {
		return nil
	}

	// These two failures do not mean that the manifests are invalid, so they must not remain a [kopsbin.ExitError].
	if download := p.firstFailedDownload(); download != nil && missingChecksum.MatchString(err.Error()) {
		return download // kops's error omits the cause
	}
	if strings.Contains(err.Error(), "error doing DNS lookup for NS records") {
		return errors.New("kops runs without a sandbox on this host, and so needs working DNS: " + err.Error())
	}
	return err
}

// abortKops ends the kops run with err. An error response is not enough: kops retries some errors, and ignores others and then
// produces different output.
func (p *proxy) abortKops(w http.ResponseWriter, err error) {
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

// recordedOutput returns a copy of the record of the secrets, images and downloads that kops has requested.
func (p *proxy) recordedOutput() updateOutput {
	p.mu.Lock()
	defer p.mu.Unlock()

	output := p.output
	output.Secrets = slices.Clone(output.Secrets)
	output.Images = maps.Clone(output.Images)
	output.Downloads = downloads{Checksums: maps.Clone(output.Downloads.Checksums), Digests: maps.Clone(output.Downloads.Digests)}
	return output
}

func (p *proxy) updateRecorded(change func(*updateOutput)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.output)
}

// s3Host matches an endpoint of S3. It captures the bucket, unless that is in the path.
var s3Host = regexp.MustCompile(`^(?:(.+)\.)?s3[.-]`)

// ServeHTTP routes a request of kops to the handler for downloads, S3 or the other AWS services.
func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The SDK signs its requests. A download from a bucket, such as a mirror of kops's files, is not signed.
	isSigned := strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-")
	s3Match := s3Host.FindStringSubmatch(r.Host)

	switch {
	case !isSigned:
		p.serveDownload(w, r)
	case s3Match != nil:
		bucket := s3Match[1]
		p.serveS3(w, r, strings.Trim(bucket+r.URL.Path, "/"))
	default:
		p.serveAWS(w, r)
	}
}
