package notify

import (
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/state"
)

// patience is how many reconciles in a row must fail before a notification: one failure may be transient, and the
// next one is soon.
const patience = 2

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

// incident is what is remembered of a cluster while something is wrong with it.
type incident struct {
	// Causes are all causes since the cluster was well, in the order in which they were seen first.
	Causes []seenCause `json:"causes"`
	// Reconciles is how many ended in trouble, one after the other and whatever it was.
	Reconciles int `json:"reconciles"`
}

type seenCause struct {
	Cause
	Since    time.Time `json:"since"`
	Notified bool      `json:"notified"`
}

// incidents is by cluster.
type incidents map[string]incident

// observe takes the cause that a reconcile ended in, or none, and says what is new to users.
func (m incidents) observe(cluster string, c Cause, now time.Time) (Notice, bool) {
	s := m[cluster]
	if c.Kind == "" {
		delete(m, cluster)
		return s.over(cluster, now)
	}
	s.Reconciles++
	// A halt goes through several conditions while it rolls back, and is still one halt.
	i := slices.IndexFunc(s.Causes, func(t seenCause) bool {
		return t.Kind == c.Kind && (c.Kind == Halted && t.Rollout == c.Rollout || c.Kind != Halted && t.Code == c.Code && t.About == c.About)
	})
	if i < 0 {
		i, s.Causes = len(s.Causes), append(s.Causes, seenCause{Cause: c, Since: now})
	}
	t := &s.Causes[i]
	tell := !t.Notified && (c.Kind != Failed || s.Reconciles >= patience)
	t.Notified = t.Notified || tell
	m[cluster] = s
	return Notice{Cluster: cluster, Kind: c.Kind, Code: c.Code, Sentence: c.Sentence, Remedy: c.Remedy, Since: t.Since}, tell
}

// over tells that all is well again, by the last of the causes that were said.
func (s incident) over(cluster string, now time.Time) (Notice, bool) {
	for _, t := range slices.Backward(s.Causes) {
		if t.Notified {
			return Notice{Cluster: cluster, Kind: Recovered, Code: t.Code, Sentence: t.Sentence, Since: t.Since, Over: now}, true
		}
	}
	return Notice{}, false
}

// A queuedNotice is a notice that a receiver has not taken yet.
type queuedNotice struct {
	Notice Notice    `json:"notice"`
	Queued time.Time `json:"queuedAt"`
}

// savedState is the document of a Notifier. That a cause was notified and that the notice must be sent are one
// write, so that no crash comes in between.
type savedState struct {
	Clusters incidents                 `json:"clusters"`
	Outbox   map[string][]queuedNotice `json:"outbox"` // by the names of receivers
}

// load reads what an earlier process saved. A damaged document costs a repeated notification.
func load(doc *state.Document) savedState {
	var k savedState
	if doc.Load(&k) != nil || k.Clusters == nil || k.Outbox == nil {
		return savedState{incidents{}, map[string][]queuedNotice{}}
	}
	return k
}
