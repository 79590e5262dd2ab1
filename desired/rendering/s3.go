package rendering

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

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
