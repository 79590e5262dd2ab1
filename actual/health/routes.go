package health

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// checkRoutes adds a finding for each default route that drops the traffic of a node. The node may stay Ready, because it reaches
// the control plane within the VPC.
func (a *assessment) checkRoutes() {
	for _, route := range a.Routes.Blackholes {
		var zones []string
		for _, id := range route.Instances {
			if node, isMember := a.members[id]; isMember {
				zones = append(zones, node.Zone)
			}
		}

		if len(zones) > 0 {
			a.addFinding(Degraded, blackholeFinding(route, zones))
		}
	}
}

// blackholeFinding returns the finding for a route. zones has one entry for each node that depends on it.
func blackholeFinding(route actual.Blackhole, zones []string) condition.Condition {
	nodes := printable.Count(len(zones), "node")
	where := printable.JoinWithAnd(slices.Compact(slices.Sorted(slices.Values(zones))))
	target := cmp.Or(route.Target, "its target")
	about := subject(route.Table + " " + route.Destination)

	if route.IsOwned {
		return condition.Of(condition.RouteBlackhole,
			"destination", route.Destination,
			"table", route.Table,
			"nodes", nodes,
			"zones", where,
			"target", target,
		).WithSubject(about)
	}
	return condition.Of(condition.ForeignRouteBlackhole,
		"destination", route.Destination,
		"table", route.Table,
		"nodes", nodes,
		"zones", where,
		"target", target,
	).WithSubject(about)
}

// WithoutRoutes returns the report as it would be if no route were a blackhole. The order of clusters goes by that: they may share
// a gateway, so the change that restores it for all must not wait for one of them.
func (r Report) WithoutRoutes() Report {
	isRoute := func(c condition.Condition) bool { return c.Code == condition.CodeRouteBlackhole }
	if !slices.ContainsFunc(r.Findings, isRoute) {
		return r
	}

	r.Findings = slices.DeleteFunc(slices.Clone(r.Findings), isRoute)
	isAboutCluster := func(c condition.Condition) bool { return !IsAboutAccess(c) }

	switch {
	case len(r.Findings) == 0:
		r.State = Healthy
		r.Expected = false
	case !slices.ContainsFunc(r.Findings, isAboutCluster):
		r.State = Unknown
		r.Expected = r.Expected || (r.OnlyLacksAccess() && !r.hadAccess)
	}
	return r
}
