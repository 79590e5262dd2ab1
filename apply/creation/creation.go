// Package creation answers: which resources has Quorate created that AWS does not show yet?
//
// AWS's reads are eventually consistent, so a plan can ask for a resource that exists already. The applier therefore
// writes every creation into a [Log] in the state store, and the planner removes it with [Log.Prune] once AWS shows the
// resource. See docs/adr/0031-eventual-consistency-and-preflight.md. The package does no I/O.
package creation

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/topology"
)

const (
	// MaxLag is how long a read may lag behind a write. The EC2 guide, "Eventual consistency in the Amazon EC2 API",
	// advises to retry for up to five minutes.
	MaxLag = 5 * time.Minute
	// margin covers the time that a request takes to reach AWS.
	margin = 10 * time.Second
)

// An Entry is one creation.
type Entry struct {
	// ID is AWS's id of the resource. It is empty while the outcome is unknown: the request is about to be sent, its
	// response was lost, or the process died.
	ID string `json:"id,omitempty"`
	// Started is a time before the first request was sent.
	Started time.Time `json:"started"`
	// Expires is when AWS would show the resource if it existed.
	Expires time.Time `json:"expires"`
}

// Renew returns the entry, which may be zero, for a request that is about to be sent, or that AWS has just answered with the id.
func (e Entry) Renew(id string, now time.Time) Entry {
	if e.Started.IsZero() {
		e.Started = now
	}
	return Entry{ID: id, Started: e.Started, Expires: now.Add(MaxLag + margin)}
}

// A Log holds the creations of one cluster.
type Log map[topology.Ref]Entry

// repeatable are the kinds of which AWS would create a second one, or refuse it with an error that is no conflict. All
// others have a name or a range that AWS keeps unique.
var repeatable = []topology.Kind{
	topology.KindDHCPOptions, topology.KindVPC, topology.KindVPCCIDR, topology.KindInternetGateway, topology.KindEgressOnlyGateway,
	topology.KindRouteTable, topology.KindElasticIP, topology.KindNATGateway, topology.KindVolume,
}

// Repeatable reports that a second request could create a second resource of the kind.
func Repeatable(kind topology.Kind) bool { return slices.Contains(repeatable, kind) }

// Logged is false for the kinds in S3, whose reads are strongly consistent.
func Logged(kind topology.Kind) bool {
	return kind != topology.KindStoreFile && kind != topology.KindStoreSecret
}

// Prune returns the entries that are neither shown by an observation that started at now, nor expired; nil for none.
//
// Once AWS shows everything that is known to exist, the age of those entries bounds its present lag. An entry with an
// unknown outcome then expires after that time, so that a request that never arrived does not cost five minutes.
func (l Log) Prune(shown topology.Topology, now time.Time) Log {
	rest := Log{}
	lag := time.Duration(0)
	measured := false
	for ref, e := range l {
		if _, found := shown.Get(ref); found {
			lag = max(lag, now.Sub(e.Started))
			measured = true
		} else if now.Before(e.Expires) {
			rest[ref] = e
		}
	}
	if measured && !slices.ContainsFunc(slices.Collect(maps.Values(rest)), func(e Entry) bool { return e.ID != "" }) {
		for ref, e := range rest {
			if sooner := now.Add(lag + margin); sooner.Before(e.Expires) {
				e.Expires = sooner
				rest[ref] = e
			}
		}
	}
	if len(rest) == 0 {
		return nil
	}
	return rest
}

// With returns a copy of the log with the changes applied. A zero entry removes one.
func (l Log) With(changes Log) Log {
	merged := Log{}
	maps.Copy(merged, l)
	maps.Copy(merged, changes)
	maps.DeleteFunc(merged, func(_ topology.Ref, e Entry) bool { return e.Started.IsZero() })
	return merged
}
