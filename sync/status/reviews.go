package status

import "github.com/quorate/quorate/condition"

// ReviewsName takes the place of the cluster name in notifications about reviews. A cluster's name always contains a dot.
const ReviewsName = "reviews"

// OfReviews returns a status for the reviews of pull requests, so that their failure and recovery are notified like a cluster's.
// problem is zero if they work. The status has no health and no commit.
func OfReviews(problem condition.Condition) Status {
	if !problem.IsSet() {
		return Status{Name: ReviewsName, Sync: Synced, Applied: true}
	}
	return Status{Name: ReviewsName, Sync: Failed, Conditions: []condition.Condition{problem}}
}
