package pace

import (
	"math"
	"time"
)

// A Forecast is what [Share] is expected to do with some groups.
type Forecast struct {
	// Surges has the largest surge of each group. Drains is how many nodes may lose their pods at once.
	Surges []int
	Drains int
	// Batches counts the rounds of drains.
	Batches int
	Took    time.Duration
}

// An Outlook is a group before its rollout.
type Outlook struct {
	// Old counts the nodes to replace, of Size. Room is as in [Member].
	Size, Old, Room int
	// Each is how long the replacement of one node takes, and Deregistration how long its connections take to leave it before that.
	Each, Deregistration time.Duration
}

// drainTime is about how long a batch takes to move its pods. It is from make bench ONLY=large.
const drainTime = time.Minute

// Estimate returns the forecast for groups that roll together.
func Estimate(groups []Outlook) (forecast Forecast) {
	members := make([]Member, len(groups))
	var boot, deregistration time.Duration
	size, old := 0, 0
	for i, group := range groups {
		members[i] = Member{Room: group.Room, Group: Group{Desired: group.Size, Instances: make([]Instance, group.Old)}}
		for j := range group.Old {
			members[i].Instances[j].Old = true
		}

		size += group.Size
		old += group.Old
		boot = max(boot, group.Each-drainTime)
		deregistration = max(deregistration, group.Deregistration)
	}

	forecast.Surges = shareRoom(members)
	forecast.Drains = max(1, Quarter(size))
	surge := 0
	for _, count := range forecast.Surges {
		surge += count
	}

	// The first node boots and goes alone. The others need a second boot, and with little room one for each surge.
	rest := old - 1
	forecast.Batches = 1 + divideUp(rest, min(forecast.Drains, max(1, surge)))
	byBoots := time.Duration(1+divideUp(rest, max(1, surge))) * (boot + drainTime)

	// A round waits for a trial if the one before it has brought a workload that had not moved yet. The larger the cluster, the longer
	// that lasts: in make bench ONLY=large, about one round more for four times the workers.
	rounds := divideUp(old, trialLimit(size, true)) - 1
	trials := min(float64(rounds), math.Log2(float64(max(1, size)))/2)
	byTrials := 2*boot + time.Duration(1+rounds)*drainTime + time.Duration(trials*float64(TrialTime-drainTime))

	forecast.Took = byBoots + deregistration
	if rounds > 0 {
		forecast.Took = max(byBoots, byTrials) + deregistration
	}
	return forecast
}

func divideUp(count, size int) int { return (count + size - 1) / size }
