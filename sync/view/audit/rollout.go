package audit

import (
	"cmp"
	"slices"
)

// The results of a rollout. They are the states of the same names in sync/view/rollouts.
const (
	Succeeded  Result = "succeeded"
	Halted     Result = "halted"
	Superseded Result = "superseded"
	// InProgress is never written. [Trail.Entries] gives it to a rollout that has no result yet.
	InProgress Result = "in progress"
)

// A Summary is what the last record of a rollout says about the whole of it.
type Summary struct {
	// Change is the headline of its plan.
	Change string `json:"change"`
	// Instances were to be replaced, and Replaced were.
	Instances int `json:"instances"`
	Replaced  int `json:"replaced"`
	// Removed says that the instances got no successors.
	Removed bool `json:"removed,omitempty"`
	// LowestHealthy of Members voting etcd members were healthy at the worst moment. Members is 0 if that was not measured.
	LowestHealthy int `json:"lowestHealthyMembers"`
	Members       int `json:"members"`
	// Rollbacks are the Auto Scaling groups that were rolled back.
	Rollbacks []string `json:"rollbacks,omitempty"`
}

// An Entry is a rollout with the reconciles that made its steps, or a record that belongs to no rollout.
type Entry struct {
	Record
	Reconciles []Record `json:"reconciles,omitempty"`
}

// Entries has one entry for each rollout and for each other record, in the order in which they ended.
func (t Trail) Entries() []Entry {
	var entries []Entry
	index := map[[2]string]int{}
	records := t.Records()
	slices.SortStableFunc(records, func(a, b Record) int { return cmp.Compare(a.Sequence, b.Sequence) })
	for _, r := range records {
		if r.Rollout == "" {
			entries = append(entries, Entry{Record: r})
			continue
		}
		key := [2]string{r.Cluster, r.Rollout}
		if _, found := index[key]; !found {
			index[key] = len(entries)
			entries = append(entries, Entry{})
		}
		entries[index[key]].add(r)
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return a.Ended.Compare(b.Ended) })
	return entries
}

// add takes the next record of a rollout. One that halted and then resumed has two results, of which the later counts.
func (e *Entry) add(r Record) {
	if r.Summary != nil {
		e.Record = r
		return
	}
	e.Reconciles = append(e.Reconciles, r)
	if e.Summary == nil || r.Began.After(e.Ended) {
		first := e.Reconciles[0]
		e.Record = Record{
			Format: r.Format, ID: r.Rollout, Rollout: r.Rollout, Cluster: r.Cluster, Sequence: r.Sequence, Commit: first.Commit, Author: first.Author,
			PullRequest: first.PullRequest, Approver: first.Approver, Result: InProgress, Reason: r.Reason, Code: r.Code, Began: first.Began, Ended: r.Ended,
		}
	}
}
