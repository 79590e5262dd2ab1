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

	// lock guards directory. It is a channel because it is locked during requests, and a caller must be able to give up.
	lock      chan struct{}
	directory directory
}

// New makes no call. connect returns read-only clients, also for the other regions that state stores are in.
func New(region string, connect func(ctx context.Context, region string) (awsapi.Clients, error)) *Account {
	return &Account{region: region, connect: connect, lock: make(chan struct{}, 1)}
}

// A Baseline is what one reconcile read from AWS. It takes a few kilobytes, and never changes.
type Baseline struct {
	queries []*query
	reads   []read
}

// Compare lists the account, and returns what has changed for each baseline that is out of date, such as "subnets". A list that
// cannot be read counts as changed for the baselines that depend on it, and is in the error.
func (a *Account) Compare(ctx context.Context, baselines []*Baseline) (map[*Baseline]string, error) {
	return a.compare(ctx, baselines, false)
}

// CompareRotating is [Account.Compare] for the lists that cost too much for every check: kops's files, DNS records and the
// tags of load balancers.
func (a *Account) CompareRotating(ctx context.Context, baselines []*Baseline) (map[*Baseline]string, error) {
	return a.compare(ctx, baselines, true)
}

func (a *Account) compare(ctx context.Context, baselines []*Baseline, rotating bool) (map[*Baseline]string, error) {
	type listKey struct {
		list  *list
		scope scope
	}
	byList := map[listKey][]*query{}
	owners := map[*query]*Baseline{}
	for _, b := range baselines {
		for _, q := range b.queries {
			if key := (listKey{q.list, q.scope}); q.list.rotates == rotating {
				byList[key] = append(byList[key], q)
				owners[q] = b
			}
		}
	}
	keys := slices.Collect(maps.Keys(byList))
	stale, err := awsapi.Each(ctx, keys, func(ctx context.Context, key listKey) ([]*query, error) {
		clients, err := a.connect(ctx, a.region)
		if err != nil {
			return byList[key], err
		}
		return findStale(ctx, source{a, clients, key.scope, byList[key]})
	})
	changed := map[*Baseline]string{}
	for _, q := range slices.Concat(stale...) {
		changed[owners[q]] = q.list.name
	}
	return changed, err
}

// findStale returns all queries if the list cannot be read.
func findStale(ctx context.Context, s source) ([]*query, error) {
	sums, err := sumQueries(ctx, s)
	if err != nil {
		return s.queries, fmt.Errorf("list %s: %w", s.queries[0].list.name, err)
	}
	return slices.DeleteFunc(slices.Clone(s.queries), func(q *query) bool { return sums[q] == q.sum }), nil
}

// A Rotation repeats the reads that no list answers. It sends a read that several clusters share, such as that of an image, once.
type Rotation struct {
	account *Account
	hashes  sync.Map // of uint64, by readKey
}

// NewRotation is for one check of the account.
func (a *Account) NewRotation() *Rotation { return &Rotation{account: a} }

// Reread returns the operation whose response has changed or failed, such as "DescribeListeners"; empty if there is none.
func (r *Rotation) Reread(ctx context.Context, b *Baseline) string {
	clients, err := r.account.connect(ctx, r.account.region)
	if err != nil {
		return err.Error()
	}
	for _, read := range b.reads { // one at a time: nothing waits for this, and it leaves the rate limits to rollouts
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
