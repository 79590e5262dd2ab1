package rendering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httputil"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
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

// A proxy answers all network requests of one kops run: S3, the rest of AWS (aws.go), and registries and downloads (downloads.go).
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
	printed, err := workspace.Run(ctx, args...)
	p.updateRecorded(func(output *updateOutput) { output.DeprecatedBefore = findDeprecation(printed.Stdout) })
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

// serveS3 implements the S3 calls of kops on an in-memory state store. path is BUCKET or BUCKET/KEY.
func (p *proxy) serveS3(w http.ResponseWriter, r *http.Request, path string) {
	url := "s3://" + path
	query := r.URL.Query()
	isHeadBucket := r.Method == http.MethodHead && !strings.Contains(path, "/")

	switch {
	case query.Has("location") || isHeadBucket:
		region := cmp.Or(p.DiscoveryRegion, p.Account.Region) // only the issuer's URL depends on a bucket's region
		w.Header().Set("X-Amz-Bucket-Region", region)
		writeXML(w, http.StatusOK, element("LocationConstraint", region))
	case query.Has("list-type"):
		writeXML(w, http.StatusOK, p.listObjects(url+"/", query.Get("prefix"), query.Get("delimiter")))
	case query.Has("encryption"):
		writeS3Error(w, "ServerSideEncryptionConfigurationNotFoundError")
	case query.Has("policyStatus"): // so that kops marks the files that need an ACL in a private bucket
		writeXML(w, http.StatusOK, element("PolicyStatus", element("IsPublic", false)))
	case r.Method == http.MethodPut:
		if err := p.putObject(url, r); err != nil {
			p.abortKops(w, err)
		}
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		p.serveObject(w, url)
	default:
		p.abortKops(w, p.unknownCall("S3 "+r.Method))
	}
}

func (p *proxy) serveObject(w http.ResponseWriter, url string) {
	text, found, err := p.getObject(url)
	if err != nil {
		p.abortKops(w, err)
		return
	}
	if !found {
		writeS3Error(w, "NoSuchKey")
		return
	}
	fmt.Fprint(w, text)
}

func writeS3Error(w http.ResponseWriter, code string) {
	writeXML(w, http.StatusNotFound, element("Error", element("Code", code)))
}

// getObject returns the object at an S3 URL. With inventsKeysets, it records each keyset that kops reads, and returns a
// placeholder for a missing one.
func (p *proxy) getObject(url string) (text string, found bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	text, found = p.objects[url]
	path := p.job.documents.pathOf(url)
	keysetName := topology.StoreSecret{Path: path}.Keyset()
	if keysetName == "" || !p.inventsKeysets {
		return text, found, nil
	}

	if !slices.Contains(p.output.Secrets, path) {
		p.output.Secrets = append(p.output.Secrets, path)
	}
	if found {
		return text, true, nil
	}

	text, err = placeholderKeyset(keysetName)
	if err != nil {
		return "", false, fmt.Errorf("make a placeholder for %s: %w", path, err)
	}
	return text, true, nil
}

// putObject stores the request's body at an S3 URL. It fails once kops has written more than maxOutputBytes in total.
func (p *proxy) putObject(url string, r *http.Request) error {
	var body io.Reader = r.Body
	if strings.Contains(r.Header.Get("Content-Encoding"), "aws-chunked") {
		body = httputil.NewChunkedReader(body)
	}
	data, err := io.ReadAll(body)
	if err != nil {
		return fmt.Errorf("read what kops writes to %s: %w", url, err)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	size := len(data)
	for path, text := range p.written {
		size += len(path) + len(text)
	}
	if size > maxOutputBytes {
		return fmt.Errorf("kops writes more than %d MiB to the state store", maxOutputBytes>>20)
	}

	content := string(data)
	p.objects[url] = content
	p.written[p.job.documents.pathOf(url)] = content
	return nil
}

func (p *proxy) listObjects(bucket, prefix, delimiter string) xmlText {
	p.mu.Lock()
	defer p.mu.Unlock()

	var contents xmlText
	for _, url := range slices.Sorted(maps.Keys(p.objects)) {
		rest, hasPrefix := strings.CutPrefix(url, bucket+prefix)
		isInSubfolder := delimiter != "" && strings.Contains(rest, delimiter)
		if hasPrefix && !isInSubfolder {
			contents += element("Contents", element("Key", prefix+rest))
		}
	}
	return element("ListBucketResult", contents)
}
