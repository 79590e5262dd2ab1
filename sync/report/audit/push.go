package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

const (
	// maxRecordsPerPush limits the size of one commit of the notes ref.
	maxRecordsPerPush = 32
	// pushTimeout limits one push. A host that hangs would otherwise keep every reader from the notes.
	pushTimeout = 20 * time.Second
)

// Push has the queued records pushed, at once or with the next batch. Call it after a record of the cluster was queued.
func (l *Log) Push(ctx context.Context, cluster string) error { return l.queue.Send(ctx, cluster, "") }

// Flush pushes all queued records. If a push fails, the error wraps [outbox.ErrDeferred] and the cause.
func (l *Log) Flush(ctx context.Context) error { return l.queue.Flush(ctx) }

// PushSoon has the outbox push the queued records, without waiting for its next retry. It does not block.
func (l *Log) PushSoon() {
	if l.countQueued() == 0 {
		l.cfg.OnPush(0, nil) // another leader has pushed what this service could not in its last term
		return
	}
	l.queue.Wake()
}

func (l *Log) countQueued() int {
	l.store.Lock()
	defer l.store.Unlock()
	return len(l.queue.Messages())
}

// notesReceiver is the receiver of the outbox that appends records to the Git notes.
type notesReceiver struct{ *Log }

// Deliver pushes the records in one commit of the notes ref.
func (r notesReceiver) Deliver(ctx context.Context, records []Record) error {
	err := r.pushBatch(ctx, records)
	if err == nil {
		r.cfg.OnPush(0, nil)
		return nil
	}

	r.cfg.OnPush(r.countQueued(), err)
	if !errors.Is(ctx.Err(), context.Canceled) {
		r.cfg.Log.Warn("cannot push the audit log; trying again later", "error", err, "code", condition.CodeAuditLogNotPushed)
	}
	return err
}

// Lost logs the most important fields of a record, because nothing else will have them.
func (r notesReceiver) Lost(dropped Record, _ error) {
	r.cfg.Log.Error("dropped the oldest audit record, because too many wait; let the service push "+Ref,
		"cluster", dropped.Cluster,
		"commit", dropped.Commit,
		"result", dropped.Result,
		"author", dropped.Author,
		"reason", dropped.Reason,
		"began", dropped.Began,
	)
}

func (l *Log) pushBatch(ctx context.Context, records []Record) error {
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()

	if err := l.pushMu.LockContext(ctx); err != nil {
		return fmt.Errorf("wait for an inspection of the audit log: %w", err)
	}
	defer l.pushMu.Unlock()

	l.store.Lock()
	heads := map[string]clusterHead{}
	for _, record := range records {
		head := l.spool.Heads[record.Cluster]
		head.Commit = record.Commit // a report is about the current commit
		heads[record.Cluster] = head
	}
	l.store.Unlock()

	pushed, err := l.inspectAndAppend(ctx, heads, records)
	if err != nil {
		return err
	}

	// The outbox saves this as it removes the records.
	l.store.Lock()
	l.spool.markPushed(pushed)
	for cluster := range heads {
		l.views.revisions[cluster]++
	}
	l.store.Unlock()

	l.cfg.OnChange()
	return nil
}

// A pushResult is what the spool must learn from a push.
type pushResult struct {
	sent []hashedRecord
	// heads has the new Link, Commit and Signers of each cluster that was inspected.
	heads map[string]clusterHead
}

// inspectAndAppend inspects the clusters in heads, and pushes its reports and the records in one commit. So no record of this
// service follows a forged one without a report.
func (l *Log) inspectAndAppend(ctx context.Context, heads map[string]clusterHead, records []Record) (pushResult, error) {
	var pushed pushResult
	var reports []Record
	err := l.cfg.Write(ctx, func(tree Tree) (err error) {
		pushed.heads = maps.Clone(heads) // Write may try again
		reports, err = l.inspectChains(tree, pushed.heads)
		if err != nil {
			return err
		}

		pushed.sent, err = appendRecords(tree, slices.Concat(reports, records), pushed.heads, l.signer)
		return err
	})
	if err != nil {
		return pushResult{}, err
	}

	for _, report := range reports {
		l.cfg.OnReport(report)
	}
	return pushed, nil
}

// appendRecords appends each record to its cluster's hash chain in the tree, and advances heads.
func appendRecords(tree Tree, records []Record, heads map[string]clusterHead, by signer) ([]hashedRecord, error) {
	var sent []hashedRecord
	for _, record := range records {
		head := heads[record.Cluster]
		stored, err := appendRecord(tree, record, head, by)
		if err != nil {
			return nil, fmt.Errorf("append to the trail of %s: %w", record.Cluster, err)
		}
		sent = append(sent, stored)

		// Any other number is a duplicate of an earlier push.
		if stored.Sequence > head.Link.Sequence {
			head.Link = *stored.link()
			head.Commit = stored.Commit
			heads[record.Cluster] = head
		}
	}
	return sent, nil
}

// markPushed remembers the newest record of each cluster.
func (s *spool) markPushed(pushed pushResult) {
	// The other fields of a head may have changed during the push.
	for cluster, next := range pushed.heads {
		head := s.Heads[cluster]
		head.Link = next.Link
		head.Commit = next.Commit
		head.Signers = next.Signers
		s.Heads[cluster] = head
	}

	for _, stored := range pushed.sent {
		if stored.Result == Changed {
			head := s.Heads[stored.Cluster]
			head.Owned = true
			s.Heads[stored.Cluster] = head
		}
	}
}
