package web

import (
	"cmp"
	"context"
	"crypto/rand"

	"github.com/quorate/quorate/sync/audit"
)

// WrapRecorder returns a Recorder that shows each reconcile on the board and forwards every call to next. subject returns the first
// line of a commit's message.
func (b *Board) WrapRecorder(next audit.Recorder, subject func(commit string) string) audit.Recorder {
	return boardRecorder{Recorder: next, board: b, subject: subject}
}

// boardRecorder wraps an [audit.Recorder], and mirrors the start and end of each reconcile on a [Board].
type boardRecorder struct {
	audit.Recorder
	board   *Board
	subject func(commit string) string
}

// Begin saves the start of a reconcile in the audit log, and then shows the reconcile as running.
func (rec boardRecorder) Begin(record audit.Record) error {
	record.ID = cmp.Or(record.ID, rand.Text())
	if err := rec.Recorder.Begin(record); err != nil {
		return err
	}

	subject := rec.subject(record.Commit)
	rec.updateBoard(record.Cluster, func(b *Board) error {
		run := b.planned[record.Cluster]
		run.Record = record
		run.Subject = subject
		b.running[record.Cluster] = run
		return b.store.write(run)
	})
	return nil
}

// Record stores a finished reconcile for the UI, and then forwards it to the audit log.
func (rec boardRecorder) Record(ctx context.Context, record audit.Record) error {
	subject := rec.subject(record.Commit)
	rec.updateBoard(record.Cluster, func(b *Board) error {
		record.ID = cmp.Or(record.ID, b.running[record.Cluster].Record.ID, rand.Text())
		return b.finishRunLocked(record, subject)
	})
	return rec.Recorder.Record(ctx, record)
}

// Forget removes a reconcile that neither changed nor refused anything.
func (rec boardRecorder) Forget(cluster string) error {
	rec.updateBoard(cluster, func(b *Board) error {
		if run, begun := b.takeRunLocked(cluster); begun {
			return b.store.remove(run)
		}
		return nil
	})
	return rec.Recorder.Forget(cluster)
}

// Interrupt stores the cluster's running reconcile, if any, as interrupted, and then forwards the call to the audit log.
func (rec boardRecorder) Interrupt(ctx context.Context, cluster, reason string) error {
	rec.updateBoard(cluster, func(b *Board) error {
		run, begun := b.takeRunLocked(cluster)
		if !begun {
			return nil
		}

		run.Record.Result = audit.Interrupted
		run.Record.Reason = reason
		run.Record.Ended = b.now()
		return b.store.writeAndPrune(run)
	})
	return rec.Recorder.Interrupt(ctx, cluster, reason)
}

// updateBoard calls change with the board locked, and notifies browsers. An error is only logged, because the audit log has the
// same data.
func (rec boardRecorder) updateBoard(cluster string, change func(*Board) error) {
	rec.board.mu.Lock()
	defer rec.board.mu.Unlock()

	err := change(rec.board)
	rec.board.notifyChangeLocked()
	if err != nil {
		rec.board.log.Warn("the page of a reconcile was not kept", "cluster", cluster, "error", err)
	}
}

// takeRunLocked removes the cluster's current reconcile and its plan from the board. It returns the reconcile, or false if none
// has begun. b.mu must be locked.
func (b *Board) takeRunLocked(cluster string) (run Run, begun bool) {
	run, begun = b.running[cluster]
	delete(b.running, cluster)
	delete(b.planned, cluster)
	return run, begun
}

// finishRunLocked stores a finished reconcile, unless it has nothing to show or repeats the previous one. b.mu must be locked.
func (b *Board) finishRunLocked(record audit.Record, subject string) error {
	run := b.planned[record.Cluster] // all that is known of a reconcile that has not begun
	if running, begun := b.takeRunLocked(record.Cluster); begun {
		run = running
		record.Began = run.Record.Began // the file name contains this time
	}
	run.Record = record
	run.Subject = subject

	// A reconcile that has only written Quorate's tags would take the place of the steps on its commit's page.
	if record.Result == audit.Changed && len(record.Steps) == 0 && len(record.Requests) > 0 {
		return b.store.remove(run)
	}

	if before := b.store.finishedRuns(record.Cluster, 1); len(before) > 0 && run.isRepeatOf(before[0]) {
		return b.store.remove(run)
	}
	return b.store.writeAndPrune(run)
}
