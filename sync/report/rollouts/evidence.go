package rollouts

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/status"
)

// This file finds the record that has the evidence for a subject. [cause.Find] alone chooses among its commits.

func (r Record) findCauses(about cause.Subject) []cause.Commit {
	evidence := cause.Evidence{Commits: r.Commits, Carried: r.Carried, Templates: r.Inherited}
	if r.Partial {
		evidence.Waiting = r.Waiting
	}
	found := cause.Find(about, evidence)

	// An older record no longer lists the commits that it has carried. If Git could not be read, the head is all that is known.
	isUnlisted := changelog.Index(r.Commits, r.Commit) < 0 && (r.Author != "" || r.Head == "")
	if len(found) == 0 && isUnlisted && !r.Maintenance && !r.Partial {
		return []cause.Commit{{Hash: r.Commit, Author: r.Author, PullRequest: r.PullRequest, Approvers: r.Approvers}}
	}
	return found
}

// Causes returns the commits that have caused the rollout or, if it has halted, the halt. They are ordered from old to new.
func (r Record) Causes() []cause.Commit {
	switch {
	case r.State == Halted && r.HaltedBy.Hash != "":
		return append(slices.Clip(r.AlsoSuspected), r.HaltedBy)
	case r.Maintenance:
		return nil
	}
	return r.findCauses(cause.Rollout())
}

// setHaltCauses sets HaltedBy and AlsoSuspected. They are stored, because an older record loses the edits of its commits.
func (r *Record) setHaltCauses(s status.Status) {
	r.HaltedBy, r.AlsoSuspected = cause.Commit{}, nil
	if r.State != Halted {
		return
	}

	causes := r.findCauses(cause.Halt(s.Operation.Halt, s.Stages, r.Rollbacks))
	if len(causes) > 0 {
		r.HaltedBy = causes[len(causes)-1]
	}
	if len(causes) > 1 {
		r.AlsoSuspected = causes[:len(causes)-1]
	}
}

// Attributed returns the record under the commit that has caused its halt, which is the one to revert.
func (r Record) Attributed() Record {
	if r.HaltedBy.Hash != "" {
		r.setCommit(r.HaltedBy)
		r.Change = cmp.Or(r.HaltedBy.Change, r.Change)
	}
	return r
}

func (r *Record) setCommit(commit cause.Commit) {
	r.Commit = commit.Hash
	r.Author = commit.Author
	r.PullRequest = commit.PullRequest
	r.Approvers = commit.Approvers
}

// findStatusCauses returns [status.Status.Causes]. damagedAt is the head at which the change was applied that damage has followed.
func (t *Tracker) findStatusCauses(target Target, s status.Status, damagedAt string) []cause.Commit {
	why := s.SyncReason()
	records := t.Records(s.Name)
	isCurrent := len(records) > 0 && records[0].Digest == target.Digest
	isRejected := s.NoUsablePlan && why.Who == condition.Author && !why.Is(condition.ManifestInvalid, condition.ManifestGone)

	switch {
	case s.Operation.Halted:
		return findHaltCauses(records, s)
	case damagedAt != "" && why.Code == condition.CodeHealthRegressed:
		return findDamageCauses(records, damagedAt)
	case s.Applied:
		return nil
	case isCurrent && records[0].IsOpen() && !records[0].Maintenance:
		return records[0].findCauses(cause.Condition(why))
	case !isCurrent && (isRejected || why.Is(condition.NotApproved)): // such manifests have no record
		unplanned, _ := nextRange(target, s, records, Part{})
		return cause.Find(cause.Condition(why), cause.Evidence{Commits: unplanned.Commits})
	}
	return nil
}

// findHaltCauses returns none if so many commits have arrived since the halt that its record was dropped.
func findHaltCauses(records []Record, s status.Status) []cause.Commit {
	// A commit that arrives during the halt gets a record too, although its rollout cannot begin.
	began := s.Operation.Halt.Since
	for _, record := range records {
		if !began.IsZero() && record.Created.Truncate(time.Second).After(began) { // a tag stores whole seconds
			continue
		}
		if record.Maintenance || record.State == Succeeded {
			return nil
		}

		// This rollout was handed over before the failure showed. It may itself have only continued the one that is at fault.
		if record.State != Halted && !record.Started.IsZero() {
			record.State = Halted
			record.setHaltCauses(s)
		}
		if record.State == Halted {
			waits := func(commit cause.Commit) bool { return slices.Contains(s.Reconcile.Change.Waiting, commit.Hash) }
			return slices.DeleteFunc(record.Causes(), waits)
		}
	}
	return nil
}

// findDamageCauses returns the head itself if no record says what was applied at it.
func findDamageCauses(records []Record, head string) []cause.Commit {
	for _, record := range records {
		if slices.Contains(record.AppliedAt, head) {
			return record.findCauses(cause.Damage())
		}
	}
	return []cause.Commit{{Hash: head}}
}

// An Account says what has become of a cluster's recent commits.
type Account struct {
	// Applied has the commits of the last rollout that has succeeded, unless another one has begun since. AppliedAt is when it did.
	Applied   []changelog.Commit
	AppliedAt time.Time
	// Ahead has the commits that were applied while others still wait, or are still being applied.
	Ahead []string
	// Unfinished has the commits that are being applied or that wait, in that order.
	Unfinished []changelog.Commit
	// Damaging has the commits that damage has followed.
	Damaging []string
}

// Account returns what has become of the commits that have led to the manifests with a digest. damagedAt is the head at which the
// change was applied that damage has followed, or empty.
func (t *Tracker) Account(cluster, digest, damagedAt string) (account Account) {
	records := t.Records(cluster)
	if damagedAt != "" {
		for _, commit := range findDamageCauses(records, damagedAt) {
			account.Damaging = append(account.Damaging, commit.Hash)
		}
	}
	if len(records) == 0 {
		return account
	}

	latest := records[0]
	if latest.State != Succeeded {
		account.Unfinished = slices.Clone(latest.Commits)
	}
	for _, commit := range latest.Line {
		if latest.Partial && slices.Contains(latest.Waiting, commit.Hash) {
			commit.SupersededBy = ""
			account.Unfinished = append(account.Unfinished, commit)
		}
	}

	// Manifests that have no plan yet may have taken back what the latest rollout has applied.
	if latest.Digest != digest {
		return account
	}
	account.Ahead = latest.listAhead()
	for _, record := range records[:min(len(records), 2)] {
		if record.State == Succeeded && (record.ID == latest.ID || record.Partial) {
			account.Applied, account.AppliedAt = record.Commits, record.Ended
			break
		}
	}
	return account
}

// FindLastChange returns the hash of the commit that has given a cluster the manifests with this digest. It returns "" if the
// records do not say.
func (t *Tracker) FindLastChange(cluster, digest string) string {
	records := t.Records(cluster)
	if len(records) == 0 || records[0].Digest != digest {
		return ""
	}

	// A rollout for maintenance has no commits.
	for _, record := range records {
		if line := record.listLine(); len(line) > 0 {
			return line[len(line)-1].Hash
		}
	}
	return records[0].Base
}
