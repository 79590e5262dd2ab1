package diff

import (
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var routeTableFields = []fieldComparator{
	forbidChanges(condition.Of(condition.AnotherVPC, "what", "a route table"), "vpc"),
	compareWith(routeChanges),
	compareWith(associationChanges),
	missingTags,
}

// routeChanges returns the desired routes that are missing or have another target. Extra routes are ignored, because the
// Kubernetes cloud controller adds pod routes, and users add routes for VPC peering.
func routeChanges(want, have topology.RouteTable) []FieldChange {
	targets := map[string]string{}
	for _, route := range have.Routes {
		targets[route.Destination.String()] = route.Target.String()
	}

	var changes []FieldChange
	for _, route := range want.Routes {
		destination := route.Destination.String()
		if targets[destination] == route.Target.String() {
			continue
		}

		changes = append(changes, FieldChange{
			Path:   "routes[" + destination + "]",
			Have:   targets[destination],
			Want:   route.Target.String(),
			Effect: InPlace,
		})
	}
	return changes
}

// associationChanges returns the desired subnets that are not associated with the table. Other associations are left alone.
func associationChanges(want, have topology.RouteTable) []FieldChange {
	var changes []FieldChange
	for _, subnet := range subtract(want.Subnets, have.Subnets) {
		changes = append(changes, FieldChange{Path: "subnets[" + subnet.Name + "]", Want: "associated", Effect: InPlace})
	}
	return changes
}

// warnOfMovedSubnets warns of each subnet with instances that the plan takes from a route table which is not the cluster's.
func (p Policy) warnOfMovedSubnets(plan *Plan, instances []topology.Instance) {
	var managed []topology.Ref
	for _, table := range topology.Of[topology.RouteTable](p.have) {
		managed = append(managed, table.Subnets...)
	}

	for _, change := range plan.Changes {
		want, _ := change.Want.(topology.RouteTable)
		for _, subnet := range subtract(want.Subnets, managed) {
			if slices.ContainsFunc(instances, func(instance topology.Instance) bool { return instance.Subnet == subnet }) {
				plan.warnf("%s moves to %s: it loses the routes of its present table, and its outbound address may change", subnet, change.Ref)
			}
		}
	}
}

// listExtraRoutes returns the routes of have to the destinations for which want has none. No plan changes them.
func listExtraRoutes(want, have topology.RouteTable) []topology.Route {
	return slices.DeleteFunc(slices.Clone(have.Routes), func(route topology.Route) bool {
		return slices.ContainsFunc(want.Routes, func(wanted topology.Route) bool { return wanted.Destination == route.Destination })
	})
}

func routeItem(table topology.RouteTable, route topology.Route) Item {
	return Item{Ref: table.Ref(), Field: "routes", Key: route.Destination.String()}
}

// routeItemsOf returns an item for each route of a route table, and nil for any other resource.
func routeItemsOf(resource topology.Resource) []Item {
	table, _ := resource.(topology.RouteTable)

	var items []Item
	for _, route := range table.Routes {
		items = append(items, routeItem(table, route))
	}
	return items
}

// listKeptRoutes lists the routes that earlier manifests asked for, and that AWS still has.
func (p Policy) listKeptRoutes(plan *Plan) {
	for _, want := range topology.Of[topology.RouteTable](p.want) {
		have, _ := topology.Find[topology.RouteTable](p.have, want.Ref())
		for _, route := range listExtraRoutes(want, have) {
			item := routeItem(have, route)
			if !p.Inventory.contains(item.String()) {
				continue
			}

			plan.Kept = append(plan.Kept, Kept{
				Ref:    item.Ref,
				Part:   "routes[" + item.Key + "]",
				Reason: "like kops, Quorate deletes no route, so traffic still goes to " + route.Target.Name,
				route:  item.Key,
				access: SecurityFinding{
					Category: networkAccess,
					Summary:  "The route to " + item.Key + " stays until you delete it",
					Path:     item.String(),
				},
			})
		}
	}
}
