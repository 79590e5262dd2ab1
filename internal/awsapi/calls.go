package awsapi

import (
	"maps"
	"sync"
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
