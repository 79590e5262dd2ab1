package audit

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// The backlog grows while the repository refuses notes, and must stay readable in one request. Beyond maxBacklogSteps
// bytes of steps, older records keep only the number of theirs. Beyond maxBacklog records, the oldest are dropped.
const (
	maxBacklogSteps = 1 << 20
	maxBacklog      = 1000
)

// spool is the document with what is not pushed yet.
type spool struct {
	// InProgress has the running reconcile of each cluster.
	InProgress map[string]Record `json:"inProgress"`
	// Backlog are the records that wait to be pushed, oldest first.
	Backlog []Record `json:"backlog,omitempty"`
	// Heads has the newest record of each cluster that this service pushed.
	Heads map[string]clusterHead `json:"heads"`
}

// clusterHead is what this service remembers of a cluster's newest record.
type clusterHead struct {
	Link Link `json:"link"`
	// Fingerprint identifies the content of the record, to recognise a repeated refusal.
	Fingerprint string `json:"fingerprint"`
}

// enqueue adds a record, or replaces the one with its ID.
func (s *spool) enqueue(r Record) {
	s.Backlog = append(slices.DeleteFunc(s.Backlog, func(old Record) bool { return old.ID == r.ID }), r)
	slices.SortFunc(s.Backlog, func(a, b Record) int {
		return cmp.Or(a.Ended.Compare(b.Ended), a.Began.Compare(b.Began), strings.Compare(a.ID, b.ID))
	})
	size := 0
	for i, old := range slices.Backward(s.Backlog) {
		steps, _ := json.Marshal(old.Steps) // they have no field that could fail
		if size += len(steps); size > maxBacklogSteps {
			s.Backlog[i].Steps, s.Backlog[i].Omitted = nil, old.Omitted+len(old.Steps)
		}
	}
}
