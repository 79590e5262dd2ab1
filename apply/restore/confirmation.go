package restore

import (
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
)

const (
	// ConfirmationTTL is how long a confirmation ID, the token with which an operator approves a restore, is valid after Quorate
	// has printed it. That leaves time for a review, but keeps the ID from confirming a restore in a later outage.
	ConfirmationTTL = 4 * time.Hour
	// maxClockSkew is how far in the future the time in an ID may be. The issuer and the verifier both use AWS's clock, which
	// they know to about a second.
	maxClockSkew = time.Minute
)

// Quorum says whether etcd main has quorum.
type Quorum int

// The values of Quorum.
const (
	QuorumUnknown Quorum = iota
	QuorumKept
	QuorumLost
)

// A ConfirmationState is the state that a restore's confirmation ID is bound to. A change in it can invalidate the ID.
type ConfirmationState struct {
	Scope confirm.Scope
	Log   Log
	// Backup is the name of the backup of etcd main, and Volumes are the sorted IDs of the etcd volumes that exist.
	Backup  string
	Volumes []string
	Quorum  Quorum
	// QuorumSeen is when etcd was last seen with quorum, and LastBackup when its newest backup was taken.
	QuorumSeen, LastBackup time.Time
	Now                    time.Time
}

// A ConfirmationResult says whether a restore is confirmed.
type ConfirmationResult struct {
	// Requests holds the confirmed request. If there is none, it holds one new request for each state that etcd may be in, with
	// that for lost quorum first.
	Requests []confirm.Request
	// InvalidReason says why a given ID is not valid. It is empty if there is no invalid ID.
	InvalidReason string
	// Refusals are the IDs that the caller must record in [Log.Refusals], so that they never become valid.
	Refusals map[string]condition.Condition
}

// Confirmed returns the ID that confirms the restore, or "" if there is none.
func (r ConfirmationResult) Confirmed() string {
	if len(r.Requests) == 0 || !r.Requests[0].Confirmed {
		return ""
	}
	return r.Requests[0].ID
}

// AddTo adds the requests to a plan's ledger. It returns a condition that explains how to confirm the restore, or zero if the
// restore is confirmed.
func (r ConfirmationResult) AddTo(ledger *confirm.Ledger) condition.Condition {
	var first confirm.Request
	for i, request := range r.Requests {
		added := ledger.Add(request)
		if i == 0 {
			first = added
		}
	}
	if first.Confirmed {
		return condition.Condition{}
	}

	var why condition.Long
	var otherwise string
	switch {
	case first.Action == confirm.Overwrite:
		why.Short = "etcd has quorum"
		why.Whole = "etcd has quorum, and the restore that would overwrite its data is not confirmed"
		otherwise = "remove quorate.dev/restore, or "
	case len(r.Requests) > 1:
		why.Short = "restore unconfirmed"
		why.Whole = "the restore is not confirmed, and whether etcd has quorum is unknown"
		otherwise = "if quorum is lost, "
	default:
		why.Short = "the restore is not confirmed"
		why.Whole = "etcd has lost quorum, and the restore is not confirmed"
	}

	if r.InvalidReason != "" {
		why.Whole += " (" + r.InvalidReason + ")"
	}
	return condition.Of(condition.RestoreUnconfirmed, "why", why, "otherwise", otherwise, "confirm", first.Value)
}

// Review checks whether one of the IDs that are set for the cluster confirms the restore. If none does, it returns new IDs. They
// carry the time printAt, or a later time if that would make them invalid at once.
func (s ConfirmationState) Review(printAt time.Time) ConfirmationResult {
	result := ConfirmationResult{Refusals: map[string]condition.Condition{}}
	for _, id := range s.Scope.ConfirmationIDs {
		action, at, isRestore := ParseID(id)
		if !isRestore {
			continue
		}

		request := s.newRequest(action, at)
		if request.ID != id {
			result.InvalidReason = "the ID is for another cluster, another backup or other etcd volumes"
			continue
		}

		if at.After(s.Now.Add(maxClockSkew)) {
			result.Refusals[id] = condition.Condition{} // refuse it permanently, or it would become valid once its time is reached
		}

		result.InvalidReason = s.invalidReason(id, action, at)
		if result.InvalidReason == "" {
			return ConfirmationResult{Requests: []confirm.Request{request}}
		}
	}

	result.Requests = s.unconfirmedRequests(printAt)
	return result
}

// unconfirmedRequests returns one new request for each state that etcd may be in, with that for lost quorum first.
func (s ConfirmationState) unconfirmedRequests(printAt time.Time) []confirm.Request {
	// An ID from before any of these times could be invalid at once; see invalidReason.
	for _, evidence := range []time.Time{s.QuorumSeen, s.LastBackup, s.Log.Last().Started.Add(time.Second)} {
		if evidence.After(printAt) {
			printAt = evidence
		}
	}

	var requests []confirm.Request
	if s.Quorum != QuorumKept {
		requests = append(requests, s.newRequest(confirm.Restore, printAt))
	}
	if s.Quorum != QuorumLost {
		requests = append(requests, s.newRequest(confirm.Overwrite, printAt))
	}

	// A new ID may equal one that is set for the cluster, but has been found invalid.
	for i := range requests {
		requests[i].Confirmed = false
	}
	return requests
}

// newRequest returns the confirmation request for an action, bound to the backup and the volumes.
func (s ConfirmationState) newRequest(action confirm.Action, at time.Time) confirm.Request {
	var effect string
	switch {
	case action == confirm.Restore && s.Quorum == QuorumUnknown:
		effect = "restore etcd if it has LOST quorum (that cannot be seen from here)"
	case action == confirm.Restore:
		effect = "restore etcd, which has lost quorum"
	case s.Quorum == QuorumUnknown:
		effect = "overwrite the data of etcd if it still HAS quorum"
	default:
		effect = "overwrite the data of etcd, which still has quorum"
	}
	return s.Scope.RequestAt(at, action, effect, s.Backup, confirm.ListFact(s.Volumes))
}

// invalidReason returns why an ID is not valid now, or "" if it is valid.
func (s ConfirmationState) invalidReason(id string, action confirm.Action, at time.Time) string {
	_, refused := s.Log.Refusals[id]
	switch {
	case refused, at.After(s.Now.Add(maxClockSkew)):
		return "the ID was refused"
	case s.Now.Sub(at) > ConfirmationTTL:
		return "the ID is more than four hours old"
	case !at.After(s.Log.Last().Started):
		return "a restore has begun since the ID was printed"
	case action == confirm.Overwrite && s.Quorum == QuorumLost:
		return "the ID is for a cluster that has quorum"
	case action == confirm.Overwrite:
		return ""
	case s.Quorum == QuorumKept, s.QuorumSeen.Truncate(time.Second).After(at):
		return "the ID is for an outage, and etcd has had quorum since"
	case s.LastBackup.After(at):
		return "the ID is for an outage, and etcd has been backed up since"
	}
	return ""
}

// ParseID returns the action and the time in a restore's confirmation ID. isRestore is false for any other text.
func ParseID(id string) (action confirm.Action, at time.Time, isRestore bool) {
	word, _, _ := strings.Cut(id, "-")
	action = confirm.Action(word)
	restores := action == confirm.Restore || action == confirm.Overwrite

	at, hasTime := confirm.TimeOf(id)
	return action, at, restores && hasTime
}
