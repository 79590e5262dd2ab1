package prices

// trafficPerInstance estimates one instance's control traffic (kubelets, watches, etcd replication) in GiB per month. That is
// about 8 KiB per second.
const trafficPerInstance = 20

// Traffic estimates the control traffic between zones. What workloads send is not in it.
type Traffic struct {
	Zones      int
	MonthlyGiB int
}

// estimateNewTraffic returns the traffic after a plan that adds zones, and zero for any other plan.
func estimateNewTraffic(before, after []group) Traffic {
	zones := countZones(after)
	if zones < 2 || zones <= countZones(before) {
		return Traffic{}
	}

	total := 0
	for _, g := range after {
		total += g.size * trafficPerInstance
	}

	// If traffic is spread evenly over the zones, all but one zone's share crosses a boundary.
	return Traffic{
		Zones:      zones,
		MonthlyGiB: total * (zones - 1) / zones,
	}
}

func countZones(groups []group) int {
	zones := map[string]bool{}
	for _, g := range groups {
		if g.size == 0 {
			continue
		}
		for _, zone := range g.Zones {
			zones[zone] = true
		}
	}
	return len(zones)
}
