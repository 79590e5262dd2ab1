package diff

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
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
