package review

import (
	"slices"
	"time"
)

// A failed review is retried after firstRetry. The delay doubles up to maxRetry, as it does for clusters.
const (
	firstRetry = time.Second
	maxRetry   = 10 * time.Minute
)

// A workItem names a pull request or the ref of a merge group.
type workItem struct {
	number     int
	mergeGroup string
}

// pollItem asks for the pull requests to be listed.
var pollItem = workItem{}

// urgentFirst is the order of the work queue: urgent items, and otherwise the oldest. It implements the Queue of workqueue.
type urgentFirst struct {
	items []workItem
	// isUrgent is called with the work queue locked.
	isUrgent func(workItem) bool
}

// Touch does nothing, because Pop finds out which items are urgent.
func (q *urgentFirst) Touch(workItem) {}

func (q *urgentFirst) Push(item workItem) { q.items = append(q.items, item) }

func (q *urgentFirst) Len() int { return len(q.items) }

func (q *urgentFirst) Pop() workItem {
	// If nothing is urgent, the oldest item goes first.
	firstUrgent := slices.IndexFunc(q.items, q.isUrgent)
	i := max(firstUrgent, 0)

	item := q.items[i]
	q.items = slices.Delete(q.items, i, i+1)
	return item
}
