package confirm

import (
	"slices"
	"strconv"
	"time"
)

// A Record is the stored state of a cluster's confirmations: the IDs that a user writes in quorate.dev/confirm to agree to a
// risky action. If it is lost, users only have to confirm again.
type Record struct {
	// Serial is a number that is hashed into the IDs of [Ledger.RequestOnce]. It increases whenever Quorate accepts a plan (lets
	// it proceed) that has changed manifests or uses such an ID, so that earlier IDs stop matching.
	Serial int64 `json:"serial,omitempty"`
	// InProgress has a hash of each item, such as a resource, that a user has confirmed and that was still in the last plan that
	// Quorate let proceed.
	InProgress []string `json:"inProgress,omitempty"`
	// Override is set while a plan that overrides the rules is being applied.
	Override Override `json:"override,omitzero"`
}

// A Ledger collects the actions of one plan that a user must confirm. A nil Ledger has no requests. It is not safe for concurrent
// use.
type Ledger struct {
	Scope
	previous   Record
	requests   []Request
	inProgress []string
}

// NewLedger returns an empty ledger for a new plan. previous is the record of the last accepted plan.
func NewLedger(scope Scope, previous Record) *Ledger {
	return &Ledger{Scope: scope, previous: previous}
}

// Add adds a request, and returns it with the IDs of the earlier confirmed requests appended to its Value. If the ledger
// already has the ID, Add returns the existing request.
func (l *Ledger) Add(request Request) Request {
	request = l.withConfirmedIDs(request)
	if !l.hasRequest(request.ID) {
		l.requests = append(l.requests, request)
	}
	return request
}

func (l *Ledger) hasRequest(id string) bool {
	return slices.ContainsFunc(l.requests, func(request Request) bool { return request.ID == id })
}

// withConfirmedIDs returns what [Ledger.Add] would return, without adding the request.
func (l *Ledger) withConfirmedIDs(request Request) Request {
	request.Value = request.ID
	for _, other := range l.requests {
		if other.ID == request.ID {
			return other
		}
		if other.Confirmed {
			request.Value += "," + other.ID
		}
	}
	return request
}

// RequestOnce adds the request for a situation that could recur with the same items. The ID includes [Record.Serial], so it stops
// matching once Quorate has accepted the confirmed plan. From then on, each item stays confirmed for as long as it remains in the
// plans.
func (l *Ledger) RequestOnce(action Action, effect string, items ...string) Request {
	var hashes, unconfirmed []string
	for _, item := range slices.Sorted(slices.Values(items)) {
		hash := l.computeID(action, []string{item})
		hashes = append(hashes, hash)
		if !slices.Contains(l.previous.InProgress, hash) {
			unconfirmed = append(unconfirmed, hash)
		}
	}

	request := Request{Action: action, Effect: effect, Confirmed: true}
	if len(unconfirmed) > 0 {
		request = l.Request(action, effect, l.serialFact(), ListFact(unconfirmed))
		request = l.Add(request)
	}
	if request.Confirmed {
		l.inProgress = append(l.inProgress, hashes...)
	}
	return request
}

func (l *Ledger) serialFact() string { return strconv.FormatInt(l.previous.Serial, 10) }

// Record returns the record to store when the plan is accepted. newManifests means that the manifests have changed since the
// last accepted plan.
func (l *Ledger) Record(now time.Time, newManifests bool) Record {
	next := Record{
		Serial:     l.previous.Serial,
		InProgress: slices.Compact(slices.Sorted(slices.Values(l.inProgress))),
		Override:   l.previous.Override,
	}

	usesID := slices.ContainsFunc(next.InProgress, func(hash string) bool { return !slices.Contains(l.previous.InProgress, hash) })
	if newManifests || usesID {
		next.Serial = next.nextSerial(now)
	}
	return next
}

// nextSerial uses the time: a plain counter would restart when the record is lost, and make old IDs valid again.
func (r Record) nextSerial(now time.Time) int64 { return max(now.Unix(), r.Serial+1) }

// Requests returns all requests, confirmed or not, in the order in which they were added.
func (l *Ledger) Requests() []Request {
	if l == nil {
		return nil
	}
	return l.requests
}

// Find returns the first request for an action.
func (l *Ledger) Find(action Action) (Request, bool) {
	for _, request := range l.Requests() {
		if request.Action == action {
			return request, true
		}
	}
	return Request{}, false
}

// Unused returns the supplied IDs that match no request.
func (l *Ledger) Unused() []string {
	if l == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.ConfirmationIDs), l.hasRequest)
}

// An Override records that a plan was started with an ID for [OverrideRules].
type Override struct {
	ID string `json:"id"`
	// Manifests is the digest of the plan's manifests, without their pause and confirmations.
	Manifests string `json:"manifests"`
}

// OverrideRequest returns the request to apply the manifests with this digest without waiting. It does not add it to the ledger,
// because most plans do not wait.
//
// The ID names the plan by its two ends: the serial of the accepted manifests, and the wanted ones. The changes between them
// would not do, because they shrink during a rollout, and grow with each step of an upgrade.
func (l *Ledger) OverrideRequest(manifests string) Request {
	if l == nil {
		return Request{}
	}

	const effect = "apply this whole plan without waiting for a window, a freeze or an earlier environment"
	request := l.Request(OverrideRules, effect, l.serialFact(), manifests)

	// The start has changed the serial, so a plan that is already running keeps the ID that it started with.
	if started := l.previous.Override; started.ID != "" && started.Manifests == manifests {
		request.ID = started.ID
		request.Confirmed = true
	}
	return l.withConfirmedIDs(request)
}

// StartOverride returns the record of a plan that proceeds with an override. The serial changes, so that the ID starts no
// second plan.
func (r Record) StartOverride(override Override, now time.Time) Record {
	if r.Override != override {
		r.Override = override
		r.Serial = r.nextSerial(now)
	}
	return r
}
