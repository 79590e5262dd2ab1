package review

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state"
)

// ShownPlans records what the plan comment of each open pull request shows, and which reviews are older than that. A review names
// only a head, but the plan of that head changes with the base branch and with AWS.
//
// The record is not kept in the comment, because any user with write access can edit that. If it is lost, reviewers must approve
// again. It is not safe for concurrent use.
type ShownPlans struct {
	doc   *state.Document
	plans map[int]shownPlan // by pull request number
	// unlisted are the pull requests that the last listing lacked.
	unlisted map[int]bool
}

// A shownPlan is what the plan comment shows for one head.
type shownPlan struct {
	Head     string                         `json:"head"`
	Base     string                         `json:"base"`
	Subjects map[rules.Subject]priorReviews `json:"subjects"`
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

// record notes that the comment now shows exactly these subjects. reviews must have been read before the comment was written.
func (s *ShownPlans) record(pr host.PullRequest, subjects []rules.Subject, reviews []host.Review) error {
	current := priorReviews{}
	for _, review := range reviews {
		current[review.Author] = review.At
	}

	before := s.subjectsOf(pr)
	after := map[rules.Subject]priorReviews{}
	for _, subject := range subjects {
		prior, wasShown := before[subject]
		if !wasShown {
			prior = current
		}
		after[subject] = prior
	}

	if len(after) == 0 {
		delete(s.plans, pr.Number)
	} else {
		s.plans[pr.Number] = shownPlan{Head: pr.Head, Base: pr.Base, Subjects: after}
	}
	return s.save()
}

// seenBy returns the subjects that have been shown since before a review.
func (s *ShownPlans) seenBy(pr host.PullRequest, review host.Review) []rules.Subject {
	var seen []rules.Subject
	for subject, prior := range s.subjectsOf(pr) {
		if review.At.After(prior[review.Author]) {
			seen = append(seen, subject)
		}
	}
	return seen
}

// subjectsOf returns what the comment shows for the current head and base of a pull request, or nil.
func (s *ShownPlans) subjectsOf(pr host.PullRequest) map[rules.Subject]priorReviews {
	shown := s.plans[pr.Number]
	if shown.Head != pr.Head || shown.Base != pr.Base {
		return nil
	}
	return shown.Subjects
}

// prune forgets the pull requests that were closed or got another base. open lists those into all branches.
func (s *ShownPlans) prune(open []host.PullRequest) error {
	count := len(s.plans)
	unlisted := map[int]bool{}

	maps.DeleteFunc(s.plans, func(number int, shown shownPlan) bool {
		if i := slices.IndexFunc(open, func(pr host.PullRequest) bool { return pr.Number == number }); i >= 0 {
			return open[i].Base != shown.Base
		}

		// One listing can skip an open pull request, if another is closed between two of its pages.
		unlisted[number] = true
		return s.unlisted[number]
	})
	s.unlisted = unlisted

	if len(s.plans) == count {
		return nil
	}
	return s.save()
}

func (s *ShownPlans) save() error {
	if err := s.doc.Save(s.plans); err != nil {
		return fmt.Errorf("save the plans that reviewers were shown: %w", err)
	}
	return nil
}
