package pace

import "time"

// TrialTime is how long a workload must have run on a group's new nodes before a slow start trusts it to them.
const TrialTime = 5 * time.Minute

const (
	// growthFactor is how many instances a slow start may launch for each new one that works.
	growthFactor = 3
	// batchesPerGroup makes the largest batch a quarter of the group, which is the default maxSurge of a Deployment.
	batchesPerGroup = 4
	// smallestTrial lets a small group drain its second node while the pods of the first are on trial, as kops would.
	smallestTrial = 2
)

// SlowStartSurge returns the surge of a group whose manifests set no pace, once this many of its new instances work. room is how many
// the account and the subnets can spare. With 100 workers and enough room, it is 1, 3, 9 and then 25.
func SlowStartSurge(size, working, room int) int {
	return max(1, min(growthFactor*working, quarterOf(size), room))
}

// TrialLimit returns how many nodes of a group may lose their pods while one workload is on trial. Until any has passed, nothing is
// known of the new nodes, so the quarter is rounded down.
func TrialLimit(size int, hasAnyPassed bool) int {
	if hasAnyPassed {
		return max(smallestTrial, quarterOf(size))
	}
	return max(smallestTrial, size/batchesPerGroup)
}

// quarterOf rounds up, as kops does for maxSurge: 25%.
func quarterOf(size int) int { return (size + batchesPerGroup - 1) / batchesPerGroup }
