package awssim

import (
	"cmp"
	"slices"
	"sync"
)

// CallCount is the number of calls to an operation, including those that failed.
type CallCount struct {
	Service   string
	Operation string
	Mutating  bool
	Count     int
}

// callCounter counts the calls to a region.
type callCounter struct {
	mu              sync.Mutex
	counts          map[[2]string]CallCount
	reads, mutating int
}

// record counts a call and returns it with its sequence number set.
func (a *callCounter) record(c Call) Call {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := &a.reads
	if c.Mutating {
		n = &a.mutating
	}
	*n++
	c.N = *n
	if a.counts == nil {
		a.counts = map[[2]string]CallCount{}
	}
	key := [2]string{c.Service, c.Operation}
	a.counts[key] = CallCount{c.Service, c.Operation, c.Mutating, a.counts[key].Count + 1}
	return c
}

// Calls returns the number of calls to each operation since the last ResetCalls, sorted by service and operation.
func (r *Region) Calls() []CallCount {
	r.accounts.mu.Lock()
	defer r.accounts.mu.Unlock()
	list := make([]CallCount, 0, len(r.accounts.counts))
	for _, c := range r.accounts.counts {
		list = append(list, c)
	}
	slices.SortFunc(list, func(a, b CallCount) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Operation, b.Operation))
	})
	return list
}

// MutatingCalls returns the number of mutating calls since the last ResetCalls.
func (r *Region) MutatingCalls() int {
	r.accounts.mu.Lock()
	defer r.accounts.mu.Unlock()
	return r.accounts.mutating
}

// ResetCalls resets the counters. The intercept sees the next mutating call as number 1.
func (r *Region) ResetCalls() {
	r.accounts.mu.Lock()
	defer r.accounts.mu.Unlock()
	r.accounts.counts, r.accounts.reads, r.accounts.mutating = nil, 0, 0
}
