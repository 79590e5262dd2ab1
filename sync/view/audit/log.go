package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/durable"
)

// ErrDeferred says that a record is safe on disk, and will be pushed at a later call.
var ErrDeferred = errors.New("the record is kept to be pushed later")

// batch bounds the records of one push.
const batch = 32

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
	// Dir is the folder for what is not pushed yet. No other process may use it.
	Dir string
	// Write changes the notes of Ref at the remote, all or nothing, and may ask for the change
	// several times; gitrepo.Repo.WriteNotes does.
	Write func(ctx context.Context, change func(Tree) error) error
	// Version of quorate, and Holder of the leases, as they are to be read.
	Version, Holder string
	// Tampered hears that something of the trail is gone that this service wrote.
	Tampered func(Finding)
}

// A Log writes the trail. Its methods may be called from several goroutines.
type Log struct {
	cfg   Config
	spool spool

	mu    sync.Mutex // guards the folder and what follows
	heads map[string]known
	push  sync.Mutex // one push at a time
}

// Open takes up what an earlier process left. A reconcile that it did not end becomes a record, for each
// step of it may have happened.
func Open(cfg Config) (*Log, error) {
	l := &Log{cfg: cfg, spool: spool{cfg.Dir}, heads: map[string]known{}}
	if durable.ReadJSON(l.spool.heads(), &l.heads) != nil {
		l.heads = map[string]known{} // which costs the memory of what was pushed, and no record
	}
	return l, spooled(l.adopt())
}

// spooled says where it went wrong, if it did.
func spooled(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("audit spool: %w", err)
}

func (l *Log) adopt() error {
	left, err := l.spool.list("open-*.json")
	if err != nil {
		return err
	}
	ended, err := l.spool.list("wait-*.json")
	if err != nil {
		return err
	}
	for _, r := range left {
		if slices.ContainsFunc(ended, func(done Record) bool { return done.ID == r.ID }) {
			err = durable.Remove(l.spool.open(r.Cluster))
		} else {
			err = l.interrupt(r, "the service stopped in the middle of this reconcile; each of its steps may have happened")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// interrupt makes a record of a reconcile that was begun.
func (l *Log) interrupt(r Record, reason string) error {
	r.Result, r.Reason, r.Ended = Interrupted, reason, r.Began
	r = r.tidy()
	if err := durable.WriteJSON(l.spool.waiting(r.ID), r); err != nil {
		return err
	}
	return durable.Remove(l.spool.open(r.Cluster))
}

// Interrupt ends a reconcile of which it is unknown how far it came. If it had begun nothing, it leaves no record.
func (l *Log) Interrupt(ctx context.Context, cluster, reason string) error {
	l.mu.Lock()
	begun, err := l.spool.list(filepath.Base(l.spool.open(cluster)))
	for _, r := range begun {
		err = errors.Join(err, l.interrupt(r, reason))
	}
	l.mu.Unlock()
	if err != nil || len(begun) == 0 {
		return spooled(err)
	}
	return l.Flush(ctx)
}

// Begin notes durably that a reconcile is about to change its cluster, so that it leaves a record even if
// the process is killed in the middle. Record or Forget ends it.
func (l *Log) Begin(r Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return spooled(durable.WriteJSON(l.spool.open(r.Cluster), l.complete(r)))
}

// Forget ends a reconcile that neither changed nor refused anything.
func (l *Log) Forget(cluster string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return spooled(durable.Remove(l.spool.open(cluster)))
}

// Record ends a reconcile with its record, which is durable when it returns; if it could not be pushed the
// error is ErrDeferred with the cause. What was refused word for word as by the cluster's last record
// is not recorded again: it would be, at every check for drift.
func (l *Log) Record(ctx context.Context, r Record) error {
	if err := l.keep(r); err != nil {
		return err
	}
	return l.Flush(ctx)
}

// Tell puts something on record that is no reconcile, as Record does, whether or not a reconcile goes on meanwhile.
func (l *Log) Tell(ctx context.Context, r Record) error {
	r = l.complete(r)
	err := r.addressed()
	if err == nil {
		l.mu.Lock()
		err = spooled(durable.WriteJSON(l.spool.waiting(r.ID), r))
		l.mu.Unlock()
	}
	if err != nil {
		return err
	}
	return l.Flush(ctx)
}

// Home is where the newest record of a cluster says that it lives; empty if none does.
func (l *Log) Home(ctx context.Context, cluster string) (Home, error) {
	var home Home
	err := l.cfg.Write(ctx, func(t Tree) error { // and changes nothing
		newest, err := head(t, cluster)
		if newest.Home != nil {
			home = *newest.Home
		}
		return err
	})
	if err != nil {
		return Home{}, fmt.Errorf("read the trail of %s: %w", cluster, err)
	}
	return home, nil
}

// Changes counts the resources of a cluster that were changed to apply its latest commits, by whichever service.
// Records that wait to be pushed count, too. Refusals, repairs and upkeep do not.
func (l *Log) Changes(ctx context.Context, cluster string, commits ...string) (int, error) {
	l.mu.Lock()
	all, unread := l.spool.list("wait-*.json") // before the notes, to which they may move meanwhile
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
			if r.Cluster == cluster && slices.Contains(commits, r.Commit) && !r.Upkeep && r.Result != Refused && s.Effect != "repair" {
				changed[s.Ref] = true
			}
		}
	}
	return len(changed), errors.Join(unread, err)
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

func (l *Log) keep(r Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if begun, err := l.spool.list(filepath.Base(l.spool.open(r.Cluster))); err == nil && len(begun) > 0 {
		r.ID = begun[0].ID // after a crash both are recognised as one record
	}
	r = l.complete(r)
	if err := r.addressed(); err != nil {
		return err
	}
	if essence := r.essence(); r.changed() || l.heads[r.Cluster].Essence != essence {
		if err := durable.WriteJSON(l.spool.waiting(r.ID), r); err != nil {
			return spooled(err)
		}
		l.heads[r.Cluster] = known{l.heads[r.Cluster].Link, essence}
	}
	return spooled(durable.Remove(l.spool.open(r.Cluster)))
}

// complete fills in what the caller need not know.
func (l *Log) complete(r Record) Record {
	r.ID, r.Version, r.Holder = cmp.Or(r.ID, rand.Text()), l.cfg.Version, l.cfg.Holder
	return r.tidy()
}

// Flush pushes what waits; ErrDeferred with the cause if it cannot be pushed now.
func (l *Log) Flush(ctx context.Context) error {
	l.push.Lock()
	defer l.push.Unlock()
	for {
		l.mu.Lock()
		waiting, err := l.spool.list("wait-*.json")
		l.mu.Unlock()
		if err != nil || len(waiting) == 0 {
			return spooled(err)
		}
		if err := l.send(ctx, waiting[:min(len(waiting), batch)]); err != nil {
			return err
		}
	}
}

// send pushes the records in one commit of the notes, and only then forgets them here.
func (l *Log) send(ctx context.Context, waiting []Record) error {
	l.mu.Lock()
	heads := maps.Clone(l.heads)
	l.mu.Unlock()
	var sent []written
	var gone []Finding
	err := l.cfg.Write(ctx, func(t Tree) (err error) {
		sent, gone, err = seal(t, waiting, heads)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDeferred, err)
	}
	for _, f := range gone {
		l.cfg.Tampered(f)
	}
	return l.settle(sent)
}

// seal puts the records into the tree, each behind the cluster's others.
func seal(t Tree, waiting []Record, heads map[string]known) (sent []written, gone []Finding, err error) {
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
		heads[r.Cluster] = known{Link: *w.link()}
	}
	return sent, gone, nil
}

// settle remembers what was pushed, and takes it out of the folder.
func (l *Log) settle(sent []written) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range sent {
		l.heads[w.Cluster] = known{*w.link(), l.heads[w.Cluster].Essence}
	}
	err := durable.WriteJSON(l.spool.heads(), l.heads)
	for _, w := range sent {
		if err == nil {
			err = durable.Remove(l.spool.waiting(w.ID))
		}
	}
	return spooled(err)
}
