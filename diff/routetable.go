package diff

import (
	"slices"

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
	for _, r := range have.Routes {
		targets[r.Destination.String()] = r.Target.String()
	}

	var changes []FieldChange
	for _, r := range want.Routes {
		if got := targets[r.Destination.String()]; got != r.Target.String() {
			changes = append(changes, FieldChange{
				Path:   "routes[" + r.Destination.String() + "]",
				Have:   got,
				Want:   r.Target.String(),
				Effect: InPlace,
			})
		}
	}
	return changes
}

func associationChanges(want, have topology.RouteTable) []FieldChange {
	var changes []FieldChange
	for _, s := range want.Subnets {
		if !slices.Contains(have.Subnets, s) {
			changes = append(changes, FieldChange{Path: "subnets[" + s.Name + "]", Want: "associated", Effect: InPlace})
		}
	}
	return changes
}
