// Package confirm implements confirmation IDs, by which a user agrees to one action in one specific situation.
//
// An ID is a hash of the cluster, the action and the facts of the situation. Quorate prints it, and a user supplies it in
// quorate.dev/confirm or --confirm. Once a fact has changed or is no longer known, the ID matches nothing. An ID is not a
// secret, and does not replace an approval. Start with [Scope.Request]. docs/development/design.md#confirmations has the design.
package confirm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Annotation is the manifest annotation in which users list confirmation IDs, separated by commas.
const Annotation = "quorate.dev/confirm"

// An Action is what needs a confirmation. It is the first word of an ID, so YAML never reads an ID as a number.
type Action string

// The actions.
const (
	FirstPlan       Action = "plan"       // apply a disruptive first plan to a cluster that kops created
	Preflight       Action = "preflight"  // apply a plan that fails the checks made before an apply
	SwitchNetwork   Action = "network"    // change the network plugin or its datapath, or cut nodes off
	DropKey         Action = "encryption" // take an encryption key from the API servers, or any key from a secret
	GiveUpLost      Action = "lost"       // create an empty etcd volume or a new VPC in place of a lost one
	CorrectDrift    Action = "drift"      // overwrite drift that is only reported
	Retry           Action = "retry"      // continue a rollout that has halted
	AcceptPending   Action = "pending"    // remove nodes although their pods have nowhere to go
	StrandVolumes   Action = "volumes"    // remove the last worker of a zone in which pods have volumes
	StrandPods      Action = "labels"     // take a label from the last node that a workload selects
	EmptyBalancer   Action = "targets"    // take the last target from a load balancer, or move targets to zones that it lacks
	ReplaceNode     Action = "replace"    // terminate a control-plane instance although etcd is not seen with quorum
	AcceptData      Action = "data"       // continue after etcd's data has changed unexpectedly
	Restore         Action = "restore"    // restore etcd after it has lost quorum
	Overwrite       Action = "overwrite"  // restore etcd although it has quorum
	PromoteKeys     Action = "promote"    // sign with the new keys of a rotation
	DistrustKeys    Action = "distrust"   // stop trusting its old keys
	LeakedKey       Action = "leaked"     // go on with a rotation although pods would lose access with their tokens
	OverrideRules   Action = "now"        // apply a plan without waiting for a window, a freeze or an earlier environment
	ApplyStale      Action = "stale"      // let a command apply manifests that lack the commit of the cluster's service
	ApplyRewritten  Action = "rewritten"  // delete resources although the branch has lost the commit that asked for them
	ApplyUnapproved Action = "unapproved" // apply manifests that lack their approvals or their history; never read from Git
)

// ActionOf returns the first word of an ID. isID is false for text that can never confirm anything.
func ActionOf(id string) (action Action, isID bool) {
	word, _, isID := strings.Cut(id, "-")
	return Action(word), isID
}

// A Scope is one cluster, with the confirmation IDs that the user has supplied for it.
type Scope struct {
	// Cluster identifies the cluster uniquely, by its name, region and state store.
	Cluster         string
	ConfirmationIDs []string
}

// A Request is one action that needs a confirmation.
type Request struct {
	Action Action `json:"action"`
	ID     string `json:"id"`
	// Effect says what the ID allows. It completes the sentence "To …".
	Effect    string `json:"effect"`
	Confirmed bool   `json:"confirmed"`
	// Value is what the user should write in the annotation: the ID, followed by the supplied IDs that the plan still needs.
	Value string `json:"-"`
}

// Line returns the annotation that confirms the request, as a line of YAML.
func (r Request) Line() string { return Annotation + ": " + r.Value }

// Request returns the request for a situation that has a unique start, such as a timestamp. The start must be among the facts,
// so that the ID does not match a later recurrence. For a situation without a unique start, use [Ledger.RequestOnce].
//
// An ID must survive an upgrade of Quorate, so a fact must not be the %v of a struct. See [TimeFact] and [ListFact].
func (s Scope) Request(action Action, effect string, facts ...string) Request {
	return s.newRequest(action, effect, s.computeID(action, facts))
}

// stampBase is the base in which an ID encodes Unix seconds.
const stampBase = 36

// RequestAt is like [Scope.Request], but encodes a time in the ID, in whole seconds.
func (s Scope) RequestAt(at time.Time, action Action, effect string, facts ...string) Request {
	stamp := strconv.FormatInt(at.Unix(), stampBase)
	id := s.computeID(action, append(facts, stamp))
	return s.newRequest(action, effect, id+"-"+stamp)
}

// TimeFact returns a time as a fact of a request, in Unix seconds.
func TimeFact(at time.Time) string { return strconv.FormatInt(at.Unix(), 10) }

// ListFact returns a list as one fact of a request, such as "[a b]".
func ListFact(items []string) string { return "[" + strings.Join(items, " ") + "]" }

// TimeOf returns the time encoded in an ID from [Scope.RequestAt]. found is false for any other text.
func TimeOf(id string) (at time.Time, found bool) {
	words := strings.Split(id, "-")
	if len(words) != 3 {
		return time.Time{}, false
	}

	seconds, err := strconv.ParseInt(words[2], stampBase, 64)
	if err != nil {
		return time.Time{}, false
	}
	return time.Unix(seconds, 0).UTC(), true
}

func (s Scope) newRequest(action Action, effect, id string) Request {
	return Request{
		Action:    action,
		ID:        id,
		Value:     id,
		Effect:    effect,
		Confirmed: slices.Contains(s.ConfirmationIDs, id),
	}
}

// computeID returns "ACTION-HASH", where the hash covers the cluster, the action and the facts.
func (s Scope) computeID(action Action, facts []string) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %q", s.Cluster, action)
	for _, fact := range facts {
		fmt.Fprintf(sum, " %q", fact)
	}
	return fmt.Sprintf("%s-%.6x", action, sum.Sum(nil))
}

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
