// Package zoneloss computes the impact on a cluster of losing each of its availability zones.
//
// [Assess] is a pure function of a topology (the cluster's AWS resources), and [Regressions] compares two of its results. Both
// describe the layout, and assume that everything outside the lost zone is healthy.
package zoneloss

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// An Impact is what the loss of one zone costs.
type Impact struct {
	Zone string `json:"zone"`
	// Etcd is sorted by name.
	Etcd []Quorum `json:"etcd,omitempty"`
	// APIServers counts the instances that run an API server, and APIServersLeft those outside the zone.
	APIServers     int `json:"apiServers"`
	APIServersLeft int `json:"apiServersLeft"`
	// LosesLoadBalancer is set if the API's load balancer is only in this zone.
	LosesLoadBalancer bool `json:"losesLoadBalancer,omitempty"`
	// NATFor lists the other zones whose instances use a NAT gateway in this one.
	NATFor []string `json:"natFor,omitempty"`
	// Workers is the desired number of workers in the cluster, and WorkerPercent the zone's share of them.
	Workers       int `json:"workers"`
	WorkerPercent int `json:"workerPercent"`
	// WorkersLost is the most workers that the zone can have, if each group is spread as evenly as possible.
	WorkersLost int `json:"workersLost"`
	// Shortfall is how many workers are still missing once the groups in other zones have reached their maxSize.
	Shortfall int `json:"shortfall"`
}

// A Quorum counts the members of one etcd cluster that survive the loss of a zone. Kept is set if they are a majority.
type Quorum struct {
	Name    string `json:"name"`
	Members int    `json:"members"`
	Left    int    `json:"left"`
	Kept    bool   `json:"quorumKept"`
}

// margin is positive if the members that are left form a majority.
func (q Quorum) margin() int { return q.Left - q.Members/2 }

// Assess returns the impact of losing each zone that has a subnet, sorted by zone. desired has the desired capacity of each
// Auto Scaling group. It is clamped to the group's minimum and maximum, so a group that is missing from desired counts at its
// minimum.
func Assess(t topology.Topology, desired map[topology.Ref]int) (impacts []Impact) {
	zoneOf := map[topology.Ref]string{}
	for _, s := range topology.Of[topology.Subnet](t) {
		zoneOf[s.Ref()] = s.Zone
	}

	for _, zone := range slices.Compact(slices.Sorted(maps.Values(zoneOf))) {
		if zone == "" {
			continue
		}

		impact := Impact{
			Zone:              zone,
			Etcd:              assessEtcd(t, zone),
			LosesLoadBalancer: losesLoadBalancer(t, zoneOf, zone),
			NATFor:            zonesUsingNATIn(t, zoneOf, zone),
		}
		impact.countInstances(t, desired)
		impacts = append(impacts, impact)
	}
	return impacts
}

// assessEtcd returns what is left of each etcd cluster without the zone, sorted by name.
func assessEtcd(t topology.Topology, zone string) []Quorum {
	byName := map[string]Quorum{}
	for _, volume := range topology.EtcdVolumes(t) {
		quorum := byName[volume.EtcdCluster]
		quorum.Members++
		if volume.Zone != zone {
			quorum.Left++
		}
		byName[volume.EtcdCluster] = quorum
	}

	var all []Quorum
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		quorum := byName[name]
		quorum.Name = name
		quorum.Kept = quorum.margin() > 0
		all = append(all, quorum)
	}
	return all
}

// countInstances fills in the API server and worker figures. It assumes that each group is spread evenly over its zones, as
// Auto Scaling does.
func (i *Impact) countInstances(t topology.Topology, desired map[topology.Ref]int) {
	lostWorkers := 0.0
	capacityElsewhere := 0
	for _, group := range topology.Of[topology.AutoScalingGroup](t) {
		size := max(group.Min, min(desired[group.Ref()], group.Max))
		if group.Role == topology.ControlPlane {
			size = 1 // also while the cluster is stopped
		}

		lost := 0.0
		if slices.Contains(group.Zones, i.Zone) {
			lost = float64(size) / float64(len(group.Zones))
		}

		switch group.Role {
		case topology.ControlPlane, topology.APIServer:
			i.APIServers += size
			i.APIServersLeft += size - int(math.Ceil(lost))
		case topology.Worker:
			i.Workers += size
			lostWorkers += lost
			i.WorkersLost += int(math.Ceil(lost))
			if slices.ContainsFunc(group.Zones, func(zone string) bool { return zone != i.Zone }) {
				capacityElsewhere += group.Max
			}
		default: // a bastion serves neither the API nor workloads
		}
	}

	if i.Workers > 0 {
		i.WorkerPercent = int(math.Round(100 * lostWorkers / float64(i.Workers)))
		i.Shortfall = max(0, i.Workers-capacityElsewhere)
	}
}

// losesLoadBalancer reports whether all subnets of the API's load balancers are in the zone.
func losesLoadBalancer(t topology.Topology, zoneOf map[topology.Ref]string, zone string) bool {
	var subnets []topology.Ref
	for _, balancer := range topology.Of[topology.LoadBalancer](t) {
		if !strings.HasPrefix(balancer.Name, "api.") {
			continue
		}
		for _, mapping := range balancer.Subnets {
			subnets = append(subnets, mapping.Subnet)
		}
	}
	for _, balancer := range topology.Of[topology.ClassicELB](t) {
		if strings.HasPrefix(balancer.Name, "api.") {
			subnets = append(subnets, balancer.Subnets...)
		}
	}

	isInOtherZone := func(subnet topology.Ref) bool { return zoneOf[subnet] != zone }
	return len(subnets) > 0 && !slices.ContainsFunc(subnets, isInOtherZone)
}

// zonesUsingNATIn returns the other zones, sorted, whose instances route through a NAT gateway in the zone.
func zonesUsingNATIn(t topology.Topology, zoneOf map[topology.Ref]string, zone string) (zones []string) {
	var instanceSubnets []topology.Ref
	for _, g := range topology.Of[topology.AutoScalingGroup](t) {
		instanceSubnets = append(instanceSubnets, g.Subnets...)
	}

	targetsNATInZone := func(r topology.Route) bool {
		nat, found := topology.Find[topology.NATGateway](t, r.Target)
		return found && zoneOf[nat.Subnet] == zone
	}

	for _, table := range topology.Of[topology.RouteTable](t) {
		for _, subnet := range table.Subnets {
			other := zoneOf[subnet]
			isInOtherZone := other != zone && other != ""
			if isInOtherZone && slices.Contains(instanceSubnets, subnet) && slices.ContainsFunc(table.Routes, targetsNATInZone) {
				zones = append(zones, other)
			}
		}
	}

	slices.Sort(zones)
	return slices.Compact(zones)
}

// LosesQuorum reports whether any etcd cluster loses its quorum.
func (i Impact) LosesQuorum() bool {
	return slices.ContainsFunc(i.Etcd, func(q Quorum) bool { return !q.Kept })
}

// LosesAPI reports whether no API endpoint is left.
func (i Impact) LosesAPI() bool {
	return i.LosesLoadBalancer || (i.APIServers > 0 && i.APIServersLeft == 0)
}

// Columns returns the column headings for [Impact.Cells].
func Columns() []string {
	return []string{"etcd quorum", "API endpoints", "NAT lost in", "Workers lost", "Other zones can replace them"}
}

// Cells returns the impact as a table row, without the leading cell for the zone.
func (i Impact) Cells() []string {
	quorum := "-"
	api := fmt.Sprintf("%d of %d left", i.APIServersLeft, i.APIServers)
	nat := "-"
	growth := "yes"

	if len(i.Etcd) > 0 {
		worst := slices.MinFunc(i.Etcd, func(a, b Quorum) int { return a.margin() - b.margin() })
		quorum = "kept"
		if !worst.Kept {
			quorum = "lost"
		}
		quorum += fmt.Sprintf(" (%d of %d)", worst.Left, worst.Members)
	}
	if i.LosesLoadBalancer {
		api = "no load balancer left"
	}
	if len(i.NATFor) > 0 {
		nat = strings.Join(i.NATFor, ", ")
	}
	if i.Shortfall > 0 {
		growth = fmt.Sprintf("no, %d short at maxSize", i.Shortfall)
	}

	return []string{quorum, api, nat, fmt.Sprintf("up to %d of %d", i.WorkersLost, i.Workers), growth}
}

// shareTolerance is by how many percentage points a zone's share of the workers may exceed the previous largest share without
// being a regression. Ordinary scaling causes smaller shifts.
const shareTolerance = 10

// Regressions returns one sentence on how a change makes zone loss worse. It returns "" if nothing gets worse, or if there was
// no cluster before.
func Regressions(before, after []Impact) string {
	if len(before) == 0 || len(before[0].Etcd) == 0 {
		return ""
	}

	largestShare := 0
	for _, impact := range before {
		largestShare = max(largestShare, impact.WorkerPercent)
	}

	// Zones with the same regressions share one phrase.
	var effects []string
	zonesByEffect := map[string][]string{}
	for _, impact := range after {
		regressions := impact.regressionsSince(findImpact(before, impact.Zone), largestShare)
		if len(regressions) == 0 {
			continue
		}

		effect := strings.Join(regressions, ", ")
		if !slices.Contains(effects, effect) {
			effects = append(effects, effect)
		}
		zonesByEffect[effect] = append(zonesByEffect[effect], impact.Zone)
	}
	if len(effects) == 0 {
		return ""
	}

	var phrases []string
	for _, effect := range effects {
		phrases = append(phrases, "losing "+strings.Join(zonesByEffect[effect], " or ")+" would "+effect)
	}
	return "after this change, " + strings.Join(phrases, "; ")
}

// findImpact returns the impact of losing a zone. Losing one that the cluster does not use costs nothing. impacts must not be empty.
func findImpact(impacts []Impact, zone string) Impact {
	for _, impact := range impacts {
		if impact.Zone == zone {
			return impact
		}
	}
	return Impact{Workers: impacts[0].Workers}
}

// regressionsSince returns a phrase for each way in which the impact is worse than it was. largestShare is the largest
// WorkerPercent of any zone before the change.
func (i Impact) regressionsSince(was Impact, largestShare int) (effects []string) {
	if i.LosesQuorum() && !was.LosesQuorum() {
		effects = append(effects, "cost etcd its quorum")
	}
	if i.LosesAPI() && !was.LosesAPI() {
		effects = append(effects, "leave no API endpoint")
	}
	if slices.ContainsFunc(i.NATFor, func(zone string) bool { return !slices.Contains(was.NATFor, zone) }) {
		effects = append(effects, "cut "+strings.Join(i.NATFor, " and ")+" off from NAT")
	}
	if was.Workers > 0 && i.WorkerPercent > largestShare+shareTolerance {
		effects = append(effects, fmt.Sprintf("take %d%% of the workers (now %d%%)", i.WorkerPercent, was.WorkerPercent))
	}
	if was.Workers > 0 && i.Shortfall > 0 && was.Shortfall == 0 {
		effects = append(effects, "leave "+printable.Count(i.Shortfall, "worker")+" that the other zones cannot replace")
	}
	return effects
}
