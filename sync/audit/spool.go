package audit

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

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
	// Backlog are the records that wait to be pushed, oldest first.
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

// enqueue adds a record to the backlog, replacing any record with the same ID. It sorts the backlog by end time, and drops the
// steps of older records beyond maxBacklogSteps.
func (s *spool) enqueue(r Record) {
	s.Backlog = slices.DeleteFunc(s.Backlog, func(old Record) bool { return old.ID == r.ID })
	s.Backlog = append(s.Backlog, r)
	slices.SortFunc(s.Backlog, func(a, b Record) int {
		return cmp.Or(a.Ended.Compare(b.Ended), a.Began.Compare(b.Began), strings.Compare(a.ID, b.ID))
	})

	size := 0
	for i, old := range slices.Backward(s.Backlog) {
		details, _ := json.Marshal([]any{old.Steps, old.Requests, old.Commits, old.Gap}) // none has a field that can fail to encode
		size += len(details)
		if size > maxBacklogSteps {
			s.Backlog[i] = old.withoutDetails()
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
