package notify

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
)

// maxUnrecorded limits the events that wait for the journal. They do so only while it waits for S3.
const maxUnrecorded = 1000

// A Journal records the events of clusters. The audit log implements it.
type Journal interface {
	// AppendEvent returns once the event is saved. It ignores an ID that it has recently seen.
	AppendEvent(status.Occurrence)
}

// openJournalQueue opens the queue of events for the journal, which is saved in the same write as the incidents. If the journal were
// called apart from that write, a kill could leave a halt marked as reported, and no record would ever have it.
func (n *Notifier) openJournalQueue() *outbox.Queue[status.Occurrence] {
	var saved []outbox.Message[status.Occurrence]
	for _, occurrence := range n.saved.Unrecorded {
		saved = append(saved, outbox.Message[status.Occurrence]{Content: occurrence})
	}

	return outbox.Open(n.cfg.Outbox, n.store, journalReceiver{n}, outbox.Policy{
		Name:       "status events",
		Capacity:   maxUnrecorded,
		BatchSize:  32, // the journal must still know the IDs of a batch that is repeated
		InOrder:    true,
		MinBackoff: initialBackoff,
		MaxBackoff: maxBackoff,
	}, saved)
}

// enqueueForJournal queues an event, if it is a cluster's. n.store must be locked.
func (n *Notifier) enqueueForJournal(cluster, commit string, event status.Event) {
	if n.cfg.Journal == nil || cluster == status.RepositoryName || cluster == status.ReviewsName {
		return
	}

	occurrence := status.Occurrence{ID: rand.Text(), Cluster: cluster, Commit: commit, At: time.Now(), Event: event}
	n.journal.Add(outbox.Message[status.Occurrence]{Content: occurrence})
	n.journal.Wake()
}

// journalReceiver is the receiver of the outbox that appends events to the journal.
type journalReceiver struct{ *Notifier }

// Deliver appends the events.
func (r journalReceiver) Deliver(_ context.Context, batch []status.Occurrence) error {
	// S3 gets the IDs first, or the next leader would find the same problem and record it under another. While S3 is down, the
	// records must still reach Git.
	_ = r.store.Commit()

	for _, occurrence := range batch {
		r.cfg.Journal.AppendEvent(occurrence)
	}
	return nil
}

// Lost logs the event, because the journal will not have it.
func (r journalReceiver) Lost(dropped status.Occurrence, cause error) {
	r.cfg.Log.Error("dropped the audit record of a change of status", "cluster", dropped.Cluster, "event", dropped.Event.Kind, "error", cause)
}
