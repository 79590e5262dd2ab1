package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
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

	snapshots, err := awsapi.OwnSnapshots(ctx, o.clients.EC2, awsapi.Filter("tag:"+topology.TagCluster, o.scope.Cluster))
	if err != nil {
		return fmt.Errorf("list the cluster's snapshots: %w", err)
	}
	o.leftoverCandidates.snapshots = snapshots

	if vpcs := o.vpcIDs(); len(vpcs) > 0 {
		return o.observeVPCContents(ctx, vpcs)
	}
	return nil
}

// observeVPCContents reads all network interfaces and security groups in the VPCs, whatever their tags.
func (o *discovery) observeVPCContents(ctx context.Context, vpcs []string) error {
	inVPCs := []ec2types.Filter{awsapi.Filter("vpc-id", vpcs...)}

	interfaces, err := o.describeInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{Filters: inVPCs, MaxResults: page1000})
	if err != nil {
		return fmt.Errorf("list the network interfaces in %s: %w", strings.Join(vpcs, ", "), err)
	}

	groups, err := o.describeSecurityGroups(ctx, inVPCs...)
	if err != nil {
		return fmt.Errorf("list the security groups in %s: %w", strings.Join(vpcs, ", "), err)
	}

	o.leftoverCandidates.interfaces = interfaces
	o.leftoverCandidates.groups = groups
	return nil
}

func (o *discovery) describeInterfaces(ctx context.Context, in *ec2.DescribeNetworkInterfacesInput) ([]ec2types.NetworkInterface, error) {
	pages := ec2.NewDescribeNetworkInterfacesPaginator(o.clients.EC2, in)
	return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeNetworkInterfacesOutput) []ec2types.NetworkInterface {
		return p.NetworkInterfaces
	})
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
	o.addLeftoverSnapshots()
}

// addLeftoverSnapshots reports the snapshots that have the cluster's tag.
func (o *discovery) addLeftoverSnapshots() {
	for _, snapshot := range o.leftoverCandidates.snapshots {
		tags := ec2Tags(snapshot.Tags)
		reason := "it carries the cluster's tag; remove it if it is not needed"
		if tags[topology.TagRetired] != "" {
			reason = "final snapshot of an etcd volume of the deleted cluster: " + aws.ToString(snapshot.Description)
		}

		found := candidate{kind: actual.KindSnapshot, id: aws.ToString(snapshot.SnapshotId), tags: tags, created: aws.ToTime(snapshot.StartTime)}
		o.addLeftover(found, reason)
	}
}

// addBlockingLeftover records a leftover that an operator must remove before the cluster's network can be deleted. It replaces
// any earlier entry for the same resource.
func (o *discovery) addBlockingLeftover(found candidate, reason string) {
	isSame := func(leftover actual.Leftover) bool { return leftover.Kind == found.kind && leftover.ID == found.id }
	o.leftovers = slices.DeleteFunc(o.leftovers, isSame)
	o.addLeftover(found, reason)
	o.leftovers[len(o.leftovers)-1].BlocksDeletion = true
}

// addLeftoverVolumes reports the volumes of PersistentVolumeClaims, and volumes that outlived their instance. They contain user
// data, so only their owner may delete them.
func (o *discovery) addLeftoverVolumes() {
	for _, volume := range o.volumes {
		tags := ec2Tags(volume.Tags)
		_, isEtcd := actual.ParseEtcdTag(tags)
		_, isSpare := topology.ParseSpareVolume(tags)

		var reason string
		claim := tags[tagClaimName]
		switch {
		case claim != "":
			reason = fmt.Sprintf("Kubernetes created it for the claim %s/%s", tags[tagClaimNamespace], claim)
		case !isEtcd && !isSpare && !topology.IsRetiredVolume(tags) && volume.State == ec2types.VolumeStateAvailable:
			reason = "it outlived its instance, as deleteOnTermination: false asks"
		default:
			continue
		}

		o.addLeftover(volumeCandidate(volume), reason+"; "+keptVolumeRemedy)
	}
}

// addLeftoverBalancers reports the load balancers that Kubernetes created for Services and Ingresses.
func (o *discovery) addLeftoverBalancers() {
	for _, balancer := range o.loadBalancers.found {
		tags := o.balancerTags(balancer)
		_, tagged := tags[topology.OwnershipTag(o.scope.Cluster)]
		belongsToCluster := tagged || o.hasOwnershipTags(tags) || tags[tagControllerCluster] == o.scope.Cluster
		service := cmp.Or(tags[tagService], tags[tagStack], tags[tagIngressStack])
		if service == "" || !belongsToCluster {
			continue
		}

		found := candidate{
			kind:    topology.KindLoadBalancer,
			id:      aws.ToString(balancer.LoadBalancerName),
			tags:    tags,
			created: aws.ToTime(balancer.CreatedTime),
		}
		o.addBlockingLeftover(found, "Kubernetes created it for "+service+"; delete it yourself, because it uses the cluster's subnets")
	}
}

// addLeftoverSecurityGroups reports security groups that Quorate does not manage. In a VPC that the cluster owns it reports all
// of them, because any group blocks the VPC's deletion. In a shared VPC it reports those with the cluster's ownership tag.
func (o *discovery) addLeftoverSecurityGroups() {
	for _, group := range o.leftoverCandidates.groups {
		name := aws.ToString(group.GroupName)
		found := candidate{kind: topology.KindSecurityGroup, id: aws.ToString(group.GroupId), tags: ec2Tags(group.Tags)}
		if _, known := o.refs[found.id]; known || name == "default" {
			continue
		}

		_, tagged := found.tags[topology.OwnershipTag(o.scope.Cluster)]
		switch {
		case tagged:
			o.addBlockingLeftover(found, "Kubernetes created the group "+name+"; delete it yourself, with the load balancer that uses it")
		case o.ownsResource(aws.ToString(group.VpcId)):
			o.addBlockingLeftover(found, "the group "+name+" in the cluster's VPC does not belong to the cluster; delete it")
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

		found := candidate{kind: actual.KindNetworkInterface, id: aws.ToString(eni.NetworkInterfaceId), tags: ec2Tags(eni.TagSet)}
		description := aws.ToString(eni.Description)
		balancer, isBalancer := strings.CutPrefix(description, "ELB ")
		switch {
		case !isBalancer && eni.Status == ec2types.NetworkInterfaceStatusAvailable:
			o.addBlockingLeftover(found, "it is no longer used ("+description+"); delete it")
		case !isBalancer:
			o.addBlockingLeftover(found, "it holds an address in the cluster's network ("+description+"); delete what it belongs to")
		case o.findBalancerARN(balancer) == "":
			o.addBlockingLeftover(found, "it belongs to the load balancer "+balancer+", and AWS removes it when that is deleted")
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
	ids := awsapi.MapToStrings(eni.Groups, func(group ec2types.GroupIdentifier) *string { return group.GroupId })
	ids = append(ids, aws.ToString(eni.SubnetId), aws.ToString(eni.VpcId))
	return slices.ContainsFunc(ids, o.ownsResource)
}

// ownsResource reports whether the resource with an AWS ID is in the topology, and the cluster owns it.
func (o *discovery) ownsResource(id string) bool {
	resource := o.resources[o.refs[id]]
	return resource != nil && topology.OwnershipOf(resource) == topology.Owned
}

// findBalancerARN returns the ARN of a load balancer, or "" if it no longer exists. name has the form "net/NAME/ID", as in the
// description of a network interface.
func (o *discovery) findBalancerARN(name string) string {
	for _, balancer := range o.loadBalancers.found {
		if arn := aws.ToString(balancer.LoadBalancerArn); strings.HasSuffix(arn, "/"+name) {
			return arn
		}
	}
	return ""
}
