package awsapi

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go/middleware"
)

// A RequestOutcome describes the outcome of one request. Each retry is a separate request.
type RequestOutcome struct {
	// Service is the SDK's service ID, such as "EC2", "Auto Scaling" or "Elastic Load Balancing v2".
	Service   string
	Operation string // without a prefix for dry runs
	// Throttled is set if AWS rejected the request because of its rate limits.
	Throttled bool
	// Limits has an entry for each rate limiter that applied to the request.
	Limits []RateLimit
	// Write is nil for a read or a dry run.
	Write *Write
}

// A Write identifies a mutating request, so that it can be found in CloudTrail.
type Write struct {
	// Resource has the IDs and names in the request, as in "VpcId=vpc-1".
	Resource string
	// RequestID is empty if no response arrived.
	RequestID string
	Err       error
}

// Calls counts the requests sent, retries included, by operation. It is safe for concurrent use.
type Calls struct {
	mu    sync.Mutex
	count map[string]int
}

func (c *Calls) add(operation string) {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == nil {
		c.count = map[string]int{}
	}
	c.count[operation]++
}

// ByOperation returns a copy of the counts.
func (c *Calls) ByOperation() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.count)
}

// Total returns the number of requests for all operations.
func (c *Calls) Total() int {
	total := 0
	for n := range maps.Values(c.ByOperation()) {
		total += n
	}
	return total
}

// maxRequests is how many requests a [Requests] keeps. Further requests are only counted. Removing a batch of 250 nodes takes fewer.
const maxRequests = 2000

// A Request identifies one mutating request, so that it can be found in CloudTrail.
type Request struct {
	Operation string
	// Resource is that of a [Write].
	Resource string
	// ID is AWS's request ID. It is empty if no response arrived.
	ID string
	// Failed is set if AWS rejected the request or no response arrived.
	Failed bool
}

// Requests collects the mutating requests sent with one context, retries included. It leaves out those to Quorate's own state.
// The zero value is ready to use. It is safe for concurrent use.
type Requests struct {
	// BeforeEach, if set, is called before each of them.
	BeforeEach func()
	// outer also collects the requests, because the context of these was made from its own.
	outer *Requests

	mu    sync.Mutex
	first []Request
	count int
}

// All returns the first 2,000 requests in the order of their responses, and the total number of requests.
func (r *Requests) All() (first []Request, count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.first), r.count
}

func (r *Requests) add(request Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	if len(r.first) < maxRequests {
		r.first = append(r.first, request)
	}
}

type requestsKey struct{}

// WithRequests returns a context whose mutating requests are recorded in r, and wherever those of ctx are. Use r only once.
func WithRequests(ctx context.Context, r *Requests) context.Context {
	r.outer, _ = ctx.Value(requestsKey{}).(*Requests)
	return context.WithValue(ctx, requestsKey{}, r)
}

// findCollectors returns the [Requests] that collect a write of a resource.
func findCollectors(ctx context.Context, resource string) (all []*Requests) {
	if IsOwnState(resource) {
		return nil
	}

	for r, _ := ctx.Value(requestsKey{}).(*Requests); r != nil; r = r.outer {
		all = append(all, r)
	}
	return all
}

// IsOwnState reports whether the resource of a [Write] is one of Quorate's records in the state store, such as a lease.
func IsOwnState(resource string) bool { return strings.Contains(resource, ".quorate/") }

func announceWrite(ctx context.Context, resource string) {
	for _, r := range findCollectors(ctx, resource) {
		if r.BeforeEach != nil {
			r.BeforeEach()
		}
	}
}

func recordWrite(ctx context.Context, operation string, write Write) {
	for _, r := range findCollectors(ctx, write.Resource) {
		r.add(Request{
			Operation: operation,
			Resource:  write.Resource,
			ID:        write.RequestID,
			Failed:    write.Err != nil,
		})
	}
}

// requestID returns AWS's ID of a request, or "" if no response arrived.
func requestID(metadata middleware.Metadata, err error) string {
	id, _ := awsmiddleware.GetRequestIDMetadata(metadata)
	if responseErr, ok := errors.AsType[*awshttp.ResponseError](err); ok && id == "" {
		return responseErr.ServiceRequestID()
	}
	return id
}
