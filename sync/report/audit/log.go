package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/outbox"
)

// A Recorder records what reconciles do. [Log] implements it.
type Recorder interface {
	// Begin durably saves what a reconcile is about to do. Record, Forget or Interrupt ends that reconcile.
	Begin(r Record) error
	Record(ctx context.Context, r Record) error
	Forget(cluster string) error
	Interrupt(ctx context.Context, cluster, reason string) error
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
	// Read is like Write, but only reads what the last Write has seen, without a request. [Log.History] needs it.
	Read func(ctx context.Context, read func(Tree) error) error
	// Outbox pushes the records. It retries every RetryInterval, unless IsHeld is set and returns true.
	Outbox        *outbox.Outbox
	RetryInterval time.Duration
	IsHeld        func(context.Context) bool
	// Version is Quorate's version, and Holder is the name under which this replica takes the lease (the lock) of a cluster.
	// Both are copied into each record.
	Version, Holder string
	// OnReport, if set, is called with each record that the log has pushed about itself. Its result is Tampered for a record that
	// was forged, edited or deleted, and Noticed for one with an unknown key.
	OnReport func(Record)
	// OnPush, if set, is called after each attempt to push, with its error and the number of records that it could not push.
	OnPush func(pending int, err error)
	// OnChange, if set, is called when [Log.History] or [Log.Running] may have another result.
	OnChange func()
	// Log reports records that were dropped; nil means slog's default.
	Log *slog.Logger
}

// A Log is the journal of a service. Each event is recorded here once, and the outbox takes it to the Git notes. It is safe for
// concurrent use.
type Log struct {
	cfg    Config
	signer signer

	// store guards spool, queue and views.
	store *outbox.Store
	spool spool
	queue *outbox.Queue[Record]
	views views

	pushMu netutil.Mutex // one push or inspection at a time
}

// Open loads the spool, the queue of unpushed records, that an earlier process saved. Each reconcile that was still in
// progress becomes an Interrupted record, because any of its steps may have happened.
func Open(cfg Config) *Log {
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	if cfg.OnReport == nil {
		cfg.OnReport = func(Record) {}
	}
	if cfg.OnPush == nil {
		cfg.OnPush = func(int, error) {}
	}
	if cfg.OnChange == nil {
		cfg.OnChange = func() {}
	}

	l := &Log{
		cfg:   cfg,
		views: newViews(),
		spool: spool{InProgress: map[string]Record{}, Heads: map[string]clusterHead{}},
	}
	state.Load(cfg.State, &l.spool)

	var backlog []outbox.Message[Record]
	for _, record := range l.spool.Backlog {
		backlog = append(backlog, outbox.Message[Record]{ID: record.ID, Content: record})
	}
	l.spool.Backlog = nil

	l.store = outbox.NewStore(cfg.State, func() spool {
		saved := l.spool
		saved.Backlog = l.queue.Contents()
		return saved
	})
	l.queue = outbox.Open(cfg.Outbox, l.store, notesReceiver{l}, outbox.Policy{
		Name:       "audit log",
		Capacity:   maxBacklog,
		BatchSize:  maxRecordsPerPush,
		InOrder:    true,
		Direct:     true,
		MinBackoff: cfg.RetryInterval,
		MaxBackoff: cfg.RetryInterval,
		IsHeld:     cfg.IsHeld,
	}, backlog)

	// A new secret is saved with the first record, so a successor that inherits a record also inherits the key.
	l.spool.SigningSecret = cmp.Or(l.spool.SigningSecret, rand.Text())
	l.signer = newSigner(l.spool.SigningSecret)

	for cluster := range l.spool.InProgress {
		// A failure to save is reported with the next record.
		_, _ = l.enqueueInterrupted(cluster, "the service stopped in the middle of this reconcile; each of its steps may have happened")
	}
	return l
}

// wrapSpoolError adds context to an error of the state store. It returns nil for nil.
func wrapSpoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("audit spool: %w", err)
}

// updateSpool applies change, and saves the result without waiting for S3.
func (l *Log) updateSpool(change func(*spool)) error {
	defer l.cfg.OnChange()

	l.store.Lock()
	defer l.store.Unlock()

	change(&l.spool)
	return wrapSpoolError(l.store.Save())
}

// updateSpoolDurably is like updateSpool, but returns only after the state store has the change.
func (l *Log) updateSpoolDurably(change func(*spool)) error {
	if err := l.updateSpool(change); err != nil {
		return err
	}
	return wrapSpoolError(l.store.Commit())
}

// isInProgress reports whether a reconcile of the cluster has called Begin. Most reconciles never do, and need no save.
func (l *Log) isInProgress(cluster string) bool {
	l.store.Lock()
	defer l.store.Unlock()
	_, begun := l.spool.InProgress[cluster]
	return begun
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
		l.enqueue(record.normalize())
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

// Record ends a reconcile, saves its record and pushes it. If the push fails, the error wraps [outbox.ErrDeferred]. A record that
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
// store has the record. The outbox pushes it, unless a recent record of this service has the same ID.
func (l *Log) Append(record Record) error {
	record = l.withDefaults(record)
	if err := record.validateClusterAndCommit(); err != nil {
		return err
	}
	return l.updateSpoolDurably(func(*spool) { l.enqueue(record) })
}

// isRepeatedRefusal reports whether a reconcile never called Begin, changed nothing, and has the same content, apart from IDs
// and times, as the cluster's previous reconcile.
func (l *Log) isRepeatedRefusal(record Record) bool {
	record = l.withDefaults(record)

	l.store.Lock()
	defer l.store.Unlock()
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

		head.Fingerprint = fingerprint
		s.Heads[record.Cluster] = head
		l.enqueue(record)
	})
}

// withDefaults returns the record normalized, with an ID, Quorate's version and the lease holder filled in.
func (l *Log) withDefaults(record Record) Record {
	record.ID = cmp.Or(record.ID, rand.Text())
	record.Version = l.cfg.Version
	record.Holder = l.cfg.Holder
	return record.normalize()
}

// The backlog of unpushed audit records grows while the repository rejects pushes, and must stay small enough to be read in
// one request.
const (
	// maxBacklogSteps limits the steps of all queued records, in bytes of JSON. Older records keep only their step count.
	maxBacklogSteps = 1 << 20
	// maxBacklog limits the number of queued records. The oldest are dropped.
	maxBacklog = 1000
)

// maxSigners limits the keys that are remembered for a cluster, because a forger can make any number.
const maxSigners = 16

// spool is what a [Log] saves in the state store. It holds the audit records that have not been pushed yet.
type spool struct {
	// InProgress has the running reconcile of each cluster.
	InProgress map[string]Record `json:"inProgress"`
	// Backlog are the records that wait to be pushed, oldest first. In memory, the outbox has them.
	Backlog []Record `json:"backlog,omitempty"`
	// Heads has the newest record of each cluster that this service pushed.
	Heads map[string]clusterHead `json:"heads"`
	// SigningSecret is what the service's key is derived from. It must never be shown.
	SigningSecret string `json:"signingSecret,omitempty"`
}

// clusterHead is what this service remembers of a cluster's newest record.
type clusterHead struct {
	Link Link `json:"link"`
	// Fingerprint is a hash of the cluster's latest reconcile without its IDs and times, so that a reconcile that refuses the
	// same change again is not recorded twice.
	Fingerprint string `json:"fingerprint"`
	// Commit is the commit that the record is about.
	Commit string `json:"commit,omitempty"`
	// Owned is set from when this service changes the cluster until [Log.Release].
	Owned bool `json:"owned,omitempty"`
	// Signers are the keys of other services whose records of the cluster were expected, or have been reported.
	Signers []string `json:"signers,omitempty"`
}

// enqueue queues a record in place of any with the same ID. It sorts the queue by end time, and drops the steps of older records
// beyond maxBacklogSteps. The store must be locked.
func (l *Log) enqueue(r Record) {
	l.queue.Add(outbox.Message[Record]{ID: r.ID, Content: r})
	l.views.revisions[r.Cluster]++

	backlog := l.queue.Messages()
	slices.SortFunc(backlog, func(x, y *outbox.Message[Record]) int {
		a, b := &x.Content, &y.Content
		return cmp.Or(a.Ended.Compare(b.Ended), a.Began.Compare(b.Began), strings.Compare(a.ID, b.ID))
	})

	size := 0
	for _, message := range slices.Backward(backlog) {
		old := message.Content
		details, _ := json.Marshal([]any{old.Steps, old.Requests, old.Commits, old.Gap}) // none has a field that can fail to encode
		size += len(details)
		if size > maxBacklogSteps {
			message.Content = old.withoutDetails()
		}
	}
}

// withoutDetails returns the record with only the counts of its steps and requests. The result of its rollout has the commits.
func (r Record) withoutDetails() Record {
	r.Omitted += len(r.Steps)
	r.Steps = nil
	r.MoreRequests += len(r.Requests)
	r.Requests = nil

	if r.Summary == nil {
		r.Commits = nil
		r.Gap.Fields = nil
	}
	return r
}
