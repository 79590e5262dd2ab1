package awssim

import (
	"cmp"
	"slices"
	"strconv"
	"time"
)

// capacityByZone counts the instances that make up the group's capacity in each zone.
func (g *scalingGroup) capacityByZone() map[string]int {
	count := map[string]int{}
	for _, i := range g.Instances {
		if i.countsTowardCapacity() {
			count[i.Zone]++
		}
	}
	return count
}

// zoneToRebalanceInto returns the zone with the fewest instances, or "" if the group is balanced. A group is balanced if no zone
// has two or more instances more than another, and no instance is outside the group's zones.
func (g *scalingGroup) zoneToRebalanceInto(zones []string) string {
	count := g.capacityByZone()
	if len(zones) == 0 {
		return ""
	}
	fewest := slices.MinFunc(zones, func(a, b string) int { return cmp.Compare(count[a], count[b]) })
	for zone, n := range count {
		if n >= count[fewest]+2 || !slices.Contains(zones, zone) {
			return fewest
		}
	}
	return ""
}

// selectForScaleIn returns the instance to terminate when the group is too large, or nil if all instances are protected. The
// candidates are the instances outside the group's zones or, if there are none, those in the zone with the most instances. The
// group's termination policies choose among the candidates.
func (g *scalingGroup) selectForScaleIn(zones []string, now time.Time) *groupInstance {
	var candidates []*groupInstance
	for _, i := range g.Instances {
		if i.countsTowardCapacity() && !i.Protected {
			candidates = append(candidates, i)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	misplaced := slices.DeleteFunc(slices.Clone(candidates), func(i *groupInstance) bool { return slices.Contains(zones, i.Zone) })
	if len(misplaced) > 0 {
		candidates = misplaced
	} else {
		candidates = g.filterByFullestZone(candidates)
	}
	for _, policy := range g.Policies {
		candidates = g.filterByTerminationPolicy(policy, candidates, now)
	}
	return candidates[0]
}

// filterByFullestZone returns the candidates in the zone with the most instances.
func (g *scalingGroup) filterByFullestZone(candidates []*groupInstance) []*groupInstance {
	count := g.capacityByZone()
	return filterByMinRank(candidates, func(i *groupInstance) int { return -count[i.Zone] })
}

// filterByTerminationPolicy returns the candidates that a termination policy selects.
func (g *scalingGroup) filterByTerminationPolicy(policy string, candidates []*groupInstance, now time.Time) []*groupInstance {
	switch policy {
	case "OldestInstance":
		return filterByMinRank(candidates, func(i *groupInstance) int { return int(i.Launched.Unix()) })
	case "NewestInstance":
		return filterByMinRank(candidates, func(i *groupInstance) int { return -int(i.Launched.Unix()) })
	case "ClosestToNextInstanceHour":
		return filterByMinRank(candidates, func(i *groupInstance) int { return -int(now.Sub(i.Launched) % time.Hour / time.Second) })
	case "OldestLaunchTemplate":
		return filterByMinRank(candidates, g.templateRank)
	case "Default":
		return g.filterByTerminationPolicy("ClosestToNextInstanceHour", g.filterByTerminationPolicy("OldestLaunchTemplate", candidates, now), now)
	default: // allocation strategies and launch configurations have no effect here
		return candidates
	}
}

// templateRank ranks an instance by its launch template version, oldest first. An instance from a template other than the group's
// ranks as oldest.
func (g *scalingGroup) templateRank(i *groupInstance) int {
	if i.Template.ID != g.Template.ID {
		return -1
	}
	n, _ := strconv.Atoi(i.Template.Version)
	return n
}

// filterByMinRank returns the elements with the smallest rank, in their original order.
func filterByMinRank[T any](list []T, rank func(T) int) []T {
	var kept []T
	for _, v := range list {
		if len(kept) > 0 && rank(v) < rank(kept[0]) {
			kept = nil
		}
		if len(kept) == 0 || rank(v) == rank(kept[0]) {
			kept = append(kept, v)
		}
	}
	return kept
}

// sortSubnetsByLoad sorts subnets by the number of instances in their zone, then in the subnet itself, fewest first. Ties keep
// their order.
func (g *scalingGroup) sortSubnetsByLoad(subnets []string, zoneOf func(string) string) []string {
	zones, own := g.capacityByZone(), map[string]int{}
	for _, i := range g.Instances {
		if i.countsTowardCapacity() {
			own[i.SubnetID]++
		}
	}
	return slices.SortedStableFunc(slices.Values(subnets), func(a, b string) int {
		return cmp.Or(cmp.Compare(zones[zoneOf(a)], zones[zoneOf(b)]), cmp.Compare(own[a], own[b]))
	})
}
