package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/sync/report/cause"
)

// The results of a rollout, which applies a range of commits over several reconciles. They equal the states of the same names
// in sync/report/rollouts, which package recording converts to a Result.
const (
	Succeeded  Result = "succeeded"
	Halted     Result = "halted"
	Continued  Result = "continued"
	Superseded Result = "superseded"
	// InProgress is never written. [Trail.Entries] gives it to a rollout that has no result yet.
	InProgress Result = "in progress"
)

// A Summary describes a finished rollout. Only the record with the rollout's result has one.
type Summary struct {
	// Change is the one-line summary of the rollout's plan.
	Change string `json:"change"`
	// Instances is the number of instances to replace, and Replaced the number that were replaced.
	Instances int `json:"instances"`
	Replaced  int `json:"replaced"`
	// Removed is set if the instances were terminated without replacement.
	Removed bool `json:"removed,omitempty"`
	// LowestHealthy is the lowest number of healthy voting etcd members during the rollout, out of Members. Members is 0 if etcd
	// was not observed.
	LowestHealthy int `json:"lowestHealthyMembers"`
	Members       int `json:"members"`
	// Rollbacks are the Auto Scaling groups that were rolled back.
	Rollbacks []string `json:"rollbacks,omitempty"`
}

// An Entry is either a rollout together with the records of its reconciles, or a single record that belongs to no rollout.
type Entry struct {
	Record
	Reconciles []Record `json:"reconciles,omitempty"`
	// Warning is a sentence if a record of the entry is forged, or has another signer than the record before it.
	Warning string `json:"warning,omitempty"`
}

// Entries returns one entry for each result of a rollout, each rollout in progress and each other record, sorted by end time. No
// record replaces another, so a rollout that halted and then resumed has two entries.
func (t Trail) Entries() []Entry {
	var entries []Entry
	chains := newVerifier(t).chains
	for _, cluster := range slices.Sorted(maps.Keys(chains)) {
		entries = append(entries, groupRecords(chains[cluster])...)
	}

	slices.SortStableFunc(entries, func(a, b Entry) int { return a.Ended.Compare(b.Ended) })
	return entries
}

// groupRecords returns the entries of one cluster. Clocks can differ between replicas, so it follows the sequence numbers.
func groupRecords(chain []hashedRecord) []Entry {
	// A rollout's ID is public. Only the service that began an entry can add to it.
	type rolloutKey struct{ rollout, signer string }
	newest := map[rolloutKey]int{}

	var entries []Entry
	var origin provenance
	var firstSigner string
	for _, record := range chain {
		if record.data == nil {
			continue // Verify reports the damage
		}

		previousSigner := origin.signer
		if forgery := origin.admit(record); forgery != "" {
			entries = append(entries, Entry{Record: record.Record, Warning: fmt.Sprintf("record %d %s", record.Sequence, forgery)})
			continue
		}

		// The first service that signs continues the rollouts of the log's unsigned start.
		firstSigner = cmp.Or(firstSigner, record.Signer)
		key := rolloutKey{rollout: record.Rollout}
		if record.Signer != firstSigner {
			key.signer = record.Signer
		}
		if i, found := newest[key]; !found || !entries[i].accepts(record.Record) {
			newest[key] = len(entries)
			entries = append(entries, Entry{})
		}
		entry := &entries[newest[key]]
		entry.addRecord(record.Record)

		if previousSigner != "" && previousSigner != record.Signer {
			entry.Warning = fmt.Sprintf("the writer changes at record %d, from the key %.12s to %.12s",
				record.Sequence, previousSigner, record.Signer)
		}
	}
	return entries
}

// accepts reports whether the next record with the entry's rollout ID belongs to the entry.
func (e *Entry) accepts(record Record) bool {
	if record.Rollout == "" {
		return false
	}
	if e.Summary == nil {
		return true
	}

	// A result is final. But it is recorded before the reconcile during which the rollout ended.
	return record.Summary == nil && !record.Began.After(e.Ended)
}

// addRecord adds a record to its entry. Until a rollout has a result, the entry gets a synthetic InProgress record.
func (e *Entry) addRecord(record Record) {
	if record.Summary != nil || record.Rollout == "" {
		e.Record = record
		return
	}

	e.Reconciles = append(e.Reconciles, record)

	if e.Summary == nil {
		// A later record may know more pull requests. One that has waited in a long backlog has lost its commits.
		commits := e.Commits
		if len(record.Commits) > 0 {
			commits = record.Commits
		}

		// The reconcile's own commit is the head of the branch, which may be another author's.
		first := e.Reconciles[0]
		if causes := cause.Find(cause.Rollout(), cause.Evidence{Commits: commits}); len(causes) > 0 {
			first.Commit = causes[len(causes)-1].Hash
		}

		e.Record = Record{
			Format:      record.Format,
			ID:          record.Rollout,
			Rollout:     record.Rollout,
			Cluster:     record.Cluster,
			Sequence:    record.Sequence,
			Commits:     commits,
			Base:        record.Base,
			Gap:         record.Gap,
			Commit:      first.Commit,
			Author:      first.Author,
			PullRequest: first.PullRequest,
			Approver:    first.Approver,
			Result:      InProgress,
			Reason:      record.Reason,
			Code:        record.Code,
			Began:       first.Began,
			Ended:       record.Ended,
		}
	}
}
