package awssim

import (
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// object is the latest version of an S3 object. Older versions are not kept.
type object struct {
	Data     string // a string, so that copies of the state share it
	ETag     string
	Modified time.Time
	// Headers are returned as they were sent: the content headers and the user-defined metadata.
	Headers map[string]string
	// Checksums by header name.
	Checksums map[string]string
}

// storedHeaders are the request headers that are stored and returned with an object.
var storedHeaders = []string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Language", "Content-Encoding"}

const maxKey = 1024 // bytes, https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-keys.html

func (w *world) putObject(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	if len(in.Key) > maxKey {
		return s3Response{}, refuse("KeyTooLongError", "Your key is too long")
	}
	if err := checkACL(in.Header); err != nil {
		return s3Response{}, err
	}
	if err := w.checkEncryptionHeader(in); err != nil {
		return s3Response{}, err
	}
	old := b.Objects[in.Key]
	if err := checkPutPreconditions(old, in.Header); err != nil {
		return s3Response{}, err
	}
	content, err := readBody(in.Header, in.Body)
	if err != nil {
		return s3Response{}, err
	}
	sum := md5.Sum(content.data) //nolint:gosec // see above
	created := &object{
		Data: string(content.data), ETag: strconv.Quote(hex.EncodeToString(sum[:])), Modified: w.now(),
		Headers: objectHeaders(in.Header), Checksums: content.checksums,
	}
	b.Objects[in.Key] = created
	header := map[string]string{"ETag": created.ETag, "x-amz-server-side-encryption": "AES256"}
	maps.Copy(header, created.Checksums)
	return s3Response{header: header}, nil
}

// checkPutPreconditions evaluates the If-Match and If-None-Match headers of a conditional write.
func checkPutPreconditions(old *object, header http.Header) error {
	failed := refuseStatus(http.StatusPreconditionFailed, "PreconditionFailed", "At least one of the pre-conditions you specified did not hold")
	match, noneMatch := header.Get("If-Match"), header.Get("If-None-Match")
	switch {
	case noneMatch == "*" && old != nil:
		return failed
	case noneMatch != "" && noneMatch != "*":
		return notImplemented("If-None-Match with an entity tag")
	case match != "" && old == nil:
		return noSuchKey()
	case match != "" && strings.Trim(match, `"`) != strings.Trim(old.ETag, `"`):
		return failed
	}
	return nil
}

func objectHeaders(header http.Header) map[string]string {
	kept := map[string]string{"Content-Type": "binary/octet-stream"}
	for name := range header {
		if strings.HasPrefix(strings.ToLower(name), "x-amz-meta-") {
			kept[strings.ToLower(name)] = header.Get(name)
		}
	}
	for _, name := range storedHeaders {
		if value := header.Get(name); value != "" {
			kept[name] = value
		}
	}
	if encoding := withoutAWSChunked(kept["Content-Encoding"]); encoding != "" {
		kept["Content-Encoding"] = encoding
	} else {
		delete(kept, "Content-Encoding")
	}
	return kept
}

func noSuchKey() *apiError {
	return refuseStatus(http.StatusNotFound, "NoSuchKey", "The specified key does not exist.")
}

func (w *world) object(in s3Request) (*object, error) {
	b, err := w.bucket(in)
	if err != nil {
		return nil, err
	}
	o, found := b.Objects[in.Key]
	if !found {
		return nil, noSuchKey()
	}
	match, noneMatch := in.Header.Get("If-Match"), in.Header.Get("If-None-Match")
	switch {
	case match != "" && match != "*" && strings.Trim(match, `"`) != strings.Trim(o.ETag, `"`):
		return nil, refuseStatus(http.StatusPreconditionFailed, "PreconditionFailed", "At least one of the pre-conditions you specified did not hold")
	case noneMatch != "" && (noneMatch == "*" || strings.Trim(noneMatch, `"`) == strings.Trim(o.ETag, `"`)):
		return nil, refuseStatus(http.StatusNotModified, "NotModified", "Not Modified")
	}
	return o, nil
}

// getObject returns the whole object, or the requested byte range.
func (w *world) getObject(in s3Request) (s3Response, error) {
	o, err := w.object(in)
	if err != nil {
		return s3Response{}, err
	}
	response := s3Response{header: o.header(in.Header), data: o.Data}
	rangeHeader := in.Header.Get("Range")
	if rangeHeader == "" {
		return response, nil
	}
	from, to, err := byteRange(rangeHeader, len(o.Data))
	if err != nil {
		return s3Response{}, err
	}
	response.status, response.data = http.StatusPartialContent, o.Data[from:to]
	response.header["Content-Range"] = fmt.Sprintf("bytes %d-%d/%d", from, to-1, len(o.Data))
	for name := range o.Checksums { // the checksums cover the whole object
		delete(response.header, name)
	}
	return response, nil
}

func (w *world) headObject(in s3Request) (s3Response, error) {
	in.Header = in.Header.Clone()
	in.Header.Del("Range")
	return w.getObject(in)
}

func (o *object) header(requestHeader http.Header) map[string]string {
	header := maps.Clone(o.Headers)
	header["ETag"], header["Accept-Ranges"] = o.ETag, "bytes"
	header["Last-Modified"] = o.Modified.UTC().Format(http.TimeFormat)
	header["x-amz-server-side-encryption"] = "AES256"
	if requestHeader.Get("x-amz-checksum-mode") == "ENABLED" {
		maps.Copy(header, o.Checksums)
	}
	return header
}

// byteRange parses bytes=FROM-TO, bytes=FROM- and bytes=-LAST. The returned end is exclusive.
func byteRange(text string, size int) (from, to int, err error) {
	bad := refuseStatus(http.StatusRequestedRangeNotSatisfiable, "InvalidRange", "The requested range is not satisfiable")
	first, last, ok := strings.Cut(strings.TrimPrefix(text, "bytes="), "-")
	if !ok {
		return 0, 0, bad
	}
	to = size
	if first == "" {
		n, err := strconv.Atoi(last)
		if err != nil || n <= 0 || size == 0 {
			return 0, 0, bad
		}
		return max(0, size-n), size, nil
	}
	if from, err = strconv.Atoi(first); err != nil || from >= size {
		return 0, 0, bad
	}
	if last != "" {
		n, err := strconv.Atoi(last)
		if err != nil || n < from {
			return 0, 0, bad
		}
		to = min(n+1, size)
	}
	return from, to, nil
}

// deleteObject succeeds if the object does not exist.
func (w *world) deleteObject(in s3Request) (s3Response, error) {
	b, err := w.bucket(in)
	if err != nil {
		return s3Response{}, err
	}
	delete(b.Objects, in.Key)
	return s3Response{status: http.StatusNoContent}, nil
}
