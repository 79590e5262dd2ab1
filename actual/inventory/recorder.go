package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/awsapi"
)

// A Recorder notes the reads of one reconcile. It is safe for concurrent use.
type Recorder struct {
	account *Account
	cluster string

	mu      sync.Mutex
	queries map[string]*recordedQuery
	reads   map[readKey]read
	// err is why there can be no baseline.
	err error
}

type recordedQuery struct {
	*query
	// items are by hash, so that an item which was read twice counts once, and twice if it changed in between.
	items   map[uint64]item
	partial bool
}

// A read is one that no list answers, with the hash of its response.
type read struct {
	key  readKey
	send call
	hash uint64
}

type readKey struct {
	operation reflect.Type
	input     uint64
}

// Record returns a context whose AWS reads are recorded.
func (a *Account) Record(ctx context.Context, cluster string) (context.Context, *Recorder) {
	r := &Recorder{account: a, cluster: cluster, queries: map[string]*recordedQuery{}, reads: map[readKey]read{}}
	return awsapi.WithRecorder(ctx, r.record), r
}

// FindBalancers returns the ARNs of the cluster's load balancers and target groups, which can be a minute old. The baseline then
// also shows when the cluster gets another.
func (r *Recorder) FindBalancers(ctx context.Context) ([]string, error) {
	arns, err := r.account.findBalancers(awsapi.WithRecorder(ctx, nil), r.cluster)
	if err != nil {
		return nil, err
	}
	found := newResponse(balancers, nil, equals("owner", r.cluster))
	for _, arn := range arns {
		found.items = append(found.items, ownerItem(arn, r.cluster))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(found)
	return arns, nil
}

func (r *Recorder) record(made awsapi.Read) {
	if _, denied := awsapi.Denied(made.Err); denied || isImplied(made) { // if the reconcile could do without a response, so can a check
		return
	}
	found := convertRead(made, r.cluster)
	send := newCall(cloneInput(made.Input))
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case found.query != nil && (made.Err == nil || isAbsent(made.Err)):
		r.add(found)
	case send != nil && (made.Err == nil || isAbsent(made.Err)):
		key := readKey{reflect.TypeOf(made.Input), hashOf(made.Input)}
		next := read{key, send, hashResponse(made.Output, made.Err)}
		if earlier, repeated := r.reads[key]; repeated && earlier.hash != next.hash {
			r.err = fmt.Errorf("the response to %T changed during the reconcile", made.Input)
		}
		r.reads[key] = next
	case made.Err != nil:
		r.err = made.Err
	default:
		r.err = fmt.Errorf("%T can be neither listed nor repeated", made.Input)
	}
}

func (r *Recorder) add(found response) {
	recorded := r.queries[found.key()]
	if recorded == nil {
		recorded = &recordedQuery{found.query, map[uint64]item{}, found.partial}
		r.queries[found.key()] = recorded
	}
	for _, it := range found.items {
		recorded.items[hashOf(it.value)] = item{attributes: it.attributes}
	}
}

// cloneInput returns a deep copy, or nil. An input can point into the observation that made it, which a baseline must not keep alive.
func cloneInput(input any) any {
	clone := reflect.New(reflect.TypeOf(input).Elem()).Interface()
	if data, err := json.Marshal(input); err != nil || json.Unmarshal(data, clone) != nil {
		return nil
	}
	return clone
}

func isAbsent(err error) bool { return awsapi.NotFound(err) || awsapi.Code(err) == "NotFound" }

func hashResponse(output any, err error) uint64 {
	if err != nil {
		return hashOf(awsapi.Code(err))
	}
	return hashOf(output)
}

// Baseline ends the recording. dnsNames are the names of the records that the reconcile searched its hosted zone for. The error
// says which read cannot be checked again.
func (r *Recorder) Baseline(dnsNames []string) (*Baseline, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return nil, r.err
	}
	b := &Baseline{}
	for _, recorded := range r.queries {
		if recorded.list == records {
			recorded.filters[0].values = dnsNames
		}
		for hash, it := range recorded.items {
			if !recorded.partial || recorded.matches(it) {
				recorded.sum += hash
			}
		}
		b.queries = append(b.queries, recorded.query)
	}
	for _, read := range r.reads {
		b.reads = append(b.reads, read)
	}
	return b, nil
}
