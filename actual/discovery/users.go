package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// A userSearch collects what uses the owned resources that the manifests no longer have, or replace.
type userSearch struct {
	*discovery
	users map[topology.Ref][]string
}

// findUsers returns [actual.Facts.Users]. It must run after the conversions, and makes no call while all resources are desired.
func (o *discovery) findUsers(ctx context.Context) (map[topology.Ref][]string, error) {
	search := userSearch{discovery: o, users: map[topology.Ref][]string{}}
	if o.scope.DeletesCluster || len(o.scope.Owned) == 0 {
		return search.users, nil
	}

	search.addObservedUsers()
	if err := search.addRouteTables(ctx); err != nil {
		return nil, fmt.Errorf("list the route tables that use removed gateways: %w", err)
	}
	if err := search.addNATGateways(ctx); err != nil {
		return nil, fmt.Errorf("list the NAT gateways that use removed subnets and Elastic IPs: %w", err)
	}
	if err := search.addInstances(ctx); err != nil {
		return nil, fmt.Errorf("list the instances that use removed instance profiles: %w", err)
	}
	if err := search.addInterfaces(ctx); err != nil {
		return nil, fmt.Errorf("list the network interfaces that use removed subnets and security groups: %w", err)
	}
	if err := search.addSecurityGroups(ctx); err != nil {
		return nil, fmt.Errorf("list the security groups that refer to removed ones: %w", err)
	}

	for ref, users := range search.users {
		slices.Sort(users)
		search.users[ref] = slices.Compact(users)
	}
	return search.users, nil
}

func (s userSearch) isUnwanted(ref topology.Ref) bool {
	resource := s.resources[ref]
	if resource == nil || topology.OwnershipOf(resource) != topology.Owned {
		return false
	}

	gateway, _ := resource.(topology.NATGateway)
	isReplaced := slices.ContainsFunc(s.scope.NATGateways, func(wanted topology.NATGateway) bool {
		return wanted.Ref() == ref && (wanted.Subnet != gateway.Subnet || wanted.ElasticIP != gateway.ElasticIP)
	})
	return isReplaced || !slices.Contains(s.scope.Owned, ref)
}

// listUnwanted returns the sorted AWS IDs of the unwanted resources of some kinds.
func (s userSearch) listUnwanted(kinds ...topology.Kind) []string {
	var ids []string
	for ref := range s.resources {
		if slices.Contains(kinds, ref.Kind) && s.isUnwanted(ref) {
			ids = append(ids, s.bindings[ref])
		}
	}

	slices.Sort(ids)
	return ids
}

// filterUnwanted returns the filters with this name that together match all unwanted resources of a kind.
func (s userSearch) filterUnwanted(kind topology.Kind, name string) []ec2types.Filter {
	var filters []ec2types.Filter
	for ids := range slices.Chunk(s.listUnwanted(kind), awsapi.MaxFilterValues) {
		filters = append(filters, awsapi.Filter(name, ids...))
	}
	return filters
}

// add records a user, unless it is empty, or is in the topology, which already shows what it uses.
func (s userSearch) add(used topology.Ref, user string) {
	_, inTopology := s.refs[user]
	if user != "" && !inTopology && s.isUnwanted(used) {
		s.users[used] = append(s.users[used], user)
	}
}

// addObservedUsers adds the users that the earlier responses show.
func (s userSearch) addObservedUsers() {
	for _, address := range s.elasticIPs {
		s.add(s.refByID(address.AllocationId), aws.ToString(address.InstanceId))
	}

	for _, table := range s.routeTables {
		for _, association := range table.Associations {
			if aws.ToBool(association.Main) {
				s.add(s.refByID(table.RouteTableId), "each subnet without a route table of its own")
			}
		}
	}
}

// addRouteTables adds the route tables without the cluster's tags that lead to an unwanted gateway.
func (s userSearch) addRouteTables(ctx context.Context) error {
	gateways := s.listUnwanted(topology.KindNATGateway, topology.KindInternetGateway, topology.KindEgressOnlyGateway)
	vpcs := s.vpcIDs()
	if len(gateways) == 0 || len(vpcs) == 0 {
		return nil
	}

	tables, err := s.describeRouteTables(ctx, awsapi.Filter("vpc-id", vpcs...))
	if err != nil {
		return err
	}

	for _, table := range tables {
		for _, route := range table.Routes {
			s.add(s.refByID(routeTarget(route)), aws.ToString(table.RouteTableId))
		}
	}
	return nil
}

// addNATGateways adds the NAT gateways of others that are in an unwanted subnet, or have an unwanted address. A network interface
// does not show whether its gateway is being deleted.
func (s userSearch) addNATGateways(ctx context.Context) error {
	vpcs := s.vpcIDs()
	if len(s.listUnwanted(topology.KindSubnet, topology.KindElasticIP)) == 0 || len(vpcs) == 0 {
		return nil
	}

	gateways, err := s.describeNATGateways(ctx, []ec2types.Filter{awsapi.Filter("vpc-id", vpcs...)})
	if err != nil {
		return err
	}

	for _, gateway := range gateways {
		if s.hasOwnershipTags(ec2Tags(gateway.Tags)) {
			continue // a stale response may still have the one that Quorate has just deleted
		}

		id := aws.ToString(gateway.NatGatewayId)
		s.add(s.refByID(gateway.SubnetId), id)
		for _, address := range gateway.NatGatewayAddresses {
			s.add(s.refByID(address.AllocationId), id)
		}
	}
	return nil
}

// addInstances adds the region's instances that have an unwanted instance profile. IAM would delete it regardless of them.
func (s userSearch) addInstances(ctx context.Context) error {
	for _, profile := range s.profiles {
		ref := topology.InstanceProfile{Name: aws.ToString(profile.InstanceProfileName)}.Ref()
		if !s.isUnwanted(ref) {
			continue
		}

		instances, err := awsapi.Instances(ctx, s.clients.EC2, &ec2.DescribeInstancesInput{
			Filters: []ec2types.Filter{
				awsapi.Filter("iam-instance-profile.arn", aws.ToString(profile.Arn)),
				awsapi.Filter("instance-state-name", "pending", "running", "stopping", "stopped"),
			},
			MaxResults: page1000,
		})
		if err != nil {
			return err
		}

		for _, instance := range instances {
			s.add(ref, aws.ToString(instance.InstanceId))
		}
	}
	return nil
}

// addInterfaces adds the owners of the network interfaces in unwanted subnets and security groups.
func (s userSearch) addInterfaces(ctx context.Context) error {
	inSubnets := s.filterUnwanted(topology.KindSubnet, "subnet-id")
	inGroups := s.filterUnwanted(topology.KindSecurityGroup, "group-id")

	for _, filter := range slices.Concat(inSubnets, inGroups) {
		interfaces, err := s.describeInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{
			Filters:    []ec2types.Filter{filter},
			MaxResults: page1000,
		})
		if err != nil {
			return err
		}

		for _, eni := range interfaces {
			owner := s.identifyOwner(eni)
			s.add(s.refByID(eni.SubnetId), owner)
			for _, group := range eni.Groups {
				s.add(s.refByID(group.GroupId), owner)
			}
		}
	}
	return nil
}

// identifyOwner returns the AWS ID of an interface's instance or load balancer, or else that of the interface. It returns "" for
// one that AWS may be about to remove, so that a deletion in progress is not mistaken for a user.
func (s userSearch) identifyOwner(eni ec2types.NetworkInterface) string {
	isOfPod := eni.InterfaceType == ec2types.NetworkInterfaceTypeBranch
	if isOfPod || isNATGatewayInterface(eni) || eni.Status == ec2types.NetworkInterfaceStatusDetaching {
		return ""
	}

	if name, isBalancer := strings.CutPrefix(aws.ToString(eni.Description), "ELB "); isBalancer {
		return s.identifyBalancer(name)
	}
	return cmp.Or(aws.ToString(valueOrZero(eni.Attachment).InstanceId), aws.ToString(eni.NetworkInterfaceId))
}

// identifyBalancer returns the AWS ID of a load balancer, or "" if it has been deleted: its interfaces outlive it by minutes. name
// is "net/NAME/ID", "app/NAME/ID", or that of a Classic load balancer.
func (s userSearch) identifyBalancer(name string) string {
	if arn := s.findBalancerARN(name); arn != "" {
		return arn
	}
	if strings.HasPrefix(name, "net/") {
		return ""
	}

	// Classic load balancers are not listed. One with kops's name stays only if a group is attached to it.
	hasKopsName := slices.ContainsFunc(balancerPrefixes, func(prefix string) bool {
		return name == topology.LoadBalancerName(prefix, s.scope.Cluster)
	})
	isAttached := slices.ContainsFunc(s.groups.found, func(group asgtypes.AutoScalingGroup) bool {
		return slices.Contains(group.LoadBalancerNames, name)
	})
	if hasKopsName && !isAttached {
		return ""
	}
	return name
}

// addSecurityGroups adds the groups outside the cluster whose rules name an unwanted group, which AWS then refuses to delete.
func (s userSearch) addSecurityGroups(ctx context.Context) error {
	byIngress := s.filterUnwanted(topology.KindSecurityGroup, "ip-permission.group-id")
	byEgress := s.filterUnwanted(topology.KindSecurityGroup, "egress.ip-permission.group-id")

	for _, filter := range slices.Concat(byIngress, byEgress) {
		groups, err := s.describeSecurityGroups(ctx, filter)
		if err != nil {
			return err
		}

		for _, group := range groups {
			for _, permission := range slices.Concat(group.IpPermissions, group.IpPermissionsEgress) {
				for _, peer := range permission.UserIdGroupPairs {
					s.add(s.refByID(peer.GroupId), aws.ToString(group.GroupId))
				}
			}
		}
	}
	return nil
}
