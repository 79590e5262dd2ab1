package confirm

import "time"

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
