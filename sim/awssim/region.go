package awssim

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sim/simnet"
)

// Config describes a simulated region. The zero value of every field has a default.
type Config struct {
	Region  string   // default us-east-1
	Account string   // twelve digits, default 123456789012
	Zones   []string // default: zones a, b and c of the region
	Clock   Clock    // default: the system clock
	// Speed is how many times faster than in AWS asynchronous work completes; default 1. Timestamps still come from Clock.
	Speed float64
	// Latency is wall time added to every call.
	Latency time.Duration
	// Dir holds one directory for each volume. If it is empty, instances cannot attach volumes.
	Dir string
	// Network is the network of the simulated IP addresses.
	Network simnet.Network
	// Boot starts the software of an instance. If it is nil, instances run no software.
	Boot Boot
	// Listens, if set, decides the result of TCP health checks of target groups, which then open no connection. It is called
	// without the region's lock.
	Listens func(netip.AddrPort) bool
	// NoForwarding keeps load balancers from opening sockets, for regions with thousands of them. Listens then decides the
	// result of health checks of every protocol.
	NoForwarding bool
	// Prices are AWS's list prices; default [ListPrices].
	Prices prices.Table
	// Seed makes IDs reproducible. If it is 0, they differ on each run.
	Seed uint64
}

// Region is a simulated AWS account in one region. It is an http.Handler that serves AWS's wire protocols. Its other methods
// let tests and demos inspect and change the simulation.
type Region struct {
	cfg      Config
	ids      *idSource
	accounts callCounter
	limits   rateLimits

	mu          sync.Mutex // guards the fields below, and serializes operations
	world       *world
	closed      bool
	intercept   Intercept
	staleReads  time.Duration
	snapshots   []snapshot
	traits      Traits
	images      map[string]image // the images that were resolved by name so far
	quotas      map[string]float64
	unoffered   map[Offer]bool
	catalog     Catalog
	breakdowns  injectedFailures
	principals  map[string]string // ARNs by access key
	currentCall Call              // the call in progress
	userPolicy  policy            // the policy of IAM users; nil allows everything
	denied      func(Call) bool   // denies further calls for all principals; may be nil
	trail       []trailEvent      // oldest first

	software map[string]*software // by instance ID
	running  sync.WaitGroup       // counts instance software and the goroutines that wait for it to exit

	forwarding forwarding
}

// New returns an empty region. It has no default VPC.
func New(cfg Config) *Region {
	cfg.Region = cmp.Or(cfg.Region, "us-east-1")
	cfg.Account = cmp.Or(cfg.Account, "123456789012")
	if len(cfg.Zones) == 0 {
		cfg.Zones = []string{cfg.Region + "a", cfg.Region + "b", cfg.Region + "c"}
	}
	if len(cfg.Prices.Regions) == 0 {
		cfg.Prices = ListPrices()
	}
	if cfg.Clock == nil {
		cfg.Clock = NewScaledClock(1)
	}
	cfg.Speed = cmp.Or(cfg.Speed, 1)
	r := &Region{cfg: cfg, ids: newIDSource(cfg.Seed), images: map[string]image{}, software: map[string]*software{}, principals: map[string]string{}}
	r.world = &world{state: newState(), region: r, byLoopback: map[netip.Addr][]*networkInterface{}}
	r.world.newDefaultDHCPOptions()
	return r
}

// SetIntercept replaces the hook that injects faults into calls. If i is nil, all calls proceed.
func (r *Region) SetIntercept(i Intercept) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.intercept = i
}

// Now returns the simulated time.
func (r *Region) Now() time.Time { return r.cfg.Clock.Now() }

// Listen serves the region at a TCP address such as 127.0.0.1:0. It returns the URL for AWS_ENDPOINT_URL and a function that
// stops the server. The region itself keeps running until Close.
func (r *Region) Listen(addr string) (url string, stop func(), err error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return "", nil, fmt.Errorf("serve the simulated region: %w", err)
	}
	server := &http.Server{Handler: r, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(l)
	return "http://" + l.Addr().String(), func() { server.Close() }, nil
}

// scaled converts a duration in real AWS to a duration in the simulation; see [Config.Speed].
func (r *Region) scaled(d time.Duration) time.Duration {
	return time.Duration(float64(d) / r.cfg.Speed)
}

// after schedules a transition; see world.after.
func (r *Region) after(d time.Duration, transition func(*world)) {
	r.cfg.Clock.AfterFunc(r.scaled(d), func() { r.update(transition) })
}

// at schedules a transition for a time on the region's clock.
func (r *Region) at(due time.Time, transition func(*world)) {
	r.cfg.Clock.AfterFunc(due.Sub(r.Now()), func() { r.update(transition) })
}

// update runs f on the current world under the lock.
func (r *Region) update(f func(*world)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	f(r.world)
	r.afterChange()
}

// afterChange must be called after every change to the world. The caller holds the lock.
func (r *Region) afterChange() {
	r.saveSnapshot()
	r.syncForwarding()
}

// maxBody protects the simulator. It is far above the size of any query request (EC2 caps user data at 16 KiB).
const maxBody = 16 << 20

// ServeHTTP serves one AWS call.
func (r *Region) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxBody))
	if err != nil {
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	}
	req.Body = io.NopCloser(bytes.NewReader(body))
	if err := r.addLatency(req.Context()); err != nil {
		return
	}
	resp, err := r.serve(req, body)
	if errors.Is(err, errNoResponse) {
		panic(http.ErrAbortHandler) // makes net/http close the connection without a response
	}
	w.Header().Set("Content-Type", resp.contentType)
	for name, value := range resp.header {
		w.Header().Set(name, value)
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(resp.body)))
	w.WriteHeader(resp.status)
	w.Write(resp.body)
}

func (r *Region) addLatency(ctx context.Context) error {
	if r.cfg.Latency <= 0 {
		return nil
	}
	select {
	case <-time.After(r.cfg.Latency):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// errNoResponse tells ServeHTTP to close the connection without a response.
var errNoResponse = errors.New("connection closed without an answer")

// serve finds the service and the operation, applies any injected fault, and runs the operation.
func (r *Region) serve(req *http.Request, body []byte) (response, error) {
	name, err := r.signedService(req)

	// The token is the only proof in this request, and the SDK does not sign it (API reference, AssumeRoleWithWebIdentity).
	if name == "" && bytes.HasPrefix(body, []byte("Action=AssumeRoleWithWebIdentity&")) {
		name, err = "sts", nil
	}

	svc, known := services[name]
	if !known {
		svc.protocol = awsQuery{}
		err = cmp.Or(err, error(refuse("UnknownService", "the simulated region has no service %q", name)))
	}
	svc = svc.forVersion(apiVersion(req, body))
	id := r.requestID()
	if err != nil {
		return svc.protocol.encodeError(id, asAPIError(err)), nil
	}
	opName, decode, err := svc.protocol.parse(req, body)
	if err != nil {
		return svc.protocol.encodeError(id, asAPIError(err)), nil
	}
	op, known := svc.operations[opName]
	if !known {
		return svc.protocol.encodeError(id, refuse("InvalidAction", "The action %s is not valid for this web service.", opName)), nil
	}
	op.mutating = op.mutating && !isDryRun(name, body)
	call := r.accounts.record(Call{
		Service:    name,
		Operation:  opName,
		Mutating:   op.mutating,
		FinalRetry: isFinalRetry(req),
		Region:     signedRegion(req),
		KeyID:      keyID(req),
		Path:       req.URL.Path,
		Body:       body,
	})
	fate := r.fate(call)
	if fate == Proceed && !r.limits.admit(call, r.Now()) {
		fate = Throttle
	}
	if fate == DropRequest {
		return response{}, errNoResponse
	}
	if e := fate.toAPIError(call, r.cfg.Account); e != nil {
		return svc.protocol.encodeError(id, e), nil
	}
	if err := checkRequestLimits(call); err != nil {
		return svc.protocol.encodeError(id, asAPIError(err)), nil
	}
	resp := r.run(svc, op, call, id, decode)
	if resp.header == nil { // the query and REST services also return the request ID in a header
		resp.header = map[string]string{"X-Amzn-RequestId": id}
	}
	if fate == DropResponse {
		return response{}, errNoResponse
	}
	if fate == EmptyResponse {
		resp.body = nil
	}
	return resp, nil
}

func (r *Region) fate(c Call) Outcome {
	r.mu.Lock()
	intercept := r.intercept
	r.mu.Unlock()
	if intercept == nil {
		return Proceed
	}
	return intercept(c)
}

func (r *Region) requestID() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids.uuid()
}

// run executes an operation and encodes its output. Both happen under the lock, because the output may point into the state.
func (r *Region) run(svc service, op operation, call Call, id string, decode func(any) error) response {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.world
	if !op.mutating && !op.strong {
		w = &world{state: r.worldForReads().state, region: r, indexes: map[string]any{}}
	}
	r.currentCall = call
	out, err := op.run(w, decode)
	if op.mutating {
		r.recordTrailEvent(call, id, err)
		r.afterChange()
	}
	if err != nil {
		return svc.protocol.encodeError(id, asAPIError(err))
	}
	resp, err := svc.protocol.encodeResult(call.Operation, id, out)
	if err != nil {
		return svc.protocol.encodeError(id, asAPIError(err))
	}
	return resp
}

// credentialScope matches the part of a Signature Version 4 that names the access key, region and service:
// Credential=AKID/20260801/us-east-1/ec2/aws4_request.
var credentialScope = regexp.MustCompile(`Credential=([^/,]+)/\d{8}/([^/]+)/([^/]+)/aws4_request`)

// keyID returns the ID of the access key that signed a request, or "" if the request is unsigned.
func keyID(req *http.Request) string {
	if m := credentialScope.FindStringSubmatch(req.Header.Get("Authorization")); m != nil {
		return m[1]
	}
	return ""
}

// signedService returns the service that a request is signed for. It does not verify the signature. It does check the
// region, because in AWS a request for another region would go to another endpoint.
func (r *Region) signedService(req *http.Request) (string, error) {
	m := credentialScope.FindStringSubmatch(req.Header.Get("Authorization"))
	if m == nil {
		return "", refuseStatus(http.StatusForbidden, "MissingAuthenticationToken", "Request is missing Authentication Token")
	}
	region, name := m[2], m[3]
	asksForIAMEvents := name == "cloudtrail" && region == iamRegion
	if svc := services[name]; !svc.global && !asksForIAMEvents && region != r.cfg.Region {
		return name, refuseStatus(http.StatusForbidden, "SignatureDoesNotMatch",
			"Credential should be scoped to a valid region, not '%s'; this is %s.", region, r.cfg.Region)
	}
	return name, nil
}
