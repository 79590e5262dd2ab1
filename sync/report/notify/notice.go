// Package notify notifies operators when a cluster's status changes, and when a rollout starts or ends.
//
// [status.Incidents] decides which changes are worth a notification. A [Notifier] saves that state across restarts, and queues
// each notification for the receivers whose [Selector] matches it. receivers.go lists the types of receivers. Their URLs are
// secrets, and never appear in errors or logs.
package notify

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// Kind is why a notification is sent: a cluster has a new problem or has recovered, or a rollout has started or finished.
type Kind = status.EventKind

const (
	// Audit is the kind of a notification that the audit log differs from what the service wrote.
	Audit Kind = "audit"
	// Corrected is the kind of a notification that Quorate has corrected drift.
	Corrected Kind = "corrected"
)

// runbookURL is the on-call guide, to which every notification links.
const runbookURL = "https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md"

// A Notice is the content of a notification.
type Notice struct {
	Cluster  string         `json:"Cluster"`
	Commit   string         `json:"Commit"`
	Kind     Kind           `json:"Kind"`
	Code     condition.Code `json:"Code"`
	Sentence string         `json:"Sentence"`
	Remedy   string         `json:"Remedy"`
	// MessageID is set for a problem or its recovery. Who is set for a problem.
	MessageID condition.MessageID `json:"MessageID,omitempty"`
	Who       condition.Actor     `json:"Who,omitempty"`
	// Causes are the commits that it is about, oldest first. Commit is the newest of them or, if there is none, the head.
	Causes []status.Cause `json:"Causes,omitempty"`
	// Placement is set by the [Notifier].
	Placement placement `json:"Placement,omitzero"`
	// Since is when the event began, and Over is when it ended. Over is set only for [status.EventRecovered] and [Finished].
	Since time.Time `json:"Since"`
	Over  time.Time `json:"Over"`
	// URL links to the web UI. It is empty if the UI has no public URL.
	URL string `json:"URL"`
	// Rollout is set for [Started], [Finished] and [status.EventHalted].
	Rollout Rollout `json:"Rollout,omitzero"`
}

// maxCauses keeps a notice of a long range of commits small enough to be queued and sent.
const maxCauses = 20

func (n *Notice) setCauses(causes []status.Cause) {
	if len(causes) > 0 {
		n.Causes = causes[max(0, len(causes)-maxCauses):]
		n.Commit = causes[len(causes)-1].Commit
	}
}

// A queuedNotice is a notice that has not been delivered to a receiver yet.
type queuedNotice struct {
	Notice Notice    `json:"notice"`
	Queued time.Time `json:"queuedAt"`
}

// savedState is what a [Notifier] keeps across restarts. The clusters' unresolved problems and the queued notices are saved in
// one write, so that a crash cannot mark a problem as notified and lose its notice.
type savedState struct {
	Clusters map[string]status.Incidents `json:"clusters"`
	Outbox   map[string][]queuedNotice   `json:"outbox"` // by receiver, such as "slack 1"
	// Problems has, for each cluster with an open incident, the latest problem of each kind and placement, oldest first. It tells
	// who gets a recovery.
	Problems map[string][]Notice `json:"problems"`
	// Environments has the last known environment of each cluster, for times when the rules or its manifests cannot be read.
	Environments map[string]string `json:"environments"`
	// Unrecorded has the events that wait for the journal, oldest first.
	Unrecorded []status.Occurrence `json:"unrecorded,omitempty"`
	// Announced has, for each cluster, the versions and images that were notified as due.
	Announced map[string]upkeep.Announced `json:"announced,omitempty"`
}

// loadState reads the state that an earlier process saved.
func loadState(doc *state.Document) savedState {
	saved := savedState{
		Clusters:     map[string]status.Incidents{},
		Outbox:       map[string][]queuedNotice{},
		Problems:     map[string][]Notice{},
		Environments: map[string]string{},
		Announced:    map[string]upkeep.Announced{},
	}

	var stored savedState
	state.Load(doc, &stored)
	maps.Copy(saved.Clusters, stored.Clusters)
	maps.Copy(saved.Outbox, stored.Outbox)
	maps.Copy(saved.Problems, stored.Problems)
	maps.Copy(saved.Environments, stored.Environments)
	saved.Unrecorded = stored.Unrecorded
	maps.Copy(saved.Announced, stored.Announced)
	return saved
}

// describe returns the fields of the notice. One that is not about a condition has only a reason, which may be long.
func (n Notice) describe() condition.Description {
	if n.MessageID == "" {
		return condition.Description{Reason: printable.Line(n.Sentence), Remedy: printable.Line(n.Remedy)}
	}

	texts := condition.Sentences{Cause: n.Sentence, Remedy: n.Remedy}
	return condition.Condition{MessageID: n.MessageID, Who: n.Who, Decoded: &texts}.Describe(n.Cluster)
}

// formatText returns the title and the plain-text body of the notice.
func (n Notice) formatText() (title, body string) {
	described := n.describe()

	body = cmp.Or(described.Reason, "no reason is known")
	if n.Kind == status.EventRecovered {
		body = "Over after " + printable.Duration(n.Over.Sub(n.Since)) + ": " + body
	}
	if n.Code != "" {
		body += " [" + string(n.Code) + "]"
	}

	addField := func(label, value string) {
		if value != "" {
			body += "\n" + label + ": " + printable.Line(value)
		}
	}
	for _, cause := range n.Causes {
		addField("Commit", cause.String())
	}
	if n.Kind == status.EventHalted {
		if len(n.Causes) == 0 {
			addField("Commit", fmt.Sprintf("%.10s", n.Commit))
		}
		addField("Change", n.Rollout.Change)
	}
	if described.Who.IsPerson() {
		addField("Who must act", string(described.Who))
	}
	addField("Next", described.Remedy)
	addField("To revert", status.RevertCommand(described.Remedy, n.Causes))
	addField("Details", described.Details)
	addField("Pull request", n.Rollout.PullRequest)
	addField("On call", runbookURL)

	return n.Cluster + ": " + string(n.Kind), body
}
