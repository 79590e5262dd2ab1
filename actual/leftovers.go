package actual

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Kinds that only appear as leftovers of a cluster that is being deleted. A leftover is a resource that is associated with the
// cluster, but that Quorate only reports and never changes.
const (
	KindSnapshot         topology.Kind = "snapshot"
	KindNetworkInterface topology.Kind = "network-interface"
)

type leftoverResponses struct {
	interfaces []ec2types.NetworkInterface
	groups     []ec2types.SecurityGroup
	snapshots  []ec2types.Snapshot
}

// Tags that Kubernetes controllers set on the AWS resources that they create for Kubernetes objects. The values are
// NAMESPACE/NAME, or just the name.
const (
	tagStack          = "service.k8s.aws/stack" // AWS Load Balancer Controller, for a Service
	tagIngressStack   = "ingress.k8s.aws/stack" // and for an Ingress
	tagClaimName      = "kubernetes.io/created-for/pvc/name"
	tagClaimNamespace = "kubernetes.io/created-for/pvc/namespace"
)

// observeLeftovers reads the cluster's snapshots, and the network interfaces and security groups that could block the deletion
// of its VPCs. It does nothing unless the cluster is being deleted.
func observeLeftovers(ctx context.Context, o *discovery) error {
	if !o.scope.DeletesCluster {
		return nil
	}

	var err error
	o.leftoverCandidates.snapshots, err = awsapi.OwnSnapshots(ctx, o.clients.EC2, awsapi.Filter("tag:"+topology.TagCluster, o.scope.Cluster))
	vpcs := o.vpcIDs()
	if err != nil || len(vpcs) == 0 {
		return err
	}

	interfaces := ec2.NewDescribeNetworkInterfacesPaginator(o.clients.EC2, &ec2.DescribeNetworkInterfacesInput{
		Filters:    []ec2types.Filter{awsapi.Filter("vpc-id", vpcs...)},
		MaxResults: page1000,
	})
	o.leftoverCandidates.interfaces, err = awsapi.CollectPages(ctx, interfaces,
		func(p *ec2.DescribeNetworkInterfacesOutput) []ec2types.NetworkInterface {
			return p.NetworkInterfaces
		})
	if err != nil {
		return err
	}

	groups := ec2.NewDescribeSecurityGroupsPaginator(o.clients.EC2, &ec2.DescribeSecurityGroupsInput{
		Filters:    []ec2types.Filter{awsapi.Filter("vpc-id", vpcs...)},
		MaxResults: page1000,
	})
	o.leftoverCandidates.groups, err = awsapi.CollectPages(ctx, groups, func(p *ec2.DescribeSecurityGroupsOutput) []ec2types.SecurityGroup {
		return p.SecurityGroups
	})
	return err
}

// vpcIDs returns the sorted IDs of the observed VPCs, and of the VPCs of the observed subnets.
func (o *discovery) vpcIDs() []string {
	ids := awsapi.MapToStrings(o.vpcs.found, func(v ec2types.Vpc) *string { return v.VpcId })
	ids = append(ids, awsapi.MapToStrings(o.subnets, func(s ec2types.Subnet) *string { return s.VpcId })...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// convertLeftovers reports the resources that will outlive a cluster or block its deletion, if it is being deleted.
func convertLeftovers(o *discovery) {
	if !o.scope.DeletesCluster {
		return
	}

	o.addLeftoverVolumes()
	o.addLeftoverBalancers()
	o.addLeftoverSecurityGroups()
	o.addLeftoverInterfaces()

	for _, s := range o.leftoverCandidates.snapshots {
		tags := ec2Tags(s.Tags)
		reason := "it carries the cluster's tag; remove it if it is not needed"
		if tags[topology.TagRetired] != "" {
			reason = "final snapshot of an etcd volume of the deleted cluster: " + aws.ToString(s.Description)
		}
		o.addLeftover(candidate{KindSnapshot, aws.ToString(s.SnapshotId), tags, aws.ToTime(s.StartTime)}, reason)
	}
}

// addBlockingLeftover records a leftover that an operator must remove before the cluster's network can be deleted. It replaces
// any earlier entry for the same resource.
func (o *discovery) addBlockingLeftover(c candidate, reason string) {
	isSame := func(l Leftover) bool { return l.Kind == c.kind && l.ID == c.id }
	o.leftovers = slices.DeleteFunc(o.leftovers, isSame)
	o.addLeftover(c, reason)
	o.leftovers[len(o.leftovers)-1].BlocksDeletion = true
}

// addLeftoverVolumes reports the volumes of PersistentVolumeClaims, and volumes that outlived their instance. They contain user
// data, so only their owner may delete them.
func (o *discovery) addLeftoverVolumes() {
	for _, volume := range o.volumes {
		tags := ec2Tags(volume.Tags)
		_, _, _, isEtcd := parseEtcdTag(tags)

		var reason string
		switch claim := tags[tagClaimName]; {
		case claim != "":
			reason = fmt.Sprintf("Kubernetes created it for the claim %s/%s", tags[tagClaimNamespace], claim)
		case !isEtcd && !topology.IsRetiredVolume(tags) && volume.State == ec2types.VolumeStateAvailable:
			reason = "it outlived its instance, as deleteOnTermination: false asks"
		default:
			continue
		}

		o.addLeftover(candidate{topology.KindVolume, aws.ToString(volume.VolumeId), tags, aws.ToTime(volume.CreateTime)},
			reason+"; it is never removed: delete it when its data is not needed")
	}
}

// addLeftoverBalancers reports the load balancers that Kubernetes created for Services and Ingresses.
func (o *discovery) addLeftoverBalancers() {
	for _, balancer := range o.loadBalancers.found {
		arn := aws.ToString(balancer.LoadBalancerArn)
		tags := o.loadBalancers.tags[arn]
		_, tagged := tags[topology.OwnershipTag(o.scope.Cluster)]
		belongsToCluster := tagged || o.hasOwnershipTags(tags) || tags["elbv2.k8s.aws/cluster"] == o.scope.Cluster
		service := cmp.Or(tags[tagService], tags[tagStack], tags[tagIngressStack])
		if service == "" || !belongsToCluster {
			continue
		}

		o.addBlockingLeftover(
			candidate{topology.KindLoadBalancer, aws.ToString(balancer.LoadBalancerName), tags, aws.ToTime(balancer.CreatedTime)},
			"Kubernetes created it for "+service+"; it is never removed: delete it, because it uses addresses in the cluster's subnets")
	}
}

// addLeftoverSecurityGroups reports security groups that Quorate does not manage. In a VPC that the cluster owns it reports all
// of them, because any group blocks the VPC's deletion. In a shared VPC it reports those with the cluster's ownership tag.
func (o *discovery) addLeftoverSecurityGroups() {
	for _, group := range o.leftoverCandidates.groups {
		id := aws.ToString(group.GroupId)
		tags := ec2Tags(group.Tags)
		if _, known := o.refs[id]; known || aws.ToString(group.GroupName) == "default" {
			continue
		}

		_, tagged := tags[topology.OwnershipTag(o.scope.Cluster)]
		vpc := o.resources[o.refByID(group.VpcId)]
		inOwnedVPC := vpc != nil && topology.OwnershipOf(vpc) == topology.Owned
		switch name := aws.ToString(group.GroupName); {
		case tagged:
			o.addBlockingLeftover(candidate{kind: topology.KindSecurityGroup, id: id, tags: tags},
				"Kubernetes created the group "+name+"; it is never removed: delete it with the load balancer that uses it")
		case inOwnedVPC:
			o.addBlockingLeftover(candidate{kind: topology.KindSecurityGroup, id: id, tags: tags},
				"the group "+name+" in the cluster's VPC does not belong to the cluster; delete it")
		}
	}
}

// addLeftoverInterfaces reports the network interfaces that block the deletion of a resource of the cluster. It skips the
// interfaces of instances, NAT gateways and existing load balancers, because those are already reported.
func (o *discovery) addLeftoverInterfaces() {
	for _, eni := range o.leftoverCandidates.interfaces {
		isOnInstance := eni.Attachment != nil && eni.Attachment.InstanceId != nil
		if !o.usesOwnedResource(eni) || isOnInstance || isNATGatewayInterface(eni) {
			continue
		}

		found := candidate{kind: KindNetworkInterface, id: aws.ToString(eni.NetworkInterfaceId), tags: ec2Tags(eni.TagSet)}
		balancer, isBalancer := strings.CutPrefix(aws.ToString(eni.Description), "ELB ")
		switch {
		case !isBalancer && eni.Status == ec2types.NetworkInterfaceStatusAvailable:
			o.addBlockingLeftover(found, fmt.Sprintf("it is no longer used (%s); delete it", aws.ToString(eni.Description)))
		case !isBalancer:
			o.addBlockingLeftover(found,
				fmt.Sprintf("it holds an address in the cluster's network (%s); delete what it belongs to", aws.ToString(eni.Description)))
		case !o.balancerExists(balancer):
			o.addBlockingLeftover(found, fmt.Sprintf("it belongs to the load balancer %s, and AWS removes it when that is deleted", balancer))
		}
	}
}

// isNATGatewayInterface reports whether an interface belongs to a NAT gateway. The SDK's constant and AWS's responses spell the
// interface type differently.
func isNATGatewayInterface(eni ec2types.NetworkInterface) bool {
	return eni.InterfaceType == ec2types.NetworkInterfaceTypeNatGateway || eni.InterfaceType == "nat_gateway"
}

// usesOwnedResource reports whether an interface uses a security group, subnet or VPC that the cluster owns.
func (o *discovery) usesOwnedResource(eni ec2types.NetworkInterface) bool {
	ids := append(awsapi.MapToStrings(eni.Groups, func(g ec2types.GroupIdentifier) *string { return g.GroupId }),
		aws.ToString(eni.SubnetId), aws.ToString(eni.VpcId))
	return slices.ContainsFunc(ids, func(id string) bool {
		r := o.resources[o.refs[id]]
		return r != nil && topology.OwnershipOf(r) == topology.Owned
	})
}

// balancerExists reports whether a load balancer still exists. name has the form "net/NAME/ID", as in the description of a
// network interface.
func (o *discovery) balancerExists(name string) bool {
	return slices.ContainsFunc(o.loadBalancers.found, func(l elbtypes.LoadBalancer) bool {
		return strings.HasSuffix(aws.ToString(l.LoadBalancerArn), "/"+name)
	})
}
