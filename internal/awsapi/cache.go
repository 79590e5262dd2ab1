package awsapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/condition"
)

// Freshness determines which reads of a reconcile bypass the cache, and therefore what the reconcile may change. See
// docs/adr/0029-cheap-waiting.md.
type Freshness int

// The levels, from the cheapest up.
const (
	// Poll is for a reconcile that only waits. It sends cache misses and the "awaited" reads, whose responses are expected to
	// change, and can change nothing.
	Poll Freshness = iota
	// FreshInstances serves only configuration, such as networks and IAM, from the cache, and can change only instances and
	// Quorate's own state.
	FreshInstances
	// FreshAll sends every read, and can change anything.
	FreshAll
)

// A Cache holds AWS's responses between the reconciles of one cluster. The zero value is empty.
type Cache struct {
	mu        sync.Mutex
	responses map[requestKey]response
}

type requestKey struct{ service, region, operation, input string }

// A response is a cached AWS response. It is stored as JSON, so that each caller gets a copy that it may modify.
type response struct {
	output reflect.Type // of the SDK's output struct
	json   []byte
	body   []byte // of an S3 object
	// notFound is the error of a resource that does not exist. No other error is stored.
	notFound error

	// configuration marks a response that stays valid at [FreshInstances]; see [WithConfiguration].
	configuration bool
	// awaited makes every poll send the request again.
	awaited bool
	// seenBy is the attempt that last fetched this response from AWS.
	seenBy *Attempt
}

// An Attempt is one reconcile's use of a [Cache]. Only one may be open at a time.
type Attempt struct {
	cache     *Cache
	freshness Freshness

	// These are guarded by the cache's mutex.
	needs   Freshness
	changed Changed
	ended   bool
}

// Changed records where an attempt was allowed to write. State means Quorate's own documents in S3, AWS means anything else in
// AWS, and Cluster means Kubernetes and etcd.
type Changed struct{ State, AWS, Cluster bool }

type (
	attemptKey       struct{}
	configurationKey struct{}
	awaitedKey       struct{}
)

// Begin returns a context whose calls use the cache until [Attempt.End]. Calls with any other context never use it.
func (c *Cache) Begin(ctx context.Context, freshness Freshness) (context.Context, *Attempt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if freshness == FreshAll || c.responses == nil {
		c.responses = map[requestKey]response{}
	} else if freshness == FreshInstances {
		maps.DeleteFunc(c.responses, func(_ requestKey, r response) bool { return !r.configuration })
	}
	a := &Attempt{cache: c, freshness: freshness, needs: freshness}
	return context.WithValue(ctx, attemptKey{}, a), a
}

// End closes the attempt.
func (a *Attempt) End() {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	a.ended = true
}

// Changed returns where the attempt has written so far.
func (a *Attempt) Changed() Changed {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	return a.changed
}

// NeededFreshness returns the freshness with which the reconcile must be run to make progress. It is higher than the attempt's
// own if a write was refused, or if an awaited response has changed.
func (a *Attempt) NeededFreshness() Freshness {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	return a.needs
}

// WithConfiguration returns a context whose reads are cached as configuration, which does not change by itself: networks, IAM,
// launch templates, files in the state store. Instances and Auto Scaling groups are never configuration.
func WithConfiguration(ctx context.Context) context.Context {
	return context.WithValue(ctx, configurationKey{}, true)
}

// WithAwaited returns a context whose reads are sent to AWS in every [Poll], because the caller waits for them to change.
func WithAwaited(ctx context.Context) context.Context {
	return context.WithValue(ctx, awaitedKey{}, true)
}

// CheckFresh must be called before a change to Kubernetes or etcd. If the reconcile is a [Poll], and so relies on cached data, it
// returns a [*condition.WaitError] that defers the change to the next reconcile.
func CheckFresh(ctx context.Context) error {
	if a := activeAttempt(ctx); a != nil {
		return a.allowWrite(FreshInstances, &a.changed.Cluster, func(requestKey) bool { return false })
	}
	return nil
}

// activeAttempt returns the attempt of the context, or nil if there is none or it has ended.
func activeAttempt(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	if a == nil {
		return nil
	}
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	if a.ended {
		return nil
	}
	return a
}

// errStale returns the error that ends a reconcile whose cached observations are too old for its next step.
func errStale() error {
	return &condition.WaitError{Reason: condition.Of(condition.LeftToNext, "why", "the next step needs a fresh observation"), Idle: true}
}

// allowWrite returns [errStale] if the write needs a fresher attempt. Otherwise it sets *changed and drops the cached responses
// that the write invalidates.
func (a *Attempt) allowWrite(needs Freshness, changed *bool, invalidates func(requestKey) bool) error {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	if needs > a.freshness {
		a.needs = max(a.needs, needs)
		return errStale()
	}
	*changed = true
	maps.DeleteFunc(a.cache.responses, func(k requestKey, _ response) bool { return invalidates(k) })
	return nil
}

// allowAWSWrite is [Attempt.allowWrite] for a mutating AWS call. A configuration change invalidates all cached responses of the
// service, and a write of one of Quorate's own JSON documents in S3 invalidates that document. Responses about instances need no
// invalidation, because the attempt after a change reads them again.
func (a *Attempt) allowAWSWrite(service string, input any) error {
	needs := requiredFreshness(input)
	put, isObject := input.(*s3.PutObjectInput)
	changed := &a.changed.AWS
	if isObject && needs == FreshInstances {
		changed = &a.changed.State
	}
	return a.allowWrite(needs, changed, func(k requestKey) bool {
		if k.service != service {
			return false
		}
		return needs == FreshAll || isObject && strings.Contains(k.input, path.Base(aws.ToString(put.Key)))
	})
}

// useCache adds the middleware that serves reads from the [Cache] and refuses writes that need a fresher attempt. It runs before
// the middleware that authorizes and counts calls.
func useCache(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("quorate/cache", func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
		a := activeAttempt(ctx)
		operation := awsmiddleware.GetOperationName(ctx)
		switch {
		case a == nil, isDryRun(in.Parameters), slices.Contains(credentialRefresh, operation):
		case IsMutating(operation):
			if put, is := in.Parameters.(*s3.PutObjectInput); is && isStateDocument(put.Key) && ctx.Value(configurationKey{}) != nil {
				return a.writeThrough(ctx, put, in, next)
			}
			if err := a.allowAWSWrite(awsmiddleware.GetServiceID(ctx), in.Parameters); err != nil {
				return middleware.InitializeOutput{}, middleware.Metadata{}, err
			}
		default:
			return a.readThrough(ctx, in, next)
		}
		return next.HandleInitialize(ctx, in)
	}), middleware.After)
}

// writeThrough writes a state document to S3 and updates the cached reads of it. That is safe because only the process that holds
// the cluster's lock (its lease) writes such documents. After an error the cached reads stay invalidated, so the next read goes
// to S3.
func (a *Attempt) writeThrough(ctx context.Context, put *s3.PutObjectInput, in middleware.InitializeInput, next middleware.InitializeHandler) (out middleware.InitializeOutput, metadata middleware.Metadata, err error) {
	reads := a.cache.readsOf(put)
	if err := a.allowAWSWrite(awsmiddleware.GetServiceID(ctx), put); err != nil {
		return out, metadata, err
	}
	body, rereadable := put.Body.(*bytes.Reader)
	out, metadata, err = next.HandleInitialize(ctx, in)
	if written, succeeded := out.Result.(*s3.PutObjectOutput); err == nil && succeeded && rereadable {
		fresh, storable := encodeResponse(&s3.GetObjectOutput{ETag: written.ETag, Body: io.NopCloser(io.NewSectionReader(body, 0, body.Size()))}, nil)
		fresh.configuration = true
		fresh.seenBy = a
		for _, key := range reads {
			a.storeResponse(key, fresh, storable)
		}
	}
	return out, metadata, err
}

// readsOf returns the cached requests for the object that put writes.
func (c *Cache) readsOf(put *s3.PutObjectInput) []requestKey {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(c.responses)), func(k requestKey) bool {
		var get struct{ Bucket, Key string }
		if k.operation != "GetObject" || json.Unmarshal([]byte(k.input), &get) != nil {
			return true
		}
		return get.Bucket != aws.ToString(put.Bucket) || get.Key != aws.ToString(put.Key)
	})
}

// readThrough serves a read from the cache if the attempt's freshness allows it. Otherwise it sends the request and caches the
// response. It returns [errStale] if a poll finds that the response has changed.
func (a *Attempt) readThrough(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (out middleware.InitializeOutput, metadata middleware.Metadata, err error) {
	service := awsmiddleware.GetServiceID(ctx)
	operation := awsmiddleware.GetOperationName(ctx)
	planning := ctx.Value(configurationKey{}) != nil
	configuration := planning && isConfiguration(service, operation)
	input, err := json.Marshal(in.Parameters)
	if err != nil || !configuration && !isInstanceState(operation, in.Parameters) {
		return next.HandleInitialize(ctx, in)
	}
	key := requestKey{service, awsmiddleware.GetRegion(ctx), operation, string(input)}
	if out.Result, err = a.loadResponse(key, configuration); out.Result != nil || err != nil {
		return out, metadata, err
	}
	out, metadata, err = next.HandleInitialize(ctx, in)
	fresh, storable := encodeResponse(out.Result, err)
	fresh.configuration = configuration
	fresh.seenBy = a
	// The planner's request for all Auto Scaling groups shows every launched or lost instance and every tag. Every poll repeats
	// it, and so need not repeat the reads of single groups.
	listsAllGroups := planning && operation == "DescribeAutoScalingGroups"
	if !configuration {
		fresh.awaited = ctx.Value(awaitedKey{}) != nil || listsAllGroups || isInTransition(out.Result)
	}
	if !a.storeResponse(key, fresh, storable) {
		return middleware.InitializeOutput{}, metadata, errStale()
	}
	return out, metadata, err
}

// loadResponse returns the cached output or error for a request. It returns nil and no error if the request has to be sent.
func (a *Attempt) loadResponse(key requestKey, configuration bool) (any, error) {
	a.cache.mu.Lock()
	r, found := a.cache.responses[key]
	stale := a.freshness == Poll && a.needs > Poll
	a.cache.mu.Unlock()
	switch {
	case stale: // the result of this poll is discarded, so it should end soon
		return nil, errStale()
	case !found, a.freshness == FreshAll, r.awaited && r.seenBy != a:
		return nil, nil
	case a.freshness == FreshInstances && !configuration:
		return nil, nil
	}
	return r.decode()
}

// storeResponse replaces the cached response, or only deletes the old one if the new one is not storable. In a poll, it returns
// false if the response has changed or is not storable, and the attempt then needs [FreshInstances].
func (a *Attempt) storeResponse(key requestKey, fresh response, storable bool) bool {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	old, found := a.cache.responses[key]
	delete(a.cache.responses, key)
	if storable {
		fresh.awaited = fresh.awaited || old.awaited && old.seenBy == a
		a.cache.responses[key] = fresh
	}
	hasChanged := found && (!bytes.Equal(old.json, fresh.json) || !bytes.Equal(old.body, fresh.body))
	if a.freshness == Poll && (!storable || hasChanged) {
		a.needs = max(a.needs, FreshInstances)
		return false
	}
	return true
}

// maxCachedObject is the size in bytes up to which an S3 object is stored.
const maxCachedObject = 4 << 20

// encodeResponse converts the result of a call to its cached form. Large S3 objects and errors other than "not found" are not
// storable.
func encodeResponse(output any, err error) (r response, storable bool) {
	if err != nil {
		return response{notFound: err}, IsNotFound(err) || slices.Contains([]string{"NoSuchKey", "NotFound"}, Code(err))
	}
	if object, is := output.(*s3.GetObjectOutput); is {
		if r.body, storable = bufferBody(object); !storable {
			return r, false
		}
		head := *object
		head.Body = nil
		output = &head
	}
	r.output = reflect.TypeOf(output).Elem()
	r.json, err = json.Marshal(output)
	return r, err == nil
}

// bufferBody reads up to maxCachedObject bytes of an S3 object, and reports whether that is the whole object. It replaces the
// object's body so that the caller reads the same bytes, followed by the rest or by the same error.
func bufferBody(object *s3.GetObjectOutput) (body []byte, complete bool) {
	stream := object.Body
	body, err := io.ReadAll(io.LimitReader(stream, maxCachedObject))
	rest := io.Reader(stream)
	if err != nil {
		rest = failedReader{err}
	}
	object.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(body), rest), stream}
	return body, err == nil && len(body) < maxCachedObject
}

// A failedReader returns err from every read.
type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }

// decode returns a new copy of the cached output, or the cached "not found" error.
func (r response) decode() (any, error) {
	if r.notFound != nil {
		return nil, r.notFound
	}
	output := reflect.New(r.output).Interface()
	if err := json.Unmarshal(r.json, output); err != nil {
		return nil, errors.Join(errStale(), err)
	}
	if object, is := output.(*s3.GetObjectOutput); is {
		object.Body = io.NopCloser(bytes.NewReader(r.body))
	}
	return output, nil
}
