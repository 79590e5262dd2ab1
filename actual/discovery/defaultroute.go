package discovery

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
)

// The destinations of default routes. An instance without an IPv4 address reaches IPv4 hosts through the NAT64 prefix of RFC 6052,
// which kops routes to a NAT gateway (pkg/model/awsmodel/network.go).
const (
	defaultIPv4 = "0.0.0.0/0"
	defaultIPv6 = "::/0"
	nat64Prefix = "64:ff9b::/96"
)

// instanceRouteResponses has the route tables of the instances' subnets, and maybe others.
type instanceRouteResponses struct {
	tables   []ec2types.RouteTable
	isUnread bool
}

// observeInstanceRoutes reads the route tables of the instances' VPC, unless the cluster's own tables have all their subnets.
//
// It never fails, because a repair or a restore must not wait for what only a diagnosis needs.
func observeInstanceRoutes(ctx context.Context, o *discovery) error {
	var vpcs []string
	for _, instance := range o.ec2Instances {
		vpc := aws.ToString(instance.VpcId)
		_, isKnown := findAssociatedTable(o.routeTables, aws.ToString(instance.SubnetId))
		if vpc != "" && !isKnown && !slices.Contains(vpcs, vpc) {
			vpcs = append(vpcs, vpc)
		}
	}

	if len(vpcs) == 0 {
		o.instanceRoutes.tables = o.routeTables
		return nil
	}

	// A filter on the routes' state would hide which subnets have a working table of their own, and so do not use the main one.
	tables, err := o.describeRouteTables(ctx, awsapi.Filter("vpc-id", vpcs...))
	o.instanceRoutes = instanceRouteResponses{tables: tables, isUnread: err != nil}
	return nil
}

// collectDefaultRoutes returns [actual.Facts.DefaultRoutes].
func (o *discovery) collectDefaultRoutes() actual.DefaultRoutes {
	if o.instanceRoutes.isUnread {
		return actual.DefaultRoutes{IsUnread: true}
	}

	// Instances share a few subnets, and a shared VPC can have hundreds of tables.
	tableOf := map[string]ec2types.RouteTable{}
	var blackholes []actual.Blackhole
	for _, instance := range o.ec2Instances {
		subnet := aws.ToString(instance.SubnetId)
		if _, isKnown := tableOf[subnet]; !isKnown {
			tableOf[subnet] = findRouteTable(o.instanceRoutes.tables, instance)
		}
		blackholes = o.addBlackholes(blackholes, tableOf[subnet], instance)
	}

	slices.SortFunc(blackholes, func(a, b actual.Blackhole) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Destination, b.Destination))
	})
	return actual.DefaultRoutes{Blackholes: blackholes}
}

// addBlackholes adds an instance to each blackhole of its route table that it depends on.
func (o *discovery) addBlackholes(all []actual.Blackhole, table ec2types.RouteTable, instance ec2types.Instance) []actual.Blackhole {
	id := aws.ToString(table.RouteTableId)
	for _, route := range table.Routes {
		destination := aws.ToString(firstNonEmpty(route.DestinationCidrBlock, route.DestinationIpv6CidrBlock))
		if route.State != ec2types.RouteStateBlackhole || !isDefaultRouteOf(instance, destination) {
			continue
		}

		i := slices.IndexFunc(all, func(b actual.Blackhole) bool { return b.Table == id && b.Destination == destination })
		if i < 0 {
			i = len(all)
			all = append(all, actual.Blackhole{
				Table:       id,
				Destination: destination,
				Target:      aws.ToString(routeTarget(route)),
				IsOwned:     o.hasOwnershipTags(ec2Tags(table.Tags)),
			})
		}
		all[i].Instances = append(all[i].Instances, aws.ToString(instance.InstanceId))
	}
	return all
}

// isDefaultRouteOf reports whether a destination is a default route of an address family that the instance has. kops adds "::/0"
// to the public route table of an IPv4 cluster too.
func isDefaultRouteOf(instance ec2types.Instance, destination string) bool {
	hasIPv4 := aws.ToString(instance.PrivateIpAddress) != ""
	hasIPv6 := slices.ContainsFunc(instance.NetworkInterfaces, func(eni ec2types.InstanceNetworkInterface) bool {
		return len(eni.Ipv6Addresses) > 0
	})

	switch destination {
	case defaultIPv4:
		return hasIPv4
	case defaultIPv6:
		return hasIPv6
	case nat64Prefix:
		return hasIPv6 && !hasIPv4
	}
	return false
}

// findRouteTable returns the table of an instance's subnet, or zero. A subnet without an association uses the VPC's main table.
func findRouteTable(tables []ec2types.RouteTable, instance ec2types.Instance) ec2types.RouteTable {
	if table, found := findAssociatedTable(tables, aws.ToString(instance.SubnetId)); found {
		return table
	}

	isMain := func(association ec2types.RouteTableAssociation) bool {
		return aws.ToBool(association.Main) && isActiveAssociation(association)
	}
	for _, table := range tables {
		if aws.ToString(table.VpcId) == aws.ToString(instance.VpcId) && slices.ContainsFunc(table.Associations, isMain) {
			return table
		}
	}
	return ec2types.RouteTable{}
}

func findAssociatedTable(tables []ec2types.RouteTable, subnet string) (_ ec2types.RouteTable, found bool) {
	isOfSubnet := func(association ec2types.RouteTableAssociation) bool {
		return association.SubnetId != nil && *association.SubnetId == subnet && isActiveAssociation(association)
	}
	for _, table := range tables {
		if slices.ContainsFunc(table.Associations, isOfSubnet) {
			return table, true
		}
	}
	return ec2types.RouteTable{}, false
}
