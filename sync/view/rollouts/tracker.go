package rollouts

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// maxRecords are saved for each cluster. The audit log has the older ones.
const maxRecords = 5

// A Tracker holds the records of one repository's clusters. It is safe for concurrent use, provided that each cluster is
// reconciled by one goroutine at a time.
type Tracker struct {
	doc      *state.Document
	log      *slog.Logger
	onChange func(cluster string, records []Record)

	mu sync.Mutex
	// clusters has the newest record first. Only that one can be open. A slice is replaced, and never modified.
	clusters map[string][]Record
}

// Open loads the records of earlier leaders. A damaged document is logged and replaced. onChange gets the records of a
// cluster after each change, newest first, and must not call the tracker.
func Open(doc *state.Document, log *slog.Logger, onChange func(cluster string, records []Record)) *Tracker {
	t := &Tracker{doc: doc, log: log, onChange: onChange}
	if err := doc.Load(&t.clusters); err != nil {
		log.Warn("cannot read the rollout records; running rollouts get new ones", "error", err)
		t.clusters = nil
	}
	if t.clusters == nil {
		t.clusters = map[string][]Record{}
	}
	return t
}

// A Target is what a reconcile applies.
type Target struct {
	Cluster string
	// Digest is of the manifests, and Head the commit of the branch. Digest is empty if there are no valid manifests.
	Digest, Head string
	// LastChange finds the last commit that changed the manifests, and its author. It is called once for a rollout.
	LastChange func() (commit, author string)
}

// Start is called before a reconcile changes anything. It opens a record if the plan begins a rollout.
func (t *Tracker) Start(target Target, s status.Status) {
	now := currentTime()
	t.modifyOpen(target, s, now, func(r *Record) {
		r.addPlan(s)
		if s.Reconcile.Change.Proceeds && r.Started.IsZero() {
			r.Started = now
			r.State = InProgress
			r.Reason = Reason{}
		}
	})
}

// Update is called with the status after every reconcile.
func (t *Tracker) Update(target Target, s status.Status) {
	if s.Reconcile.Outcome == status.OutcomeLocked {
		return
	}
	if last, found := t.Latest(target.Cluster); found && last.Digest == target.Digest && last.State == Halted && !last.Open() && hasResumed(s) {
		t.Modify(last, func(r *Record) {
			r.Ended = time.Time{}
			r.Published.End = false
			r.Published.Comment = false
		})
	}
	now := currentTime()
	t.modifyOpen(target, s, now, func(r *Record) { r.update(s, now) })
}

// hasResumed reports that a halt has ended without a commit, as when a failing workload has recovered.
func hasResumed(s status.Status) bool {
	return s.Reconcile.Change.Proceeds && !s.Operation.Halted && (s.Converged || s.Operation.StepsDone > 0)
}

// modifyOpen changes the open record of the target, if it has one or needs one. It ends that of other manifests.
func (t *Tracker) modifyOpen(target Target, s status.Status, now time.Time, change func(*Record)) {
	last, found := t.Latest(target.Cluster)
	open := found && last.Open()
	if open && target.Digest != "" && target.Digest != last.Digest {
		t.Modify(last, func(r *Record) {
			r.supersede(fmt.Sprintf("commit %.10s changed the manifests again", target.Head), now)
		})
		open = false
	}
	if open {
		t.Modify(last, change)
		return
	}
	r, needed := newRecord(target, s, last, now)
	if !needed {
		return
	}
	change(&r)
	t.mu.Lock()
	defer t.mu.Unlock()
	records := []Record{r}
	for i, old := range t.clusters[r.Cluster] {
		if old.Summary, old.Diff, old.Remaining = nil, nil, nil; i < maxRecords-1 {
			records = append(records, old)
		}
	}
	t.save(r.Cluster, records)
}

// newRecord is false if the plan is no rollout: it is empty, it corrects drift in place, or its rollout has halted.
func newRecord(target Target, s status.Status, last Record, now time.Time) (Record, bool) {
	change := s.Reconcile.Change
	unchanged := last.Digest == target.Digest
	if change.Render == nil || target.Digest == "" {
		return Record{}, false
	}
	if unchanged && last.State == Halted {
		return Record{}, false
	}
	maintenance := unchanged && last.State == Succeeded || change.Maintenance
	if maintenance && (len(s.Stages) == 0 || !change.Proceeds) {
		return Record{}, false
	}
	r := Record{ID: rand.Text(), Cluster: target.Cluster, Digest: target.Digest, Commit: target.Head, Maintenance: maintenance, State: Waiting, Created: now}
	r.describe(change.Render())
	r.Removes = change.OnlyRemoves
	if maintenance && change.CorrectsDrift {
		r.Change = shorten("correct drift: " + r.Change)
	}
	r.Published.Origin = true
	if !maintenance {
		// If the files are those of the last rollout, something else has changed, and that pull request keeps its result.
		if commit, author := target.LastChange(); commit != last.Commit {
			r.Commit, r.Author, r.Published.Origin = commit, shorten(author), false
		}
	}
	return r, true
}

// EndRemoved ends the open records of the clusters that no longer have manifests.
func (t *Tracker) EndRemoved(commit string, isRemoved func(cluster string) bool) {
	for _, r := range t.All() {
		if r.Open() && isRemoved(r.Cluster) {
			t.Modify(r, func(r *Record) { r.supersede(fmt.Sprintf("commit %.10s removed the manifests", commit), currentTime()) })
		}
	}
}

// Modify changes the saved record with the ID of the given one, if there still is one.
func (t *Tracker) Modify(record Record, change func(*Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	records := slices.Clone(t.clusters[record.Cluster])
	if i := slices.IndexFunc(records, func(r Record) bool { return r.ID == record.ID }); i >= 0 {
		change(&records[i])
		t.save(record.Cluster, records)
	}
}

// save needs the lock.
func (t *Tracker) save(cluster string, records []Record) {
	if reflect.DeepEqual(records, t.clusters[cluster]) {
		return
	}
	t.clusters[cluster] = records
	if err := t.doc.SaveBatched(&t.mu, func() any { return t.clusters }); err != nil {
		t.log.Warn("cannot save the rollout records", "cluster", cluster, "error", err)
	}
	t.onChange(cluster, records)
}

// Records are those of a cluster, newest first. The caller must not modify them.
func (t *Tracker) Records(cluster string) []Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clusters[cluster]
}

// Latest is the newest record of a cluster.
func (t *Tracker) Latest(cluster string) (Record, bool) {
	if records := t.Records(cluster); len(records) > 0 {
		return records[0], true
	}
	return Record{}, false
}

// All are the records of all clusters, by name and then newest first.
func (t *Tracker) All() (all []Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, cluster := range slices.Sorted(maps.Keys(t.clusters)) {
		all = append(all, t.clusters[cluster]...)
	}
	return all
}

// currentTime is as it is read back from JSON.
func currentTime() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }
