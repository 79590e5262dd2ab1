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

// Freshness says which reads of a reconcile go to AWS, and with that what the reconcile may change. See
// docs/adr/0029-cheap-waiting.md.
type Freshness int

// The levels, from the cheapest up.
const (
	// Poll sends only the reads that are awaited, and can change nothing.
	Poll Freshness = iota
	// FreshInstances sends all reads but those of configuration, and can change only instances and Quorate's own state.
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

// A response is stored as JSON, so that each caller gets a copy that it may modify.
type response struct {
	output reflect.Type
	json   []byte
	body   []byte // of an S3 object
	// notFound is the error of a resource that does not exist. No other error is stored.
	notFound error

	configuration bool
	// awaited makes every poll send the request again.
	awaited bool
	// seenBy is the attempt that last got it from AWS.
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

// Changed says where an attempt was allowed to change something. State is Quorate's own documents in S3, AWS all else there,
// and Cluster is Kubernetes and etcd.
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

// Changed is what the attempt has changed so far.
func (a *Attempt) Changed() Changed {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	return a.changed
}

// Needs is above the freshness of the attempt if it was refused a change, or if an awaited response is no longer the same.
func (a *Attempt) Needs() Freshness {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	return a.needs
}

// WithConfiguration marks reads of what does not change by itself: networks, IAM, launch templates, files in the state store.
// Instances and Auto Scaling groups are never configuration.
func WithConfiguration(ctx context.Context) context.Context {
	return context.WithValue(ctx, configurationKey{}, true)
}

// WithAwaited marks reads that every poll sends.
func WithAwaited(ctx context.Context) context.Context {
	return context.WithValue(ctx, awaitedKey{}, true)
}

// CheckFresh must be called before a change to Kubernetes or etcd. In a poll it returns a [*condition.WaitError].
func CheckFresh(ctx context.Context) error {
	if a := attemptOf(ctx); a != nil {
		return a.allowWrite(FreshInstances, &a.changed.Cluster, func(requestKey) bool { return false })
	}
	return nil
}

func attemptOf(ctx context.Context) *Attempt {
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

func errStale() error {
	return &condition.WaitError{Reason: condition.Of(condition.LeftToNext, "why", "the next step needs a fresh observation"), Idle: true}
}

// allowWrite refuses a change that needs a fresher attempt. Otherwise it drops the responses that the change invalidates.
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

// write invalidates a state document, or, for a change of configuration, all that is known of the service. What is known of
// instances needs no invalidation: the attempt after a change reads it again.
func (a *Attempt) write(service string, input any) error {
	needs := freshnessFor(input)
	put, isObject := input.(*s3.PutObjectInput)
	changed := &a.changed.AWS
	if isObject && needs == FreshInstances {
		changed = &a.changed.State
	}
	return a.allowWrite(needs, changed, func(k requestKey) bool {
		return k.service == service && (needs == FreshAll || isObject && strings.Contains(k.input, path.Base(aws.ToString(put.Key))))
	})
}

// useCache comes before the lease and the permit are checked, and before calls are counted.
func useCache(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("quorate/cache", func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
		a := attemptOf(ctx)
		operation := awsmiddleware.GetOperationName(ctx)
		switch {
		case a == nil, isDryRun(in.Parameters), slices.Contains(credentialRefresh, operation):
		case Mutating(operation):
			if put, is := in.Parameters.(*s3.PutObjectInput); is && isStateDocument(put.Key) && ctx.Value(configurationKey{}) != nil {
				return a.writeThrough(ctx, put, in, next)
			}
			if err := a.write(awsmiddleware.GetServiceID(ctx), in.Parameters); err != nil {
				return middleware.InitializeOutput{}, middleware.Metadata{}, err
			}
		default:
			return a.read(ctx, in, next)
		}
		return next.HandleInitialize(ctx, in)
	}), middleware.After)
}

// writeThrough writes a document that only the lease holder writes, and stores it as the response to the reads that the write
// invalidates. After an error the next read goes to S3.
func (a *Attempt) writeThrough(ctx context.Context, put *s3.PutObjectInput, in middleware.InitializeInput, next middleware.InitializeHandler) (out middleware.InitializeOutput, metadata middleware.Metadata, err error) {
	reads := a.cache.readsOf(put)
	if err := a.write(awsmiddleware.GetServiceID(ctx), put); err != nil {
		return out, metadata, err
	}
	body, rereadable := put.Body.(*bytes.Reader)
	out, metadata, err = next.HandleInitialize(ctx, in)
	if written, succeeded := out.Result.(*s3.PutObjectOutput); err == nil && succeeded && rereadable {
		fresh, storable := encode(&s3.GetObjectOutput{ETag: written.ETag, Body: io.NopCloser(io.NewSectionReader(body, 0, body.Size()))}, nil)
		fresh.configuration = true
		fresh.seenBy = a
		for _, key := range reads {
			a.store(key, fresh, storable)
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
		return k.operation != "GetObject" || json.Unmarshal([]byte(k.input), &get) != nil || get.Bucket != aws.ToString(put.Bucket) || get.Key != aws.ToString(put.Key)
	})
}

func (a *Attempt) read(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (out middleware.InitializeOutput, metadata middleware.Metadata, err error) {
	service := awsmiddleware.GetServiceID(ctx)
	operation := awsmiddleware.GetOperationName(ctx)
	planning := ctx.Value(configurationKey{}) != nil
	configuration := planning && isConfiguration(service, operation)
	input, err := json.Marshal(in.Parameters)
	if err != nil || !configuration && !isInstanceState(operation, in.Parameters) {
		return next.HandleInitialize(ctx, in)
	}
	key := requestKey{service, awsmiddleware.GetRegion(ctx), operation, string(input)}
	if out.Result, err = a.load(key, configuration); out.Result != nil || err != nil {
		return out, metadata, err
	}
	out, metadata, err = next.HandleInitialize(ctx, in)
	fresh, storable := encode(out.Result, err)
	fresh.configuration = configuration
	fresh.seenBy = a
	// The plan's list of all groups shows every launch, loss and mark, so the reads of single groups need not be awaited.
	fresh.awaited = !configuration && (ctx.Value(awaitedKey{}) != nil || planning && operation == "DescribeAutoScalingGroups" || inTransition(out.Result))
	if !a.store(key, fresh, storable) {
		return middleware.InitializeOutput{}, metadata, errStale()
	}
	return out, metadata, err
}

// load returns nil and no error if the request has to be sent.
func (a *Attempt) load(key requestKey, configuration bool) (any, error) {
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

// store reports false if a poll has found that a response is no longer the same.
func (a *Attempt) store(key requestKey, fresh response, storable bool) bool {
	a.cache.mu.Lock()
	defer a.cache.mu.Unlock()
	old, found := a.cache.responses[key]
	delete(a.cache.responses, key)
	if storable {
		fresh.awaited = fresh.awaited || old.awaited && old.seenBy == a
		a.cache.responses[key] = fresh
	}
	if a.freshness == Poll && (!storable || found && !(bytes.Equal(old.json, fresh.json) && bytes.Equal(old.body, fresh.body))) {
		a.needs = max(a.needs, FreshInstances)
		return false
	}
	return true
}

// maxCachedObject is the size in bytes up to which an S3 object is stored.
const maxCachedObject = 4 << 20

func encode(output any, err error) (r response, storable bool) {
	if err != nil {
		return response{notFound: err}, NotFound(err) || slices.Contains([]string{"NoSuchKey", "NotFound"}, Code(err))
	}
	if object, is := output.(*s3.GetObjectOutput); is {
		if r.body, storable = bufferBody(object); !storable {
			return r, false
		}
		head := *object
		head.Body, output = nil, &head
	}
	r.output = reflect.TypeOf(output).Elem()
	r.json, err = json.Marshal(output)
	return r, err == nil
}

// bufferBody reads the body of an object, and leaves it for the caller to read again, with any error at its place.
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

type failedReader struct{ err error }

func (f failedReader) Read([]byte) (int, error) { return 0, f.err }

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
