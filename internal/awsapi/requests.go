package awsapi

import (
	"context"
	"errors"
	"slices"
	"sync"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go/middleware"
)

// maxRequests is how many requests a [Requests] keeps. Further requests are only counted.
const maxRequests = 16

// A Request identifies one mutating request, so that it can be found in CloudTrail.
type Request struct {
	Operation string
	// ID is AWS's request ID. It is empty if no response arrived.
	ID string
	// Failed is set if AWS rejected the request or no response arrived.
	Failed bool
}

// Requests collects the mutating requests sent with one context, retries included. The zero value is ready to use. It is safe
// for concurrent use.
type Requests struct {
	mu    sync.Mutex
	first []Request
	count int
}

// All returns the first 16 requests in the order of their responses, and the total number of requests.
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

// WithRequests returns a context whose mutating requests are recorded in r.
func WithRequests(ctx context.Context, r *Requests) context.Context {
	return context.WithValue(ctx, requestsKey{}, r)
}

// recordRequest adds a mutating request to the context's [Requests], if it has one.
func recordRequest(ctx context.Context, operation string, metadata middleware.Metadata, err error) {
	r, collecting := ctx.Value(requestsKey{}).(*Requests)
	if !collecting || !IsMutating(operation) {
		return
	}
	r.add(Request{Operation: operation, ID: requestID(metadata, err), Failed: err != nil})
}

// requestID returns AWS's ID of a request, or "" if no response arrived.
func requestID(metadata middleware.Metadata, err error) string {
	id, _ := awsmiddleware.GetRequestIDMetadata(metadata)
	if responseErr, ok := errors.AsType[*awshttp.ResponseError](err); ok && id == "" {
		return responseErr.ServiceRequestID()
	}
	return id
}
