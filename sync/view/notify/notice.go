// Package notify sends the changes of a cluster's status, and the ends of its rollouts, to operators.
//
// [status.Incidents] decides what is news. A [Notifier] remembers that across restarts, and delivers it. receivers.go lists
// the kinds of receivers. Their addresses are secrets, and are in no error and no log.
package notify

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// Kind is why a notification is sent: a [status.EventKind], [Started] or [Finished].
type Kind = status.EventKind

// runbook is the page for the person on call.
const runbook = "https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md"

// A Notice is the content of a notification.
type Notice struct {
	Cluster, Commit  string
	Kind             Kind
	Code             condition.Code
	Sentence, Remedy string
	// Since is when it was first seen, and Over when it was no more; Over is zero but for Recovered and Finished.
	Since, Over time.Time
	// URL is that of a page that tells more; empty if there is none.
	URL string
	// Rollout is set for Started, Finished and Halted.
	Rollout Rollout `json:",omitzero"`
}

// A queuedNotice is a notice that a receiver has not taken yet.
type queuedNotice struct {
	Notice Notice    `json:"notice"`
	Queued time.Time `json:"queuedAt"`
}

// savedState is the document of a Notifier. That a cause was notified and that the notice must be sent are one
// write, so that no crash comes in between.
type savedState struct {
	Clusters map[string]status.Incidents `json:"clusters"`
	Outbox   map[string][]queuedNotice   `json:"outbox"` // by the names of receivers
}

// load reads what an earlier process saved. A damaged document costs a repeated notification.
func load(doc *state.Document) savedState {
	var k savedState
	if doc.Load(&k) != nil || k.Clusters == nil || k.Outbox == nil {
		return savedState{map[string]status.Incidents{}, map[string][]queuedNotice{}}
	}
	return k
}
