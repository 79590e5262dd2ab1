package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/awsapi"
)

// An Account is one region of an AWS account. It is safe for concurrent use.
type Account struct {
	region  string
	connect func(ctx context.Context, region string) (awsapi.Clients, error)

	// lock guards directory. It is a channel rather than a mutex, so that a caller can stop waiting while the holder makes AWS
	// requests.
	lock      chan struct{}
	directory balancerDirectory
}

// New returns an Account without calling AWS. connect must return read-only clients for any region, because state stores can be
// in other regions.
func New(region string, connect func(ctx context.Context, region string) (awsapi.Clients, error)) *Account {
	return &Account{region: region, connect: connect, lock: make(chan struct{}, 1)}
}

// A Baseline records what one reconcile read from AWS. It is immutable and takes a few kilobytes.
type Baseline struct {
	queries []*query
	reads   []repeatableRead
}

// Compare lists the account's resources and returns the baselines that are out of date, each with the name of a list that
// changed, such as "subnets". If a list cannot be read, the baselines that depend on it count as changed and the error includes
// the failure.
func (a *Account) Compare(ctx context.Context, baselines []*Baseline) (map[*Baseline]string, error) {
	return a.compareLists(ctx, baselines, false)
}

// CompareRotating is like [Account.Compare], but for the lists that are too expensive to read in every check: kops's files,
// hosted zones, DNS records and load balancer tags.
func (a *Account) CompareRotating(ctx context.Context, baselines []*Baseline) (map[*Baseline]string, error) {
	return a.compareLists(ctx, baselines, true)
}

// compareLists returns the baselines that are out of date. It reads the expensive lists if rotating is set, and otherwise the
// regular ones, each of them once for all baselines.
func (a *Account) compareLists(ctx context.Context, baselines []*Baseline, rotating bool) (map[*Baseline]string, error) {
	type listKey struct {
		list  *resourceList
		scope listScope
	}
	byList := map[listKey][]*query{}
	owners := map[*query]*Baseline{}
	for _, b := range baselines {
		for _, q := range b.queries {
			if q.list.rotates == rotating {
				key := listKey{q.list, q.scope}
				byList[key] = append(byList[key], q)
				owners[q] = b
			}
		}
	}
	keys := slices.Collect(maps.Keys(byList))
	stale, err := awsapi.MapConcurrently(ctx, keys, func(ctx context.Context, key listKey) ([]*query, error) {
		clients, err := a.connect(ctx, a.region)
		if err != nil {
			return byList[key], err
		}
		return findStale(ctx, listRequest{a, clients, key.scope, byList[key]})
	})
	changed := map[*Baseline]string{}
	for _, q := range slices.Concat(stale...) {
		changed[owners[q]] = q.list.name
	}
	return changed, err
}

// findStale reads one account-wide list, and returns the recorded reads (queries) whose results have changed since. If the list
// cannot be read, it returns all queries and the error.
func findStale(ctx context.Context, s listRequest) ([]*query, error) {
	sums, err := sumQueries(ctx, s)
	if err != nil {
		return s.queries, fmt.Errorf("list %s: %w", s.queries[0].list.name, err)
	}
	return slices.DeleteFunc(slices.Clone(s.queries), func(q *query) bool { return sums[q] == q.sum }), nil
}

// A Rotation detects changes by sending again those recorded reads that cannot be answered by listing the whole account. A read
// that several clusters share, such as describing an image, is sent only once.
type Rotation struct {
	account *Account
	hashes  sync.Map // of uint64, by readKey
}

// NewRotation returns a Rotation for a single check of the account. It caches responses, so each check needs a new one.
func (a *Account) NewRotation() *Rotation { return &Rotation{account: a} }

// Reread repeats the reads of a baseline, and returns the first operation that failed or whose response changed, such as
// "DescribeListeners". It returns "" if nothing changed, and the error text if it cannot connect.
func (r *Rotation) Reread(ctx context.Context, b *Baseline) string {
	clients, err := r.account.connect(ctx, r.account.region)
	if err != nil {
		return err.Error()
	}
	for _, read := range b.reads { // sequential: this is not urgent, and rollouts need the rate limits more
		hash, known := r.hashes.Load(read.key)
		if !known {
			hash = hashResponse(read.send(ctx, clients))
			r.hashes.Store(read.key, hash)
		}
		if hash != read.hash {
			return strings.TrimSuffix(read.key.operation.Elem().Name(), "Input")
		}
	}
	return ""
}
