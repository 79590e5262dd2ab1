package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrDeferred means that a record is saved in the state store but not pushed. A later call pushes it.
var ErrDeferred = errors.New("the record is kept to be pushed later")

// maxRecordsPerPush limits the size of one commit of the notes ref.
const maxRecordsPerPush = 32

// Push pushes all queued records to Git, unless so many clusters are writing that the push waits for the next batch. Call it
// after a record of the cluster was queued.
func (l *Log) Push(ctx context.Context, cluster string) error {
	if l.cfg.Window.Collect(cluster) {
		return nil
	}
	return l.Flush(ctx)
}

// Flush pushes all queued records. If a push fails, the error wraps [ErrDeferred] and the cause.
func (l *Log) Flush(ctx context.Context) error {
	if err := l.pushMu.LockContext(ctx); err != nil {
		return fmt.Errorf("wait for another push of the audit log: %w", err)
	}
	defer l.pushMu.Unlock()

	for {
		l.mu.Lock()
		pending := slices.Clone(l.spool.Backlog[:min(len(l.spool.Backlog), maxRecordsPerPush)])
		l.mu.Unlock()
		if len(pending) == 0 {
			l.cfg.OnPush(0, nil)
			return nil
		}

		if err := l.pushBatch(ctx, pending); err != nil {
			return err
		}
	}
}

// pushBatch pushes the records in one commit of the notes ref, and then removes them from the backlog.
func (l *Log) pushBatch(ctx context.Context, records []Record) error {
	l.mu.Lock()
	heads := map[string]clusterHead{}
	for _, record := range records {
		head := l.spool.Heads[record.Cluster]
		head.Commit = record.Commit // a report is about the current commit
		heads[record.Cluster] = head
	}
	pending := len(l.spool.Backlog)
	l.mu.Unlock()

	pushed, err := l.inspectAndAppend(ctx, heads, records)
	if err != nil {
		l.cfg.OnPush(pending, err)
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	}
	return l.markPushed(pushed)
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

// markPushed removes the records from the backlog, and remembers the newest one of each cluster.
func (l *Log) markPushed(pushed pushResult) error {
	return l.updateSpool(func(s *spool) {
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
			s.Backlog = slices.DeleteFunc(s.Backlog, func(r Record) bool { return r.ID == stored.ID })
		}
	})
}
