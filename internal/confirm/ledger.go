package confirm

import (
	"slices"
	"time"
)

// A Record is what is remembered of a cluster's confirmations. Losing it only means that new ones are needed.
type Record struct {
	// Serial changes whenever other manifests are accepted, or an ID is used. As in Terraform, that makes earlier IDs stale.
	Serial int64 `json:"serial,omitempty"`
	// InProgress has a hash of each item that was confirmed, and that the last accepted plan still had.
	InProgress []string `json:"inProgress,omitempty"`
}

// A Ledger collects the requests of one plan. A nil ledger has none. It is not safe for concurrent use.
type Ledger struct {
	Scope
	earlier    Record
	requests   []Request
	inProgress []string
}

// NewLedger starts a plan with the record of the last one that was accepted.
func NewLedger(scope Scope, earlier Record) *Ledger { return &Ledger{Scope: scope, earlier: earlier} }

// Add lists a request, and returns it with its full value.
func (l *Ledger) Add(r Request) Request {
	r.Value = r.ID
	for _, other := range l.requests {
		if other.ID == r.ID {
			return other
		}
		if other.Confirmed {
			r.Value += "," + other.ID
		}
	}
	l.requests = append(l.requests, r)
	return r
}

// RequestOnce adds the request for a situation that could come about again with the same items. Its ID covers the serial, so it is
// used up when the plan is accepted. From then on, each item stays confirmed for as long as the plans have it.
func (l *Ledger) RequestOnce(action Action, effect string, items ...string) Request {
	var all, open []string
	for _, item := range slices.Sorted(slices.Values(items)) {
		hash := l.id(action, []any{item})
		all = append(all, hash)
		if !slices.Contains(l.earlier.InProgress, hash) {
			open = append(open, hash)
		}
	}
	request := Request{Action: action, Effect: effect, Confirmed: true}
	if len(open) > 0 {
		request = l.Add(l.Request(action, effect, l.earlier.Serial, open))
	}
	if request.Confirmed {
		l.inProgress = append(l.inProgress, all...)
	}
	return request
}

// Record returns what to store when the plan is accepted. newManifests says that the last accepted plan had other ones.
func (l *Ledger) Record(now time.Time, newManifests bool) Record {
	next := Record{Serial: l.earlier.Serial, InProgress: slices.Compact(slices.Sorted(slices.Values(l.inProgress)))}
	usesID := slices.ContainsFunc(next.InProgress, func(hash string) bool { return !slices.Contains(l.earlier.InProgress, hash) })
	if newManifests || usesID {
		// A counter would start again when the record is lost, and revive old IDs.
		next.Serial = max(now.Unix(), next.Serial+1)
	}
	return next
}

// Requests lists the confirmed and the unconfirmed ones, in the order in which they were added.
func (l *Ledger) Requests() []Request {
	if l == nil {
		return nil
	}
	return l.requests
}

// Find returns the first request for an action.
func (l *Ledger) Find(action Action) (r Request, found bool) {
	for _, r := range l.Requests() {
		if r.Action == action {
			return r, true
		}
	}
	return Request{}, false
}

// Unused lists the given IDs that match no request.
func (l *Ledger) Unused() []string {
	if l == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.Given), func(id string) bool {
		return slices.ContainsFunc(l.requests, func(r Request) bool { return r.ID == id })
	})
}
