package review

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

const (
	// maxListedFailures is how many pull requests a notification names.
	maxListedFailures = 5
	// maxFailureLength bounds the error in a notification, in characters. It can quote a pull request.
	maxFailureLength = 400
)

// reportHealth tells the [Publisher] whether pull requests can be reviewed. listErr is why they could not be listed, or nil.
func (s *Service) reportHealth(ctx context.Context, listErr error) {
	if ctx.Err() != nil {
		return
	}

	maps.DeleteFunc(s.outcomes, func(number int, _ error) bool {
		_, isOpen := s.open[number]
		return !isOpen
	})
	if listErr == nil && len(s.outcomes) == len(s.open) {
		s.hasCaughtUp = true
	}

	// After a restart nothing has failed yet, which must not be taken for a recovery.
	problem := describeFailures(listErr, s.collectFailures())
	if problem.IsSet() || s.hasCaughtUp {
		s.cfg.Publisher.SetReviewHealth(ctx, problem)
	}
}

// collectFailures returns, by number, why a pull request could not be reviewed or why the result has not reached the Git host.
func (s *Service) collectFailures() map[int]error {
	unposted := s.cfg.Statuses.FailedMergeChecks()

	failures := map[int]error{}
	for number, pr := range s.open {
		if err := cmp.Or(s.outcomes[number], s.pipelines.checks[number].err, unposted[pr.Head]); err != nil {
			failures[number] = err
		}
	}
	for _, group := range s.mergeGroups {
		if err := cmp.Or(group.failure, unposted[group.listed.Head]); err != nil {
			failures[group.listed.Number] = err
		}
	}
	return failures
}

// describeFailures returns the condition for the failures of pull requests, or the zero condition if there are none.
func describeFailures(listErr error, failures map[int]error) condition.Condition {
	// Without a list, what is known about each pull request is out of date.
	if listErr != nil {
		return condition.Of(condition.ReviewsStopped, "why", listErr)
	}
	if len(failures) == 0 {
		return condition.Condition{}
	}

	numbers := slices.Sorted(maps.Keys(failures))
	slices.Reverse(numbers)
	var names []string
	for _, number := range numbers {
		names = append(names, fmt.Sprintf("#%d", number))
	}

	// The newest pull request is the subject, so that an old one which is left failing does not hide it.
	problem := condition.Of(condition.ReviewFailing,
		"pulls", printable.JoinFirst(names, maxListedFailures, ", "),
		"why", printable.Shorten(failures[numbers[0]].Error(), maxFailureLength),
	)
	problem.About = names[0]
	return problem
}

// findReviewFailure returns what an operator must know about a review that ended with err, or nil. pull may be nil.
func findReviewFailure(pull *pullState, err error) error {
	if err != nil {
		return err
	}
	if pull == nil {
		return nil
	}

	// Any other plan may have failed because of its manifests, and its status tells the author.
	for _, name := range slices.Sorted(maps.Keys(pull.plans)) {
		if plan := pull.plans[name]; plan.retry && plan.why.Is(accessFailures...) {
			return fmt.Errorf("plan %s: %s", name, plan.why.Cause())
		}
	}
	return nil
}

// accessFailures say that the service cannot read AWS. Pull requests can have a role of their own, so no cluster may report that.
var accessFailures = []condition.MessageID{
	condition.AccessDenied, condition.CredentialsFailed, condition.CredentialsMissing, condition.CredentialsRefused,
}
