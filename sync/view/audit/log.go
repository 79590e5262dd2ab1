package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/sync/state"
)

// ErrDeferred means that a record is saved in the state store but not pushed. A later call pushes it.
var ErrDeferred = errors.New("the record is kept to be pushed later")

// maxRecordsPerPush limits the size of one commit of the notes ref.
const maxRecordsPerPush = 32

// A Recorder records what reconciles do. [Log] implements it, and the web UI wraps one to show running reconciles.
type Recorder interface {
	// Begin durably saves what a reconcile is about to do. Record, Forget or Interrupt ends that reconcile.
	Begin(r Record) error
	Record(ctx context.Context, r Record) error
	Forget(cluster string) error
	Interrupt(ctx context.Context, cluster, reason string) error
	// Flush pushes the records that are still queued.
	Flush(ctx context.Context) error
	// Changes counts the distinct resources that were changed to apply the commits to the cluster.
	Changes(ctx context.Context, cluster string, commits ...string) (int, error)
}

// Config configures a [Log].
type Config struct {
	// State stores the records that have not been pushed yet.
	State *state.Document
	// Write atomically updates the audit log's Git notes ref on the remote. It may call change several times.
	// gitrepo.Repo.WriteNotes implements it.
	Write func(ctx context.Context, change func(Tree) error) error
	// Window, if set, batches pushes while many clusters are writing. Their records are saved at once, and pushed by
	// [Log.Flush].
	Window *batch.Window
	// Version is Quorate's version, and Holder is the name under which this replica takes the lease (the lock) of a cluster.
	// Both are copied into each record.
	Version, Holder string
	// OnTampered is called when a record that this service pushed turns out to be deleted or edited.
	OnTampered func(Finding)
	// OnPush, if set, is called after each attempt to push, with its error and the number of records that it could not push.
	OnPush func(pending int, err error)
	// Log reports records that were dropped; nil means slog's default.
	Log *slog.Logger
}

// A Log queues audit records in the state store and pushes them to Git. It is safe for concurrent use.
type Log struct {
	cfg Config

	mu     sync.Mutex
	spool  spool
	pushMu netutil.Mutex // one push at a time
}

// Open loads the spool, the queue of unpushed records, that an earlier process saved. Each reconcile that was still in
// progress becomes an Interrupted record, because any of its steps may have happened.
func Open(cfg Config) (*Log, error) {
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	if cfg.OnPush == nil {
		cfg.OnPush = func(int, error) {}
	}

	l := &Log{cfg: cfg, spool: spool{InProgress: map[string]Record{}, Heads: map[string]clusterHead{}}}
	if err := cfg.State.Load(&l.spool); err != nil {
		return nil, wrapSpoolError(err)
	}

	for cluster := range l.spool.InProgress {
		// A failure to save is reported with the next record.
		_, _ = l.enqueueInterrupted(cluster, "the service stopped in the middle of this reconcile; each of its steps may have happened")
	}
	return l, nil
}

// wrapSpoolError adds context to an error of the state store. It returns nil for nil.
func wrapSpoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("audit spool: %w", err)
}

// updateSpool applies change, drops the oldest records beyond maxBacklog, and schedules a batched save.
func (l *Log) updateSpool(change func(*spool)) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	change(&l.spool)
	for len(l.spool.Backlog) > maxBacklog {
		dropped := l.spool.Backlog[0]
		l.spool.Backlog = l.spool.Backlog[1:]
		l.cfg.Log.Error("dropped the oldest audit record, because too many wait; let the service push "+Ref,
			"cluster", dropped.Cluster,
			"commit", dropped.Commit,
			"result", dropped.Result,
			"author", dropped.Author,
			"reason", dropped.Reason,
			"began", dropped.Began,
		)
	}

	return wrapSpoolError(l.cfg.State.SaveBatched(&l.mu, func() any { return l.spool }))
}

// updateSpoolDurably is like updateSpool, but returns only after the state store has the change.
func (l *Log) updateSpoolDurably(change func(*spool)) error {
	if err := l.updateSpool(change); err != nil {
		return err
	}

	l.mu.Lock()
	err := l.cfg.State.Save(l.spool) // a batched save would only log its error
	l.mu.Unlock()
	if err != nil {
		return wrapSpoolError(err)
	}
	return wrapSpoolError(l.cfg.State.Flush())
}

// isInProgress reports whether a reconcile of the cluster has called Begin. Most reconciles never do, and need no save.
func (l *Log) isInProgress(cluster string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, begun := l.spool.InProgress[cluster]
	return begun
}

// Push pushes all queued records to Git, unless so many clusters are writing that the push waits for the next batch. Call it
// after a record of the cluster was queued.
func (l *Log) Push(ctx context.Context, cluster string) error {
	if l.cfg.Window.Collect(cluster) {
		return nil
	}
	return l.Flush(ctx)
}

// enqueueInterrupted queues the cluster's reconcile in progress as an Interrupted record. begun is false if there is none.
func (l *Log) enqueueInterrupted(cluster, reason string) (begun bool, err error) {
	if !l.isInProgress(cluster) {
		return false, nil
	}

	err = l.updateSpool(func(s *spool) {
		record, found := s.InProgress[cluster]
		if !found {
			return // another goroutine has ended it meanwhile
		}

		begun = true
		delete(s.InProgress, cluster)
		if err := record.validateClusterAndCommit(); err != nil {
			// It could never be pushed, and would block the records behind it.
			l.cfg.Log.Error("dropped the audit record of an interrupted reconcile", "cluster", cluster, "error", err)
			return
		}

		record.Result = Interrupted
		record.Reason = reason
		record.Ended = record.Began
		s.enqueue(record.normalize())
	})
	return begun, err
}

// Interrupt ends a reconcile whose progress is unknown. It writes no record if the reconcile never called Begin.
func (l *Log) Interrupt(ctx context.Context, cluster, reason string) error {
	begun, err := l.enqueueInterrupted(cluster, reason)
	if err != nil {
		return err
	}
	if !begun {
		return nil
	}
	return l.Push(ctx, cluster)
}

// Begin saves that a reconcile is about to change its cluster, and returns once the state store has the change. The reconcile
// then leaves a record even if the process is killed. Record, Forget or Interrupt ends it.
func (l *Log) Begin(record Record) error {
	return l.updateSpoolDurably(func(s *spool) { s.InProgress[record.Cluster] = l.withDefaults(record) })
}

// Forget ends a reconcile that neither changed nor refused anything.
func (l *Log) Forget(cluster string) error {
	if !l.isInProgress(cluster) {
		return nil
	}
	return l.updateSpool(func(s *spool) {
		delete(s.InProgress, cluster)
	})
}

// Record ends a reconcile, saves its record and pushes it. If the push fails, the error wraps [ErrDeferred]. A record that
// changed nothing and repeats the cluster's previous one is dropped, or every drift check would record the same refusal again.
func (l *Log) Record(ctx context.Context, record Record) error {
	if l.isRepeatedRefusal(record) {
		return nil
	}
	if err := l.enqueueFinished(record); err != nil {
		return err
	}
	return l.Push(ctx, record.Cluster)
}

// Append queues a record that is not about a reconcile, and does not affect a reconcile in progress. It returns once the state
// store has the record. [Log.Flush] pushes it, unless a recent record has the same ID.
func (l *Log) Append(record Record) error {
	record = l.withDefaults(record)
	if err := record.validateClusterAndCommit(); err != nil {
		return err
	}
	return l.updateSpoolDurably(func(s *spool) { s.enqueue(record) })
}

// Identity returns the account, region and VPC in the cluster's newest pushed record. It is zero if no record has them.
func (l *Log) Identity(ctx context.Context, cluster string) (Identity, error) {
	var identity Identity
	err := l.cfg.Write(ctx, func(tree Tree) error { // only reads
		newest, err := readLatestRecord(tree, cluster)
		if err != nil {
			return err
		}

		if newest.Identity != nil {
			identity = *newest.Identity
		}
		return nil
	})
	if err != nil {
		return Identity{}, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return identity, nil
}

// Changes counts the distinct resources that any replica changed to apply the given commits, which must be the cluster's
// latest. It includes records that are not pushed yet. It excludes refused changes, repairs, and other work that no commit
// requested.
func (l *Log) Changes(ctx context.Context, cluster string, commits ...string) (int, error) {
	l.mu.Lock()
	all := slices.Clone(l.spool.Backlog) // read first, because a concurrent push moves records from the backlog to the notes
	l.mu.Unlock()

	err := l.cfg.Write(ctx, func(tree Tree) error { // only reads
		latest, err := readLatestRecord(tree, cluster)
		if err != nil {
			return err
		}

		// Walk back from the newest record to the first reconcile of another commit.
		for n := latest.Sequence; n > 0; n-- {
			stored, err := readRecord(tree, recordPath(cluster, n))
			if err != nil {
				return err
			}
			if stored.Manifest != "" && !slices.Contains(commits, stored.Commit) {
				break
			}
			all = append(all, stored.Record)
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return countChangedResources(all, cluster, commits), nil
}

// countChangedResources counts the distinct resources in the steps that applied the commits to the cluster.
func countChangedResources(records []Record, cluster string, commits []string) int {
	changed := map[string]bool{}
	for _, record := range records {
		appliesCommit := record.Cluster == cluster && slices.Contains(commits, record.Commit)
		if !appliesCommit || record.Maintenance || record.Result == Refused {
			continue
		}
		for _, step := range record.Steps {
			if step.Effect != "repair" {
				changed[step.Ref] = true
			}
		}
	}
	return len(changed)
}

// validateClusterAndCommit checks the two fields that determine where the record is stored: its path and its commit's note.
func (r Record) validateClusterAndCommit() error {
	if !clusterNamePattern.MatchString(r.Cluster) || len(r.Cluster) > 253 {
		return fmt.Errorf("cannot write an audit record: %q is not the name of a cluster", r.Cluster)
	}
	if len(r.Commit) != 40 || strings.Trim(r.Commit, "0123456789abcdef") != "" {
		return fmt.Errorf("cannot write an audit record of %s: %q is not a commit hash", r.Cluster, r.Commit)
	}
	return nil
}

// isRepeatedRefusal reports whether a reconcile never called Begin, changed nothing, and has the same content, apart from IDs
// and times, as the cluster's previous reconcile.
func (l *Log) isRepeatedRefusal(record Record) bool {
	record = l.withDefaults(record)

	l.mu.Lock()
	defer l.mu.Unlock()
	_, begun := l.spool.InProgress[record.Cluster]
	return !begun && !record.hasChanges() && l.spool.Heads[record.Cluster].Fingerprint == record.fingerprint()
}

// enqueueFinished ends the cluster's reconcile in progress and queues its record. It drops a record that changed nothing and
// repeats the previous one.
func (l *Log) enqueueFinished(record Record) error {
	if err := record.validateClusterAndCommit(); err != nil {
		return err
	}

	return l.updateSpool(func(s *spool) {
		record.ID = cmp.Or(s.InProgress[record.Cluster].ID, record.ID)
		record = l.withDefaults(record)
		delete(s.InProgress, record.Cluster)

		head := s.Heads[record.Cluster]
		fingerprint := record.fingerprint()
		if !record.hasChanges() && head.Fingerprint == fingerprint {
			return
		}

		s.Heads[record.Cluster] = clusterHead{Link: head.Link, Fingerprint: fingerprint}
		s.enqueue(record)
	})
}

// withDefaults returns the record normalized, with an ID, Quorate's version and the lease holder filled in.
func (l *Log) withDefaults(record Record) Record {
	record.ID = cmp.Or(record.ID, rand.Text())
	record.Version = l.cfg.Version
	record.Holder = l.cfg.Holder
	return record.normalize()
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
