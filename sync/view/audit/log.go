package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/sync/state"
)

// ErrDeferred says that a record is saved, and will be pushed at a later call.
var ErrDeferred = errors.New("the record is kept to be pushed later")

// maxPush bounds the records of one push.
const maxPush = 32

// A Recorder keeps the trail of what reconciles did; a [Log] is one, and the pages stand before it.
type Recorder interface {
	// Begin notes durably what a reconcile is about to do, and one of the next three ends it.
	Begin(r Record) error
	Record(ctx context.Context, r Record) error
	Forget(cluster string) error
	Interrupt(ctx context.Context, cluster, reason string) error
	// Flush pushes what could not be pushed before.
	Flush(ctx context.Context) error
	Changes(ctx context.Context, cluster string, commits ...string) (int, error)
}

// Config is what a [Log] works with.
type Config struct {
	// State holds what is not pushed yet.
	State *state.Document
	// Write changes the notes of Ref at the remote, all or nothing, and may ask for the change
	// several times; gitrepo.Repo.WriteNotes does.
	Write func(ctx context.Context, change func(Tree) error) error
	// Window, if set, leaves records to [Log.Flush] while many clusters write. They are saved all the same.
	Window *batch.Window
	// Version of quorate, and Holder of the leases, as they are to be read.
	Version, Holder string
	// Tampered hears that something of the trail is gone that this service wrote.
	Tampered func(Finding)
	// OnPush, if set, is called after each attempt to push, with its error and the number of records that it could not push.
	OnPush func(pending int, err error)
	// Log reports records that were dropped; nil means slog's default.
	Log *slog.Logger
}

// A Log writes the trail. Its methods may be called from several goroutines.
type Log struct {
	cfg Config

	mu    sync.Mutex
	spool spool
	push  sync.Mutex // one push at a time
}

// Open takes up what an earlier process left. A reconcile that it did not end becomes a record, for each
// step of it may have happened.
func Open(cfg Config) (*Log, error) {
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	if cfg.OnPush == nil {
		cfg.OnPush = func(int, error) {}
	}
	l := &Log{cfg: cfg, spool: spool{InProgress: map[string]Record{}, Heads: map[string]clusterHead{}}}
	if err := cfg.State.Load(&l.spool); err != nil {
		return nil, spooled(err)
	}
	for cluster := range l.spool.InProgress {
		// A failure to save is reported with the next record.
		_, _ = l.interrupt(cluster, "the service stopped in the middle of this reconcile; each of its steps may have happened")
	}
	return l, nil
}

// spooled says where it went wrong, if it did.
func spooled(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("audit spool: %w", err)
}

// update changes the spool and saves it.
func (l *Log) update(change func(*spool)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.spool)
	for ; len(l.spool.Backlog) > maxBacklog; l.spool.Backlog = l.spool.Backlog[1:] {
		r := l.spool.Backlog[0]
		l.cfg.Log.Error("dropped the oldest audit record, because too many wait; let the service push "+Ref,
			"cluster", r.Cluster, "commit", r.Commit, "result", r.Result, "author", r.Author, "reason", r.Reason, "began", r.Began)
	}
	return spooled(l.cfg.State.SaveBatched(&l.mu, func() any { return l.spool }))
}

// updateDurably is update that returns once the state store has the change.
func (l *Log) updateDurably(change func(*spool)) error {
	if err := l.update(change); err != nil {
		return err
	}
	l.mu.Lock()
	err := l.cfg.State.Save(l.spool) // a batched save would only log its error
	l.mu.Unlock()
	if err != nil {
		return spooled(err)
	}
	return spooled(l.cfg.State.Flush())
}

// isInProgress reports whether a reconcile of the cluster has begun. Most have not, and so have nothing to save.
func (l *Log) isInProgress(cluster string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, begun := l.spool.InProgress[cluster]
	return begun
}

// Push is [Log.Flush] after a record of the cluster, unless [Config.Window] leaves that to the next batch.
func (l *Log) Push(ctx context.Context, cluster string) error {
	if l.cfg.Window.Collect(cluster) {
		return nil
	}
	return l.Flush(ctx)
}

// interrupt makes a record of the cluster's reconcile, if one was begun.
func (l *Log) interrupt(cluster, reason string) (begun bool, err error) {
	if !l.isInProgress(cluster) {
		return false, nil
	}
	err = l.update(func(s *spool) {
		var r Record
		if r, begun = s.InProgress[cluster]; !begun {
			return
		}
		delete(s.InProgress, cluster)
		if r.addressed() != nil {
			return // it could never be pushed, and would block the records behind it
		}
		r.Result = Interrupted
		r.Reason = reason
		r.Ended = r.Began
		s.enqueue(r.tidy())
	})
	return begun, err
}

// Interrupt ends a reconcile of which it is unknown how far it came. If it had begun nothing, it leaves no record.
func (l *Log) Interrupt(ctx context.Context, cluster, reason string) error {
	if begun, err := l.interrupt(cluster, reason); err != nil || !begun {
		return err
	}
	return l.Push(ctx, cluster)
}

// Begin notes that a reconcile is about to change its cluster, and returns once the state store has that, so that it
// leaves a record even if the process is killed in the middle. Record or Forget ends it.
func (l *Log) Begin(r Record) error {
	return l.updateDurably(func(s *spool) { s.InProgress[r.Cluster] = l.complete(r) })
}

// Forget ends a reconcile that neither changed nor refused anything.
func (l *Log) Forget(cluster string) error {
	if !l.isInProgress(cluster) {
		return nil
	}
	return l.update(func(s *spool) {
		delete(s.InProgress, cluster)
	})
}

// Record ends a reconcile with its record, which is saved when it returns; if it could not be pushed the
// error is ErrDeferred with the cause. What was refused word for word as by the cluster's last record
// is not recorded again: it would be, at every check for drift.
func (l *Log) Record(ctx context.Context, r Record) error {
	if l.isRepeated(r) {
		return nil
	}
	if err := l.finish(r); err != nil {
		return err
	}
	return l.Push(ctx, r.Cluster)
}

// Append adds a record that is no reconcile, whether or not a reconcile goes on meanwhile. It returns once the state store
// has it; [Log.Flush] pushes it. A record with the ID of a recent one is not written again.
func (l *Log) Append(r Record) error {
	r = l.complete(r)
	if err := r.addressed(); err != nil {
		return err
	}
	return l.updateDurably(func(s *spool) { s.enqueue(r) })
}

// Identity is where the newest record of a cluster says that it lives; empty if none does.
func (l *Log) Identity(ctx context.Context, cluster string) (Identity, error) {
	var identity Identity
	err := l.cfg.Write(ctx, func(t Tree) error { // and changes nothing
		newest, err := head(t, cluster)
		if newest.Identity != nil {
			identity = *newest.Identity
		}
		return err
	})
	if err != nil {
		return Identity{}, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return identity, nil
}

// Changes counts the resources of a cluster that were changed to apply its latest commits, by whichever service.
// Records that wait to be pushed count, too. Refusals, repairs and maintenance do not.
func (l *Log) Changes(ctx context.Context, cluster string, commits ...string) (int, error) {
	l.mu.Lock()
	all := slices.Clone(l.spool.Backlog) // before the notes, to which they may move meanwhile
	l.mu.Unlock()
	err := l.cfg.Write(ctx, func(t Tree) error { // and changes nothing
		w, err := head(t, cluster)
		for n := w.Sequence; n > 0 && err == nil && (w.Manifest == "" || slices.Contains(commits, w.Commit)); n-- {
			w, err = readRecord(t, recordPath(cluster, n))
			all = append(all, w.Record)
		}
		return err
	})
	changed := map[string]bool{}
	for _, r := range all {
		for _, s := range r.Steps {
			if r.Cluster == cluster && slices.Contains(commits, r.Commit) && !r.Maintenance && r.Result != Refused && s.Effect != "repair" {
				changed[s.Ref] = true
			}
		}
	}
	return len(changed), err
}

// addressed says why there is no place for the record.
func (r Record) addressed() error {
	if !clusterName.MatchString(r.Cluster) || len(r.Cluster) > 253 {
		return fmt.Errorf("record of %q: not the name of a cluster", r.Cluster)
	}
	if len(r.Commit) != 40 || strings.Trim(r.Commit, "0123456789abcdef") != "" {
		return fmt.Errorf("record of %s: %q is no commit hash", r.Cluster, r.Commit)
	}
	return nil
}

// isRepeated reports that a reconcile began nothing, and refused what the cluster's last record refused.
func (l *Log) isRepeated(r Record) bool {
	r = l.complete(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	_, begun := l.spool.InProgress[r.Cluster]
	return !begun && !r.changed() && l.spool.Heads[r.Cluster].Fingerprint == r.fingerprint()
}

// finish moves a reconcile to the backlog.
func (l *Log) finish(r Record) error {
	if err := r.addressed(); err != nil {
		return err
	}
	return l.update(func(s *spool) {
		r.ID = cmp.Or(s.InProgress[r.Cluster].ID, r.ID)
		r = l.complete(r)
		delete(s.InProgress, r.Cluster)
		head := s.Heads[r.Cluster]
		fingerprint := r.fingerprint()
		if !r.changed() && head.Fingerprint == fingerprint {
			return
		}
		s.Heads[r.Cluster] = clusterHead{head.Link, fingerprint}
		s.enqueue(r)
	})
}

// complete fills in what the caller need not know.
func (l *Log) complete(r Record) Record {
	r.ID = cmp.Or(r.ID, rand.Text())
	r.Version = l.cfg.Version
	r.Holder = l.cfg.Holder
	return r.tidy()
}

// Flush pushes what waits; ErrDeferred with the cause if it cannot be pushed now.
func (l *Log) Flush(ctx context.Context) error {
	l.push.Lock()
	defer l.push.Unlock()
	for {
		l.mu.Lock()
		waiting := slices.Clone(l.spool.Backlog[:min(len(l.spool.Backlog), maxPush)])
		l.mu.Unlock()
		if len(waiting) == 0 {
			l.cfg.OnPush(0, nil)
			return nil
		}
		if err := l.send(ctx, waiting); err != nil {
			return err
		}
	}
}

// send pushes the records in one commit of the notes, and only then forgets them here.
func (l *Log) send(ctx context.Context, waiting []Record) error {
	l.mu.Lock()
	heads := maps.Clone(l.spool.Heads)
	pending := len(l.spool.Backlog)
	l.mu.Unlock()
	var sent []written
	var gone []Finding
	err := l.cfg.Write(ctx, func(t Tree) (err error) {
		sent, gone, err = seal(t, waiting, heads)
		return err
	})
	if err != nil {
		l.cfg.OnPush(pending, err)
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	}
	for _, f := range gone {
		l.cfg.Tampered(f)
	}
	return l.markPushed(sent)
}

// seal puts the records into the tree, each behind the cluster's others.
func seal(t Tree, waiting []Record, heads map[string]clusterHead) (sent []written, gone []Finding, err error) {
	heads = maps.Clone(heads)
	for _, r := range waiting {
		l := heads[r.Cluster].Link
		if l.Sequence > 0 {
			if old, err := readRecord(t, recordPath(l.Cluster, l.Sequence)); err != nil || old.SHA256 != l.SHA256 {
				gone = append(gone, Finding{l.Cluster, l.Sequence, fmt.Sprintf("record %d of %s, which this service wrote, is gone from the notes or was edited", l.Sequence, l.Cluster)})
			}
		}
		w, err := appendRecord(t, r, l)
		if err != nil {
			return nil, nil, fmt.Errorf("append to the trail of %s: %w", r.Cluster, err)
		}
		sent = append(sent, w)
		heads[r.Cluster] = clusterHead{Link: *w.link()}
	}
	return sent, gone, nil
}

// markPushed takes the records out of the backlog.
func (l *Log) markPushed(sent []written) error {
	return l.update(func(s *spool) {
		for _, w := range sent {
			if head := s.Heads[w.Cluster]; w.Sequence >= head.Link.Sequence { // else it was pushed before
				s.Heads[w.Cluster] = clusterHead{*w.link(), head.Fingerprint}
			}
			s.Backlog = slices.DeleteFunc(s.Backlog, func(r Record) bool { return r.ID == w.ID })
		}
	})
}
