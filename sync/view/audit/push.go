package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	heads := maps.Clone(l.spool.Heads)
	pending := len(l.spool.Backlog)
	l.mu.Unlock()

	var sent []hashedRecord
	var tampered []Finding
	err := l.cfg.Write(ctx, func(tree Tree) (err error) {
		sent, tampered, err = appendRecords(tree, records, heads)
		return err
	})
	if err != nil {
		l.cfg.OnPush(pending, err)
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	}

	for _, f := range tampered {
		l.cfg.OnTampered(f)
	}
	return l.markPushed(sent)
}

// appendRecords appends each record to its cluster's hash chain in the tree. tampered has a finding for each cluster whose
// last pushed record, according to heads, is missing or was edited.
func appendRecords(tree Tree, records []Record, heads map[string]clusterHead) (sent []hashedRecord, tampered []Finding, err error) {
	heads = maps.Clone(heads) // Config.Write may try again with the same map
	for _, record := range records {
		previous := heads[record.Cluster].Link
		if damage := describeDamage(tree, previous); damage != "" {
			tampered = append(tampered, Finding{
				Cluster:  previous.Cluster,
				Sequence: previous.Sequence,
				Text:     fmt.Sprintf("record %d of %s, which this service wrote, %s", previous.Sequence, previous.Cluster, damage),
			})
		}

		stored, err := appendRecord(tree, record, previous)
		if err != nil {
			return nil, nil, fmt.Errorf("append to the trail of %s: %w", record.Cluster, err)
		}

		sent = append(sent, stored)
		heads[record.Cluster] = clusterHead{Link: *stored.link()}
	}
	return sent, tampered, nil
}

// describeDamage says what is wrong with the record that link names. It returns "" if the tree has it with the same content, or
// if link is zero because no record was pushed yet.
func describeDamage(tree Tree, link Link) string {
	if link.Sequence == 0 {
		return ""
	}

	stored, err := readRecord(tree, recordPath(link.Cluster, link.Sequence))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "cannot be checked: " + err.Error()
	}
	if err != nil || stored.SHA256 != link.SHA256 {
		return "is gone from the notes or was edited"
	}
	return ""
}

// markPushed removes the records from the backlog, and remembers the newest one of each cluster.
func (l *Log) markPushed(sent []hashedRecord) error {
	return l.updateSpool(func(s *spool) {
		for _, stored := range sent {
			// A lower number is a duplicate of an earlier push.
			if head := s.Heads[stored.Cluster]; stored.Sequence >= head.Link.Sequence {
				s.Heads[stored.Cluster] = clusterHead{Link: *stored.link(), Fingerprint: head.Fingerprint}
			}

			s.Backlog = slices.DeleteFunc(s.Backlog, func(r Record) bool { return r.ID == stored.ID })
		}
	})
}
