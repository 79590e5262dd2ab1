package audit

import (
	"cmp"
	"slices"
)

// The results of a rollout, which applies one version of a cluster's manifests over several reconciles. Halted means that it
// stopped because it made something unhealthy, and Superseded that a later commit replaced it. They equal the states of the
// same names in sync/view/rollouts, which package sync converts to a Result.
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
}

// Entries returns one entry for each rollout and one for each other record, sorted by end time.
func (t Trail) Entries() []Entry {
	// Clocks can differ between replicas, so only the sequence numbers give the order of a rollout's records.
	records := t.Records()
	slices.SortStableFunc(records, func(a, b Record) int { return cmp.Compare(a.Sequence, b.Sequence) })

	type rolloutKey struct{ cluster, rollout string }
	index := map[rolloutKey]int{}

	var entries []Entry
	for _, record := range records {
		if record.Rollout == "" {
			entries = append(entries, Entry{Record: record})
			continue
		}

		key := rolloutKey{cluster: record.Cluster, rollout: record.Rollout}
		if _, found := index[key]; !found {
			index[key] = len(entries)
			entries = append(entries, Entry{})
		}
		entries[index[key]].addRecord(record)
	}

	slices.SortStableFunc(entries, func(a, b Entry) int { return a.Ended.Compare(b.Ended) })
	return entries
}

// addRecord adds the next record of a rollout to its entry. A rollout that halted and then resumed has two results, and the
// later one wins. Until there is a result, or after a resume, the entry gets a synthetic InProgress record.
func (e *Entry) addRecord(record Record) {
	if record.Summary != nil {
		e.Record = record
		return
	}

	e.Reconciles = append(e.Reconciles, record)

	hasResumed := record.Began.After(e.Ended)
	if e.Summary == nil || hasResumed {
		first := e.Reconciles[0]
		e.Record = Record{
			Format:      record.Format,
			ID:          record.Rollout,
			Rollout:     record.Rollout,
			Cluster:     record.Cluster,
			Sequence:    record.Sequence,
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
