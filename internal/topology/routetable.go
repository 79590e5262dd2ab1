package topology

import (
	"net/netip"
	"slices"
)

// RouteTable is a route table with its routes and the subnets that use it. The
// local routes that AWS adds to every table are left out.
type RouteTable struct {
	Name      string    `json:"name"`
	VPC       Ref       `json:"vpc"`
	Routes    []Route   `json:"routes"`  // sorted by destination
	Subnets   []Ref     `json:"subnets"` // sorted
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

// Route sends a destination to a gateway.
type Route struct {
	Destination netip.Prefix `json:"destination"`
	// Target is one of the cluster's gateways, or else a literal AWS ID ([Given]). A blackhole route has the ID of its deleted
	// target.
	Target Ref `json:"target"`
}

func (r RouteTable) Ref() Ref { return Ref{Kind: KindRouteTable, Name: r.Name} }

// SortRoutes returns the routes sorted by destination.
func SortRoutes(routes []Route) []Route {
	return slices.SortedFunc(slices.Values(routes), func(a, b Route) int { return a.Destination.Compare(b.Destination) })
}
