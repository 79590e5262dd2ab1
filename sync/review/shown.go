package review

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

const (
	// maxMergedPlans is how many merged pull requests keep their record, for the check of their merge and the audit log.
	maxMergedPlans = 200
	// maxEarlierHeads is how many pushes an approval can outlast.
	maxEarlierHeads = 50
)

// ShownPlans records what the plan comment of each open pull request shows, and which reviews are older than that.
//
// A review names only a head, but what the merge of that head does changes with the base branch. For example:
//
//  1. Pull request #7 ends the pause of prod. Only a tag is pending there, and Ann approves at 10:00.
//  2. At 11:00, another merge removes an instance group from prod. The head of #7 is the same, but it now releases a deletion.
//  3. The Git host still lists Ann's approval of that head, although she has never seen the deletion.
//
// So when the comment first shows "prod: destructive", the record notes that Ann's latest review is that of 10:00. Only a later one
// counts for that subject.
//
// The record is not kept in the comment, because any user with write access can edit that. If it is lost, the reviewers of
// open pull requests must approve again. It is safe for concurrent use.
type ShownPlans struct {
	doc *state.Document

	mu    sync.Mutex
	plans map[int]shownPlan // by pull request number
}

// A shownPlan is what the plan comment shows for one head.
type shownPlan struct {
	Head string `json:"head"`
	Base string `json:"base"`
	// Difference is the result of [digestDifference]. All approvals end when it changes.
	Difference string                         `json:"difference,omitempty"`
	Subjects   map[rules.Subject]priorReviews `json:"subjects,omitempty"`
	// EarlierHeads were shown with the same Difference, oldest first. A review of one of them is a review of Head.
	EarlierHeads []string `json:"earlierHeads,omitempty"`
	// Edits is [pullImpact.edits]. It differs from Difference while the branch has commits that are not authorized.
	Edits map[string]string `json:"edits,omitempty"`
	// Ended has Subjects and EarlierHeads once the difference has reached the branch. They then count only for that merge.
	Ended endedPlan `json:"ended,omitzero"`

	// Authorizers are those who have counted for the merge. They may have approved after the last review.
	Authorizers []string `json:"authorizers,omitempty"`
	// Approvers are those who have counted for Head. It is nil if no approval was needed.
	Approvers []string `json:"approvers,omitzero"`
	// Merged is when the pull request was found merged, or zero.
	Merged time.Time `json:"merged,omitzero"`
}

type endedPlan struct {
	Subjects     map[rules.Subject]priorReviews `json:"subjects,omitempty"`
	EarlierHeads []string                       `json:"earlierHeads,omitempty"`
}

// priorReviews has the time of each user's latest review from before a subject was shown. All times are the Git host's, so no two
// clocks are compared.
type priorReviews map[string]time.Time

// OpenShownPlans reads the record from doc, where it also saves its changes.
func OpenShownPlans(doc *state.Document) *ShownPlans {
	s := &ShownPlans{doc: doc, plans: map[int]shownPlan{}}
	state.Load(doc, &s.plans)
	return s
}

// NoShownPlans returns the record of a command, which has shown no plan, and saves nothing.
func NoShownPlans() *ShownPlans { return &ShownPlans{plans: map[int]shownPlan{}} }

// carryOver returns what still holds of a record, now that the pull request is pr and its merge makes that difference.
func (p shownPlan) carryOver(pr host.PullRequest, difference string) shownPlan {
	if p.Base != pr.Base || p.Difference != difference {
		return shownPlan{Head: pr.Head, Base: pr.Base, Difference: difference}
	}

	if p.Head != pr.Head {
		heads := slices.Concat(p.EarlierHeads, []string{p.Head})
		p.EarlierHeads = heads[max(0, len(heads)-maxEarlierHeads):]
		p.Head = pr.Head
	}
	return p
}

// withEdits returns what still holds of a record if the merge releases these edits. A record of an earlier release has none.
func (p shownPlan) withEdits(edits map[string]string) shownPlan {
	if len(p.Edits) > 0 && !maps.Equal(p.Edits, edits) {
		p = shownPlan{Head: p.Head, Base: p.Base, Difference: p.Difference}
	}
	p.Edits = edits
	return p
}

// beforeMerge returns the record as it was when its difference reached the branch.
func (p shownPlan) beforeMerge() shownPlan {
	if len(p.Subjects) == 0 {
		p.Subjects, p.EarlierHeads = p.Ended.Subjects, p.Ended.EarlierHeads
	}
	return p
}

// withSubjects returns the record for a comment that has exactly these subjects. reviews must have been read before it was written.
func (p shownPlan) withSubjects(subjects []rules.Subject, reviews []host.Review) shownPlan {
	current := priorReviews{}
	for _, review := range reviews {
		current[review.Author] = review.At
	}

	before := p.Subjects
	p.Subjects = map[rules.Subject]priorReviews{}
	for _, subject := range subjects {
		prior, wasShown := before[subject]
		if !wasShown {
			prior = current
		}
		p.Subjects[subject] = prior
	}
	return p
}

// carryToHead returns the review as one of the current head, if it is of an earlier one with the same difference.
func (p shownPlan) carryToHead(review host.Review) host.Review {
	if slices.Contains(p.EarlierHeads, review.Commit) {
		review.Commit = p.Head
	}
	return review
}

// find returns the record of a pull request, which must not be modified, or the zero value.
func (s *ShownPlans) find(number int) shownPlan {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plans[number]
}

// seenBy returns the subjects that have been shown since before a review.
func (p shownPlan) seenBy(review host.Review) []rules.Subject {
	var seen []rules.Subject
	for subject, prior := range p.Subjects {
		// An older GitLab may not say when a review was given.
		if earlier, hadReviewed := prior[review.Author]; !hadReviewed || review.At.After(earlier) {
			seen = append(seen, subject)
		}
	}
	return seen
}

// Approvers returns those whose approvals have counted for a merged pull request. It returns false if it needed none, or is unknown.
func (s *ShownPlans) Approvers(pr host.PullRequest) ([]string, bool) {
	shown := s.find(pr.Number)
	if len(shown.Authorizers) > 0 {
		return shown.Authorizers, true
	}
	return shown.Approvers, shown.Approvers != nil && shown.Head == pr.Head
}

// listShowing returns the numbers of the pull requests whose comment has shown a difference of a cluster or of the rules, newest first.
func (s *ShownPlans) listShowing(key, digest string) (numbers []int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, number := range slices.Backward(slices.Sorted(maps.Keys(s.plans))) {
		if s.plans[number].Edits[key] == digest {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// addAuthorizers records whose approvals have counted for a merge.
func (s *ShownPlans) addAuthorizers(pr host.PullRequest, names []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	shown, isKnown := s.plans[pr.Number]
	if !isKnown {
		shown = shownPlan{Head: pr.Head, Base: pr.Base, Merged: time.Now()}
	}
	shown.Authorizers = slices.Compact(slices.Sorted(slices.Values(slices.Concat(shown.Authorizers, names))))
	return s.saveLocked(pr.Number, shown)
}

// listUnmerged returns the records of the pull requests that are not known to be merged, by number.
func (s *ShownPlans) listUnmerged() map[int]shownPlan {
	s.mu.Lock()
	defer s.mu.Unlock()

	unmerged := maps.Clone(s.plans)
	maps.DeleteFunc(unmerged, func(_ int, shown shownPlan) bool { return !shown.Merged.IsZero() })
	return unmerged
}

// endApprovals makes the reviews so far count for nothing more. merged is [shownPlan.Merged].
func (s *ShownPlans) endApprovals(number int, merged time.Time) error {
	shown := s.find(number).beforeMerge()
	shown.Ended = endedPlan{Subjects: shown.Subjects, EarlierHeads: shown.EarlierHeads}
	shown.Subjects = nil
	shown.EarlierHeads = nil
	shown.Merged = merged
	return s.save(number, shown)
}

// save replaces the record of a pull request. One without a head is deleted.
func (s *ShownPlans) save(number int, shown shownPlan) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	// A review that began before the merge does not know them.
	if earlier := s.plans[number]; earlier.Head == shown.Head {
		shown.Authorizers = earlier.Authorizers
	}
	return s.saveLocked(number, shown)
}

func (s *ShownPlans) saveLocked(number int, shown shownPlan) error {
	s.plans[number] = shown
	if shown.Head == "" {
		delete(s.plans, number)
	}

	merged := slices.DeleteFunc(slices.Collect(maps.Keys(s.plans)), func(n int) bool { return s.plans[n].Merged.IsZero() })
	if len(merged) > maxMergedPlans {
		delete(s.plans, slices.MinFunc(merged, func(a, b int) int { return s.plans[a].Merged.Compare(s.plans[b].Merged) }))
	}

	if s.doc == nil {
		return nil
	}
	if err := s.doc.Save(s.plans); err != nil {
		return fmt.Errorf("save the plans that reviewers were shown: %w", err)
	}
	return nil
}
