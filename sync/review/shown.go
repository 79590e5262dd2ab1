package review

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

// maxClosedPlans is how many closed pull requests keep their earlier heads, for the audit records of their rollouts.
const maxClosedPlans = 200

// ShownPlans records what the plan comment of each open pull request shows, and which reviews are older than that. A review names
// only a head, but the plan of that head changes with the base branch and with AWS.
//
// The record is not kept in the comment, because any user with write access can edit that. If it is lost, reviewers must approve
// again. It is safe for concurrent use.
type ShownPlans struct {
	doc *state.Document

	mu    sync.Mutex
	plans map[int]shownPlan // by pull request number
	// unlisted are the pull requests that the last listing lacked.
	unlisted map[int]bool
}

// A shownPlan is what the plan comment shows for one head.
type shownPlan struct {
	Head     string                         `json:"head"`
	Base     string                         `json:"base"`
	Subjects map[rules.Subject]priorReviews `json:"subjects"`

	// Files is the result of [digestChangedFiles] for the merge of Head.
	Files string `json:"files,omitempty"`
	// EarlierHeads were shown with the same Files, oldest first. A review of one of them is a review of Head.
	EarlierHeads []string `json:"earlierHeads,omitempty"`
	// Closed is when the pull request was found closed or merged. It has no Subjects from then on.
	Closed time.Time `json:"closed,omitzero"`
}

// priorReviews has the time of each user's latest review from before a subject was shown. All times are the Git host's, so no two
// clocks are compared.
type priorReviews map[string]time.Time

// OpenShownPlans reads the record from doc, where it also saves its changes.
func OpenShownPlans(doc *state.Document) (*ShownPlans, error) {
	s := &ShownPlans{doc: doc, plans: map[int]shownPlan{}}
	if err := doc.Load(&s.plans); err != nil {
		return nil, fmt.Errorf("load the plans that reviewers were shown: %w", err)
	}
	return s, nil
}

// record notes that the comment now shows exactly these subjects, for the files with that digest. reviews must have been read
// before the comment was written.
func (s *ShownPlans) record(pr host.PullRequest, files string, subjects []rules.Subject, reviews []host.Review) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	current := priorReviews{}
	for _, review := range reviews {
		current[review.Author] = review.At
	}

	shown := s.plans[pr.Number].follow(pr, files)
	after := map[rules.Subject]priorReviews{}
	for _, subject := range subjects {
		prior, wasShown := shown.Subjects[subject]
		if !wasShown {
			prior = current
		}
		after[subject] = prior
	}
	shown.Subjects = after

	if shown.Files == "" {
		delete(s.plans, pr.Number)
	} else {
		s.plans[pr.Number] = shown
	}
	return s.save()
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
		if review.At.After(prior[review.Author]) {
			seen = append(seen, subject)
		}
	}
	return seen
}

// prune ends the approvals of the pull requests that were closed or got another base. open lists those into all branches.
func (s *ShownPlans) prune(open []host.PullRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	changed := false
	unlisted := map[int]bool{}
	for number, shown := range s.plans {
		i := slices.IndexFunc(open, func(pr host.PullRequest) bool { return pr.Number == number })
		if i >= 0 && open[i].Base != shown.Base {
			delete(s.plans, number)
			changed = true
		}
		if i >= 0 || !shown.Closed.IsZero() {
			continue
		}

		// One listing can skip an open pull request, if another is closed between two of its pages.
		unlisted[number] = true
		if s.unlisted[number] {
			s.markClosed(number)
			changed = true
		}
	}
	s.unlisted = unlisted

	if !changed {
		return nil
	}
	return s.save()
}

// markClosed keeps only what is needed to name the approvers of a merged pull request. The caller holds s.mu.
func (s *ShownPlans) markClosed(number int) {
	shown := s.plans[number]
	if len(shown.EarlierHeads) == 0 {
		delete(s.plans, number)
		return
	}

	shown.Subjects = nil
	shown.Closed = time.Now()
	s.plans[number] = shown

	numbers := slices.Collect(maps.Keys(s.plans))
	closed := slices.DeleteFunc(numbers, func(n int) bool { return s.plans[n].Closed.IsZero() })
	if len(closed) > maxClosedPlans {
		oldest := slices.MinFunc(closed, func(a, b int) int { return s.plans[a].Closed.Compare(s.plans[b].Closed) })
		delete(s.plans, oldest)
	}
}

func (s *ShownPlans) save() error {
	if err := s.doc.Save(s.plans); err != nil {
		return fmt.Errorf("save the plans that reviewers were shown: %w", err)
	}
	return nil
}
