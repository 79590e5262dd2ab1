// Package creation tracks the resources that Quorate has created but that AWS does not show yet.
//
// AWS's reads are eventually consistent, so a plan can ask for a resource that already exists. The applier therefore records
// every creation in a [Log] in the state store, and the planner removes the entry with [Log.Prune] once AWS shows the resource.
// See docs/development/design.md#eventual-consistency. The package does no I/O.
//
// The log is part of identity.json, which every reconcile reads anyway. An entry gets its ID after the request. One without an ID
// has an unknown outcome, and expires sooner once other entries have shown how far reads lag. If the log cannot be written,
// nothing is created of which AWS would create a second. Updates and deletions are not logged: a stale read repeats them, within
// a backstop.
package creation

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// MaxLag is how long a read may lag behind a write. The EC2 guide, "Eventual consistency in the Amazon EC2 API",
	// recommends retrying for up to five minutes.
	MaxLag = 5 * time.Minute
	// requestMargin covers the time that a request takes to reach AWS.
	requestMargin = 10 * time.Second
)

// An Entry records the creation of one resource.
type Entry struct {
	// ID is the resource's AWS ID. It is empty while the outcome is unknown: the request is about to be sent, its response was
	// lost, or the process died.
	ID string `json:"id,omitempty"`
	// Started is a time before the first request was sent.
	Started time.Time `json:"started"`
	// Expires is the time by which AWS must show the resource if it exists.
	Expires time.Time `json:"expires"`
}

// Renew returns a copy of the entry with the given ID and a new expiry time. e may be zero. Call it with an empty ID before
// sending a request, and with the ID when AWS has responded.
func (e Entry) Renew(id string, now time.Time) Entry {
	if e.Started.IsZero() {
		e.Started = now
	}
	return Entry{ID: id, Started: e.Started, Expires: now.Add(MaxLag + requestMargin)}
}

// A Log holds the creations of one cluster.
type Log map[topology.Ref]Entry

// repeatableKinds are the kinds for which a repeated request creates a duplicate, or fails with an error that is not
// recognizable as a conflict. All other kinds have a name or CIDR that AWS keeps unique.
var repeatableKinds = []topology.Kind{
	topology.KindDHCPOptions, topology.KindVPC, topology.KindVPCCIDR, topology.KindInternetGateway, topology.KindEgressOnlyGateway,
	topology.KindRouteTable, topology.KindElasticIP, topology.KindNATGateway, topology.KindVolume,
}

// CanDuplicate reports whether repeating a create request could create a duplicate resource of this kind.
func CanDuplicate(kind topology.Kind) bool { return slices.Contains(repeatableKinds, kind) }

// IsLogged reports whether creations of this kind are logged. Files in S3 are not, because S3's reads are strongly consistent.
func IsLogged(kind topology.Kind) bool {
	return kind != topology.KindStoreFile && kind != topology.KindStoreSecret
}

// Prune returns the entries that are still pending, or nil if there are none. It drops those that have expired or whose resource
// is in observed. now is when that observation started.
//
// If AWS shows every resource that is known to have been created, the age of their entries is an upper bound on its current lag.
// Entries with an unknown outcome then expire after that lag, so that a request that never arrived does not cost five minutes.
func (l Log) Prune(observed topology.Topology, now time.Time) Log {
	pending := Log{}
	lag := time.Duration(0)
	lagMeasured := false
	for ref, entry := range l {
		if _, found := observed.Get(ref); found {
			lag = max(lag, now.Sub(entry.Started))
			lagMeasured = true
		} else if now.Before(entry.Expires) {
			pending[ref] = entry
		}
	}

	if len(pending) == 0 {
		return nil
	}

	if lagMeasured && !pending.hasKnownCreation() {
		pending.expireBy(now.Add(lag + requestMargin))
	}
	return pending
}

// WithoutFailed returns a copy of the log without the resources that have these IDs, which AWS will never show.
func (l Log) WithoutFailed(ids []string) Log {
	pending := maps.Clone(l)
	maps.DeleteFunc(pending, func(_ topology.Ref, entry Entry) bool { return slices.Contains(ids, entry.ID) })
	return pending
}

// hasKnownCreation reports whether AWS has confirmed the creation of any resource in the log.
func (l Log) hasKnownCreation() bool {
	for _, entry := range l {
		if entry.ID != "" {
			return true
		}
	}
	return false
}

// expireBy makes all entries expire at the given time, at the latest.
func (l Log) expireBy(latest time.Time) {
	for ref, entry := range l {
		if latest.Before(entry.Expires) {
			entry.Expires = latest
			l[ref] = entry
		}
	}
}

// With returns a copy of the log with the changes applied. A zero entry in changes deletes the entry for that resource.
func (l Log) With(changes Log) Log {
	merged := Log{}
	maps.Copy(merged, l)
	maps.Copy(merged, changes)
	maps.DeleteFunc(merged, func(_ topology.Ref, entry Entry) bool { return entry.Started.IsZero() })
	return merged
}

// NotVisibleUntil returns the reason to wait for a logged creation that AWS does not show yet. It lasts until the entry expires.
func NotVisibleUntil(ref topology.Ref, entry Entry) condition.Condition {
	return condition.Of(condition.NotShownYet, "what", cmp.Or(entry.ID, ref.String())).WithPeriod(entry.Started, entry.Expires)
}
