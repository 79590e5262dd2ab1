package rollouts

import (
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// maxRecords is the number of records that are saved for each cluster, besides those whose change is still pending.
// The audit log has the older ones.
const maxRecords = 5

// A Tracker holds the rollout records of one repository's clusters. A rollout applies one version of a cluster's manifests,
// and its record is open until it has a result. It is safe for concurrent use, provided that each cluster is reconciled by one
// goroutine at a time.
type Tracker struct {
	doc      *state.Document
	log      *slog.Logger
	onChange func(cluster string, records []Record)

	mu sync.Mutex
	// clusters has each cluster's records, newest first. Only the newest can be open. The slices are copied on write.
	clusters map[string][]Record
}

// Open loads the records that this or another replica saved earlier. onChange is called with a cluster's records after each change,
// as [ListForDisplay] has them. It must not call the tracker.
func Open(doc *state.Document, log *slog.Logger, onChange func(cluster string, records []Record)) *Tracker {
	t := &Tracker{doc: doc, log: log, onChange: onChange, clusters: map[string][]Record{}}
	state.Load(doc, &t.clusters)
	return t
}

// A Target identifies the manifests that a reconcile applies.
type Target struct {
	Cluster string
	// Digest is the digest of the manifests, or empty if there are no valid manifests. Head is the branch's head commit.
	Digest, Head string
	// SpecDigest is that of [desired.Cluster].
	SpecDigest string
	// ListCommits is [changelog.Reader.List]. It returns false if Git cannot be read.
	ListCommits func(changelog.Query) (changelog.Range, bool)
}

// Start must be called with a reconcile's status before the reconcile changes anything. It opens a record if the plan begins a
// rollout.
func (t *Tracker) Start(target Target, current status.Status) {
	now := currentTime()
	t.finishAdmitted(target, current)
	t.modifyOpen(target, current, now, func(r *Record, current status.Status) {
		r.addPlan(current)
		if !current.Reconcile.Change.AppliesPlan {
			return
		}

		r.addHead(target.Head)
		if r.Started.IsZero() {
			r.Started = now
			r.State = InProgress
			r.Reason = Reason{}
		}
	})
}

// Update must be called with the status after every reconcile. It opens, updates or ends the cluster's record, and reopens a
// halted rollout (one that stopped because it made something unhealthy) that has resumed.
func (t *Tracker) Update(target Target, current status.Status) {
	if current.Reconcile.Outcome == status.OutcomeLocked {
		return
	}
	t.finishAdmitted(target, current)

	last, found := t.Latest(target.Cluster)
	endedInHalt := found && last.State == Halted && !last.IsOpen()
	if endedInHalt && last.isFor(target.Digest, partOf(current, last)) && hasResumed(current) {
		t.Modify(last, func(r *Record) {
			r.Ended = time.Time{}
			r.Published.End = false
			r.Published.Comment = false
		})
	}

	now := currentTime()
	t.modifyOpen(target, current, now, func(r *Record, current status.Status) { r.applyStatus(current, now) })
}

// finishAdmitted gives the commits that have gone ahead their result, once the status is again that of the head. They get one even if
// they needed no change, so that no reconcile was about them alone.
func (t *Tracker) finishAdmitted(target Target, current status.Status) {
	change := current.Reconcile.Change
	if !change.AdmittedDone || len(change.Waiting) == 0 || target.Digest == "" {
		return
	}

	last, _ := t.Latest(target.Cluster)
	isKnown := last.Digest == target.Digest && slices.Equal(last.Waiting, change.Waiting)
	if !isKnown || (last.Partial && last.State != Succeeded) {
		t.Update(target, asAdmittedDone(current))
	}
}

// hasResumed reports whether a halted rollout continues without a new commit, for example because a failing workload recovered.
func hasResumed(s status.Status) bool {
	madeProgress := s.Converged || s.Operation.StepsDone > 0
	return s.Reconcile.Change.AppliesPlan && !s.Operation.Halted && madeProgress
}

// modifyOpen applies change to the target's open record, and creates that record if there is a new rollout. An open record for
// other manifests, or for another part of them, is ended first. change gets the status that the record is to go by.
func (t *Tracker) modifyOpen(target Target, current status.Status, now time.Time, change func(*Record, status.Status)) {
	last, found := t.Latest(target.Cluster)
	open := found && last.IsOpen()
	part := partOf(current, last)
	listCommits := sync.OnceValues(func() (CommitRange, Part) { return nextRange(target, current, t.Records(target.Cluster), part) })
	isOther := target.Digest != "" && !last.isFor(target.Digest, part)

	// Say that all commits wait, and drift is corrected in place. That is no rollout, and it does not start theirs.
	replacesNodes := len(current.Stages) > 0 && current.Reconcile.Change.AppliesPlan
	if isOther && part.Partial && !replacesNodes && (!open || !last.Partial) {
		if admitted, _ := listCommits(); len(admitted.Commits) == 0 {
			t.modifyOpen(target, asStillWaiting(current), now, change)
			return
		}
	}

	if open && isOther {
		next, nextPart := listCommits()
		t.Modify(last, func(r *Record) {
			r.countLastInstances(current)
			r.handOver(next, nextPart, target.Head)
		})
		last, _ = t.Latest(target.Cluster)
		open = false
	}

	if open {
		t.Modify(last, func(r *Record) { change(r, current) })
		return
	}

	if record, needed := newRecord(target, current, last, listCommits, now); needed {
		change(&record, current)
		t.add(record)
	}
}

// add saves a cluster's newest record, and drops the records beyond maxRecords.
func (t *Tracker) add(record Record) {
	t.mu.Lock()
	defer t.mu.Unlock()

	records := []Record{record}
	for i, old := range t.clusters[record.Cluster] {
		isCarried := changelog.Index(record.listLine(), old.Commit) >= 0
		if i < maxRecords-1 || isCarried {
			records = append(records, old.withoutDetails())
		}
	}
	t.saveLocked(record.Cluster, records)
}

// EndRemoved ends the open records of the clusters that no longer have manifests, and returns those clusters.
func (t *Tracker) EndRemoved(commit string, isRemoved func(cluster string) bool) (clusters []string) {
	for _, r := range t.All() {
		if r.IsOpen() && isRemoved(r.Cluster) {
			t.Modify(r, func(r *Record) { r.endUnfinished(Superseded, "commit %.10s removed the manifests", commit) })
			clusters = append(clusters, r.Cluster)
		}
	}
	return clusters
}

// Modify applies change to the saved record that has record's ID. It does nothing if that record has been dropped.
func (t *Tracker) Modify(record Record, change func(*Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	records := slices.Clone(t.clusters[record.Cluster])
	if i := slices.IndexFunc(records, func(r Record) bool { return r.ID == record.ID }); i >= 0 {
		change(&records[i])
		t.saveLocked(record.Cluster, records)
	}
}

// saveLocked replaces a cluster's records, schedules a save and calls onChange, unless nothing has changed. t.mu must be locked.
func (t *Tracker) saveLocked(cluster string, records []Record) {
	if reflect.DeepEqual(records, t.clusters[cluster]) {
		return
	}

	t.clusters[cluster] = records
	if err := t.doc.SaveBatched(&t.mu, func() any { return t.clusters }); err != nil {
		t.log.Warn("cannot save the rollout records", "cluster", cluster, "error", err)
	}
	t.onChange(cluster, ListForDisplay(records))
}

// flush returns once the state store has the records. It only logs a failure.
func (t *Tracker) flush() {
	if err := t.doc.Flush(); err != nil {
		t.log.Warn("cannot save the rollout records; the next leader may repeat a result", "error", err)
	}
}

// Records returns a cluster's records, newest first. The caller must not modify them.
func (t *Tracker) Records(cluster string) []Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clusters[cluster]
}

// Latest returns the newest record of a cluster, or false if it has none.
func (t *Tracker) Latest(cluster string) (Record, bool) {
	if records := t.Records(cluster); len(records) > 0 {
		return records[0], true
	}
	return Record{}, false
}

// All returns the records of all clusters, sorted by cluster name and then newest first.
func (t *Tracker) All() (all []Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, cluster := range slices.Sorted(maps.Keys(t.clusters)) {
		all = append(all, t.clusters[cluster]...)
	}
	return all
}

// currentTime returns the time in UTC and whole milliseconds, so that it is unchanged by a JSON round trip.
func currentTime() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }
