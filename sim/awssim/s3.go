package awssim

import (
	"encoding/xml"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// s3Operations are the simulated S3 operations, on buckets and whole objects. As S3 guarantees, reads are strongly
// consistent, even when other services return stale reads.
var s3Operations = map[string]operation{
	"ListBuckets":       readsConsistently((*world).listBuckets),
	"CreateBucket":      mutates((*world).createBucket),
	"HeadBucket":        readsConsistently((*world).headBucket),
	"GetBucketLocation": readsConsistently((*world).getBucketLocation),
	"DeleteBucket":      mutates((*world).deleteBucket),
	"ListObjectsV2":     readsConsistently((*world).listObjects),
	"PutObject":         mutates((*world).putObject),
	"GetObject":         readsConsistently((*world).getObject),
	"HeadObject":        readsConsistently((*world).headObject),
	"DeleteObject":      mutates((*world).deleteObject),
	"DeleteObjects":     mutates((*world).deleteObjects),

	// bucketpolicy.go
	"GetObjectAcl":               readsConsistently((*world).getObjectACL),
	"GetBucketEncryption":        readsConsistently((*world).getBucketEncryption),
	"GetBucketPolicy":            readsConsistently((*world).getBucketPolicy),
	"GetBucketOwnershipControls": readsConsistently((*world).getBucketOwnershipControls),
	"GetBucketPolicyStatus":      readsConsistently((*world).getBucketPolicyStatus),
	"PutBucketPolicy":            mutates((*world).putBucketPolicy),
	"DeletePublicAccessBlock":    mutates((*world).deletePublicAccessBlock),

	// bucketlifecycle.go
	"GetBucketVersioning":             readsConsistently((*world).getBucketVersioning),
	"PutBucketVersioning":             mutates((*world).putBucketVersioning),
	"GetBucketLifecycleConfiguration": readsConsistently((*world).getBucketLifecycle),
	"PutBucketLifecycleConfiguration": mutates((*world).putBucketLifecycle),
}

// readsConsistently returns an operation for a read that is never stale.
func readsConsistently[In, Out any](f func(*world, In) (Out, error)) operation {
	return operation{strong: true, run: typed(f)}
}

// s3Request is the input of all S3 operations. S3 puts more parameters in headers than other services do.
type s3Request struct {
	// Region is the region that the request is signed for.
	Region      string
	Bucket, Key string
	Query       url.Values
	Header      http.Header
	Body        []byte
}

// s3Response is the output of all S3 operations.
type s3Response struct {
	status int // 0 means 200
	header map[string]string
	xml    any // nil for none
	data   string
}

// s3Route maps a method, a level (account, bucket or object) and query parameters to an operation.
type s3Route struct {
	method, level string
	operation     string
	required      string // a query parameter, optionally with =value
	optional      []string
}

const onAccount, onBucket, onObject = "account", "bucket", "object"

var s3Routes = []s3Route{
	{http.MethodGet, onAccount, "ListBuckets", "", nil},
	{http.MethodPut, onBucket, "CreateBucket", "", nil},
	{http.MethodHead, onBucket, "HeadBucket", "", nil},
	{http.MethodDelete, onBucket, "DeleteBucket", "", nil},
	{http.MethodGet, onBucket, "GetBucketLocation", "location", nil},
	{http.MethodGet, onBucket, "ListObjectsV2", "list-type=2",
		[]string{"prefix", "delimiter", "max-keys", "continuation-token", "start-after", "encoding-type", "fetch-owner"}},
	{http.MethodPut, onObject, "PutObject", "", nil},
	{http.MethodGet, onObject, "GetObject", "", nil},
	{http.MethodHead, onObject, "HeadObject", "", nil},
	{http.MethodDelete, onObject, "DeleteObject", "", nil},
	{http.MethodPost, onBucket, "DeleteObjects", "delete", nil},
	{http.MethodGet, onObject, "GetObjectAcl", "acl", nil},
	{http.MethodGet, onBucket, "GetBucketEncryption", "encryption", nil},
	{http.MethodGet, onBucket, "GetBucketOwnershipControls", "ownershipControls", nil},
	{http.MethodGet, onBucket, "GetBucketPolicy", "policy", nil},
	{http.MethodGet, onBucket, "GetBucketPolicyStatus", "policyStatus", nil},
	{http.MethodPut, onBucket, "PutBucketPolicy", "policy", nil},
	{http.MethodDelete, onBucket, "DeletePublicAccessBlock", "publicAccessBlock", nil},
	{http.MethodGet, onBucket, "GetBucketVersioning", "versioning", nil},
	{http.MethodPut, onBucket, "PutBucketVersioning", "versioning", nil},
	{http.MethodGet, onBucket, "GetBucketLifecycleConfiguration", "lifecycle", nil},
	{http.MethodPut, onBucket, "PutBucketLifecycleConfiguration", "lifecycle", nil},
}

// matchesQuery reports whether the query parameters match the route. It ignores x-id, in which the SDK names the operation.
func (r s3Route) matchesQuery(query url.Values) bool {
	name, value, _ := strings.Cut(r.required, "=")
	if name != "" && (!query.Has(name) || query.Get(name) != value) {
		return false
	}
	for parameter := range query {
		if parameter != name && parameter != "x-id" && !slices.Contains(r.optional, parameter) {
			return false
		}
	}
	return true
}

// s3XML is the protocol of S3. Like Route 53's, it is REST with XML, but all details differ.
type s3XML struct{}

func (s3XML) parse(r *http.Request, body []byte) (string, func(any) error, error) {
	bucket, key := bucketAndKey(r.Host, r.URL.Path)
	level := onObject
	switch {
	case bucket == "":
		level = onAccount
	case key == "":
		level = onBucket
	}
	for _, route := range s3Routes {
		if route.method != r.Method || route.level != level || !route.matchesQuery(r.URL.Query()) {
			continue
		}
		if name, unsupported := findUnsupportedHeader(r.Header); unsupported {
			return "", nil, notImplemented("the header " + name)
		}
		request := s3Request{Region: signedRegion(r), Bucket: bucket, Key: key, Query: r.URL.Query(), Header: r.Header, Body: body}
		return route.operation, func(in any) error { *in.(*s3Request) = request; return nil }, nil
	}
	return "", nil, notImplemented(r.Method + " of " + level + " with ?" + r.URL.RawQuery)
}

// notImplemented returns S3's NotImplemented error. Features that are not simulated are rejected instead of ignored.
func notImplemented(what string) *apiError {
	return refuseStatus(http.StatusNotImplemented, "NotImplemented", "A header or parameter you provided implies functionality that is not implemented: %s", what)
}

// bucketAndKey returns the bucket and the key of a virtual-hosted-style or path-style request.
func bucketAndKey(host, path string) (bucket, key string) {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	for _, mark := range []string{".s3.", ".s3-", ".localhost"} {
		if before, _, found := strings.Cut(host+".", mark); found && net.ParseIP(host) == nil {
			return before, strings.TrimPrefix(path, "/")
		}
	}
	bucket, key, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return bucket, key
}

func signedRegion(r *http.Request) string {
	if m := credentialScope.FindStringSubmatch(r.Header.Get("Authorization")); m != nil {
		return m[2]
	}
	return ""
}

func (s3XML) encodeResult(_, requestID string, out any) (response, error) {
	a := out.(s3Response)
	resp := response{status: max(a.status, http.StatusOK), contentType: "application/xml", header: map[string]string{"x-amz-request-id": requestID}}
	maps.Copy(resp.header, a.header)
	if resp.header["Content-Type"] != "" {
		resp.contentType = resp.header["Content-Type"]
	}
	resp.body = []byte(a.data)
	if a.xml != nil {
		text, err := xml.Marshal(a.xml)
		if err != nil {
			return response{}, err
		}
		resp.body = append([]byte(xml.Header), text...)
	}
	return resp, nil
}

func (s3XML) encodeError(requestID string, e *apiError) response {
	if e.Code == "Throttling" { // S3 calls it SlowDown
		e = refuseStatus(http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
	}
	r, _ := xmlResponse(e.Status, struct {
		XMLName   xml.Name `xml:"Error"`
		Code      string
		Message   string
		Region    string `xml:",omitempty"`
		RequestID string `xml:"RequestId"`
	}{Code: e.Code, Message: e.Message, Region: e.Region, RequestID: requestID})
	r.contentType = "application/xml"
	if e.Region != "" {
		r.header = map[string]string{"x-amz-bucket-region": e.Region}
	}
	return r
}

// acceptedHeaders are the S3 headers that the simulator can ignore or store unchanged.
var acceptedHeaders = []string{
	"x-amz-date", "x-amz-content-sha256", "x-amz-security-token", "x-amz-user-agent", "x-amz-decoded-content-length", "x-amz-trailer",
	"x-amz-sdk-checksum-algorithm", "x-amz-checksum-mode", "x-amz-checksum-algorithm", "x-amz-request-payer", "x-amz-expected-bucket-owner", "x-amz-acl",
	"x-amz-server-side-encryption", transitionMinimumHeader,
}

// findUnsupportedHeader returns a header that requests a feature that is not simulated, if there is one.
func findUnsupportedHeader(header http.Header) (string, bool) {
	for name := range header {
		name = strings.ToLower(name)
		kept := strings.HasPrefix(name, "x-amz-meta-") || strings.HasPrefix(name, "x-amz-checksum-") || strings.HasPrefix(name, "x-amz-server-side-encryption")
		if strings.HasPrefix(name, "x-amz-") && !kept && !slices.Contains(acceptedHeaders, name) {
			return name, true
		}
	}
	return "", false
}
