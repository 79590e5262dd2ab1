// Package zoneloss answers: what would the loss of each availability zone cost this cluster?
//
// [Assess] is a pure function of a topology, and [Regressions] compares two of its results. Both describe the layout, and
// assume that everything outside the lost zone is healthy.
package zoneloss

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// An Impact is what the loss of one zone costs.
type Impact struct {
	Zone string `json:"zone"`
	// Etcd is sorted by name.
	Etcd []Quorum `json:"etcd,omitempty"`
	// APIServers counts the instances that run one, and APIServersLeft those that are outside the zone.
	APIServers     int `json:"apiServers"`
	APIServersLeft int `json:"apiServersLeft"`
	// LosesLoadBalancer is set if the API's load balancer is only in this zone.
	LosesLoadBalancer bool `json:"losesLoadBalancer,omitempty"`
	// NATFor lists the other zones whose instances use a NAT gateway in this one.
	NATFor []string `json:"natFor,omitempty"`
	// Workers is the desired number of workers in the cluster, and WorkerPercent the zone's share of them.
	Workers       int `json:"workers"`
	WorkerPercent int `json:"workerPercent"`
	// Shortfall is how many workers are still missing once the groups in other zones have reached their maxSize.
	Shortfall int `json:"shortfall"`
}

// A Quorum is what is left of an etcd cluster.
type Quorum struct {
	Name    string `json:"name"`
	Members int    `json:"members"`
	Left    int    `json:"left"`
	Kept    bool   `json:"quorumKept"`
}

// Assess returns an impact for each zone that has a subnet, sorted by zone. desired has the desired capacity of groups. It is
// kept within each group's bounds, so a group that is not in it counts at its minimum.
func Assess(t topology.Topology, desired map[topology.Ref]int) (impacts []Impact) {
	zoneOf := map[topology.Ref]string{}
	for _, s := range topology.Of[topology.Subnet](t) {
		zoneOf[s.Ref()] = s.Zone
	}
	for _, zone := range slices.Compact(slices.Sorted(maps.Values(zoneOf))) {
		if zone == "" {
			continue
		}
		i := Impact{Zone: zone, Etcd: assessEtcd(t, zone), LosesLoadBalancer: losesLoadBalancer(t, zoneOf, zone), NATFor: natDependents(t, zoneOf, zone)}
		i.countInstances(t, desired)
		impacts = append(impacts, i)
	}
	return impacts
}

func assessEtcd(t topology.Topology, zone string) (all []Quorum) {
	byName := map[string]Quorum{}
	for _, v := range topology.EtcdVolumes(t) {
		q := byName[v.EtcdCluster]
		if q.Members++; v.Zone != zone {
			q.Left++
		}
		byName[v.EtcdCluster] = q
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		q := byName[name]
		q.Name = name
		q.Kept = q.Left > q.Members/2
		all = append(all, q)
	}
	return all
}

// countInstances spreads each group evenly over its zones, as Auto Scaling does.
func (i *Impact) countInstances(t topology.Topology, desired map[topology.Ref]int) {
	lostWorkers := 0.0
	room := 0
	for _, g := range topology.Of[topology.AutoScalingGroup](t) {
		size := max(g.Min, min(desired[g.Ref()], g.Max))
		lost := 0.0
		if g.Role == topology.ControlPlane {
			size = 1 // also while the cluster is stopped
		}
		if slices.Contains(g.Zones, i.Zone) {
			lost = float64(size) / float64(len(g.Zones))
		}
		switch g.Role {
		case topology.ControlPlane, topology.APIServer:
			i.APIServers += size
			i.APIServersLeft += size - int(math.Ceil(lost))
		case topology.Worker:
			i.Workers += size
			lostWorkers += lost
			if slices.ContainsFunc(g.Zones, func(zone string) bool { return zone != i.Zone }) {
				room += g.Max
			}
		default:
		}
	}
	if i.Workers > 0 {
		i.WorkerPercent = int(math.Round(100 * lostWorkers / float64(i.Workers)))
		i.Shortfall = max(0, i.Workers-room)
	}
}

func losesLoadBalancer(t topology.Topology, zoneOf map[topology.Ref]string, zone string) bool {
	var subnets []topology.Ref
	for _, b := range topology.Of[topology.LoadBalancer](t) {
		for _, s := range b.Subnets {
			if strings.HasPrefix(b.Name, "api.") {
				subnets = append(subnets, s.Subnet)
			}
		}
	}
	for _, b := range topology.Of[topology.ClassicELB](t) {
		if strings.HasPrefix(b.Name, "api.") {
			subnets = append(subnets, b.Subnets...)
		}
	}
	return len(subnets) > 0 && !slices.ContainsFunc(subnets, func(s topology.Ref) bool { return zoneOf[s] != zone })
}

func natDependents(t topology.Topology, zoneOf map[topology.Ref]string, zone string) (zones []string) {
	var used []topology.Ref
	for _, g := range topology.Of[topology.AutoScalingGroup](t) {
		used = append(used, g.Subnets...)
	}
	throughZone := func(r topology.Route) bool {
		nat, found := topology.Find[topology.NATGateway](t, r.Target)
		return found && zoneOf[nat.Subnet] == zone
	}
	for _, table := range topology.Of[topology.RouteTable](t) {
		for _, subnet := range table.Subnets {
			if other := zoneOf[subnet]; other != zone && other != "" && slices.Contains(used, subnet) && slices.ContainsFunc(table.Routes, throughZone) {
				zones = append(zones, other)
			}
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// LosesQuorum reports whether any etcd cluster does.
func (i Impact) LosesQuorum() bool {
	return slices.ContainsFunc(i.Etcd, func(q Quorum) bool { return !q.Kept })
}

// LosesAPI reports whether no API endpoint is left.
func (i Impact) LosesAPI() bool {
	return i.LosesLoadBalancer || i.APIServers > 0 && i.APIServersLeft == 0
}

// Columns are the titles of [Impact.Cells].
func Columns() []string {
	return []string{"etcd quorum", "API endpoints", "NAT lost in", "Workers lost", "Other zones can replace them"}
}

// Cells describe the impact in a table, after its zone.
func (i Impact) Cells() []string {
	quorum := "-"
	api := fmt.Sprintf("%d of %d left", i.APIServersLeft, i.APIServers)
	nat := "-"
	growth := "yes"
	if len(i.Etcd) > 0 {
		worst := slices.MinFunc(i.Etcd, func(a, b Quorum) int { return (a.Left - a.Members/2) - (b.Left - b.Members/2) })
		if quorum = "kept"; !worst.Kept {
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
	return []string{quorum, api, nat, fmt.Sprintf("%d%% of %d", i.WorkerPercent, i.Workers), growth}
}

// shareTolerance is in percentage points. Less than that comes with ordinary scaling.
const shareTolerance = 10

// Regressions says in one sentence what got worse; empty if nothing did, or if there was no cluster before.
func Regressions(before, after []Impact) string {
	if len(before) == 0 || len(before[0].Etcd) == 0 {
		return ""
	}
	largestShare := slices.MaxFunc(before, func(a, b Impact) int { return a.WorkerPercent - b.WorkerPercent }).WorkerPercent
	var texts []string
	zones := map[string][]string{}
	for _, now := range after {
		was := Impact{Workers: before[0].Workers}
		if i := slices.IndexFunc(before, func(b Impact) bool { return b.Zone == now.Zone }); i >= 0 {
			was = before[i]
		}
		if text := strings.Join(now.worseThan(was, largestShare), ", "); text != "" {
			if zones[text] == nil {
				texts = append(texts, text)
			}
			zones[text] = append(zones[text], now.Zone)
		}
	}
	for i, text := range texts {
		texts[i] = "losing " + strings.Join(zones[text], " or ") + " would " + text
	}
	if len(texts) == 0 {
		return ""
	}
	return "after this change, " + strings.Join(texts, "; ")
}

func (i Impact) worseThan(was Impact, largestShare int) (effects []string) {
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
