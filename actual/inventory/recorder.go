package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/awsapi"
)

// A Recorder records the AWS reads of one reconcile. Its result is a baseline: the requests and hashes of their responses, from
// which later checks detect changes in AWS. It is safe for concurrent use.
type Recorder struct {
	account *Account
	cluster string

	mu      sync.Mutex
	queries map[string]*recordedQuery
	reads   map[readKey]repeatableRead
	// err is the reason why no baseline can be built, or nil.
	err error
}

type recordedQuery struct {
	*query
	// items are keyed by hash. An item that was read twice counts once, unless it changed in between.
	items   map[uint64]item
	partial bool
}

// A repeatableRead is a read that no account-wide list covers, with the hash of its response.
type repeatableRead struct {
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
	r := &Recorder{account: a, cluster: cluster, queries: map[string]*recordedQuery{}, reads: map[readKey]repeatableRead{}}
	return awsapi.WithRecorder(ctx, r.recordRead), r
}

// FindBalancers returns the ARNs of the cluster's load balancers and target groups, from a cache that can be a minute old. It
// also records the result, so that the baseline detects when the cluster gets a new one.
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
	r.addResponse(found)
	return arns, nil
}

// recordRead stores a read as a query (filters on a list of all such resources in the account) if possible, and otherwise as a
// call to repeat. If neither works, it sets r.err.
func (r *Recorder) recordRead(sent awsapi.Read) {
	// If the reconcile did not need the response to a denied read, a check does not need it either.
	if _, denied := awsapi.DeniedAction(sent.Err); denied || isImplied(sent) {
		return
	}
	found := convertRead(sent, r.cluster)
	send := newCall(cloneInput(sent.Input))
	hasResponse := sent.Err == nil || isNotFound(sent.Err)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case found.query != nil && hasResponse:
		r.addResponse(found)
	case send != nil && hasResponse:
		key := readKey{reflect.TypeOf(sent.Input), hashOf(sent.Input)}
		next := repeatableRead{key, send, hashResponse(sent.Output, sent.Err)}
		if earlier, repeated := r.reads[key]; repeated && earlier.hash != next.hash {
			r.err = fmt.Errorf("the response to %T changed during the reconcile", sent.Input)
		}
		r.reads[key] = next
	case sent.Err != nil:
		r.err = sent.Err
	default:
		r.err = fmt.Errorf("%T can be neither listed nor repeated", sent.Input)
	}
}

// addResponse merges the items of a response into the recorded query with the same key. The caller must hold r.mu.
func (r *Recorder) addResponse(found response) {
	recorded := r.queries[found.key()]
	if recorded == nil {
		recorded = &recordedQuery{found.query, map[uint64]item{}, found.partial}
		r.queries[found.key()] = recorded
	}
	for _, it := range found.items {
		recorded.items[hashOf(it.value)] = item{attributes: it.attributes}
	}
}

// cloneInput returns a deep copy of an SDK input, or nil if that fails. The original can point into the observation that
// created it, which a baseline must not keep in memory.
func cloneInput(input any) any {
	clone := reflect.New(reflect.TypeOf(input).Elem()).Interface()
	if data, err := json.Marshal(input); err != nil || json.Unmarshal(data, clone) != nil {
		return nil
	}
	return clone
}

func isNotFound(err error) bool { return awsapi.IsNotFound(err) || awsapi.Code(err) == "NotFound" }

func hashResponse(output any, err error) uint64 {
	if err != nil {
		return hashOf(awsapi.Code(err))
	}
	return hashOf(output)
}

// Baseline ends the recording and returns its result. dnsNames are the record names that the reconcile searched for in its
// hosted zone. It returns an error if a read failed, changed during the reconcile, or cannot be checked again.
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
