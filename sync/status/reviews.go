package status

import "github.com/quorate/quorate/internal/condition"

// These take the place of the cluster name in notifications about reviews, and in notifications and audit records about the whole
// repository. A cluster's name always contains a dot.
const (
	ReviewsName    = "reviews"
	RepositoryName = "repository"
)

// OfReviews returns a status for the reviews of pull requests, so that their failure and recovery are notified like a cluster's.
// problem is zero if they work. The status has no health and no commit.
func OfReviews(problem condition.Condition) Status {
	if !problem.IsSet() {
		return Status{Name: ReviewsName, Sync: Synced, Applied: true}
	}
	return Status{Name: ReviewsName, Sync: Failed, Conditions: []condition.Condition{problem}}
}
