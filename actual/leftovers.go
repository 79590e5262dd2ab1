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

// These kinds may be left when a cluster ends. No topology has them.
const (
	KindSnapshot         topology.Kind = "snapshot"
	KindNetworkInterface topology.Kind = "network-interface"
)

type remainsAnswers struct {
	interfaces []ec2types.NetworkInterface
	groups     []ec2types.SecurityGroup
	snapshots  []ec2types.Snapshot
}

// Tags of the controllers inside Kubernetes on what they make for users' objects; the
// values are NAMESPACE/NAME, or the name alone.
const (
	tagStack          = "service.k8s.aws/stack" // AWS Load Balancer Controller, for a Service
	tagIngressStack   = "ingress.k8s.aws/stack" // and for an Ingress
	tagClaimName      = "kubernetes.io/created-for/pvc/name"
	tagClaimNamespace = "kubernetes.io/created-for/pvc/namespace"
)

// observeRemains asks, only when a cluster ends, for what could hold its networks back and
// for the snapshots that it leaves.
func observeRemains(ctx context.Context, o *observation) error {
	if !o.scope.Ends {
		return nil
	}
	var err error
	o.remains.snapshots, err = awsapi.OwnSnapshots(ctx, o.clients.EC2, awsapi.Filter("tag:"+topology.TagCluster, o.scope.Cluster))
	networks := o.networks()
	if err != nil || len(networks) == 0 {
		return err
	}
	interfaces := ec2.NewDescribeNetworkInterfacesPaginator(o.clients.EC2, &ec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{awsapi.Filter("vpc-id", networks...)}, MaxResults: page1000,
	})
	o.remains.interfaces, err = awsapi.All(ctx, interfaces, func(p *ec2.DescribeNetworkInterfacesOutput) []ec2types.NetworkInterface {
		return p.NetworkInterfaces
	})
	if err != nil {
		return err
	}
	groups := ec2.NewDescribeSecurityGroupsPaginator(o.clients.EC2, &ec2.DescribeSecurityGroupsInput{
		Filters: []ec2types.Filter{awsapi.Filter("vpc-id", networks...)}, MaxResults: page1000,
	})
	o.remains.groups, err = awsapi.All(ctx, groups, func(p *ec2.DescribeSecurityGroupsOutput) []ec2types.SecurityGroup { return p.SecurityGroups })
	return err
}

// networks are the VPCs that the cluster has anything in.
func (o *observation) networks() []string {
	ids := awsapi.Texts(o.vpcs.found, func(v ec2types.Vpc) *string { return v.VpcId })
	ids = append(ids, awsapi.Texts(o.subnets, func(s ec2types.Subnet) *string { return s.VpcId })...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

func convertRemains(o *observation) {
	if !o.scope.Ends {
		return
	}
	o.leftoverClaims()
	o.leftoverServiceBalancers()
	o.leftoverGroups()
	o.leftoverInterfaces()
	for _, s := range o.remains.snapshots {
		tags := ec2Tags(s.Tags)
		reason := "it carries the cluster's tag; remove it if it is not needed"
		if tags[topology.TagRetired] != "" {
			reason = "final snapshot of an etcd volume of the deleted cluster: " + aws.ToString(s.Description)
		}
		o.addLeftover(candidate{KindSnapshot, aws.ToString(s.SnapshotId), tags, aws.ToTime(s.StartTime)}, reason)
	}
}

// block notes what an operator must remove before the cluster's networks can go.
func (o *observation) block(c candidate, reason string) {
	told := func(l Leftover) bool { return l.Kind == c.kind && l.ID == c.id }
	o.leftovers = slices.DeleteFunc(o.leftovers, told)
	o.addLeftover(c, reason)
	o.leftovers[len(o.leftovers)-1].InTheWay = true
}

// leftoverClaims tells the volumes of Kubernetes' claims, and those that outlived their
// instance: user data, which only its owner may delete.
func (o *observation) leftoverClaims() {
	for _, v := range o.volumes {
		tags := ec2Tags(v.Tags)
		_, _, _, ofEtcd := etcdSeat(tags)
		var reason string
		switch claim := tags[tagClaimName]; {
		case claim != "":
			reason = fmt.Sprintf("Kubernetes created it for the claim %s/%s", tags[tagClaimNamespace], claim)
		case !ofEtcd && !topology.IsRetiredVolume(tags) && v.State == ec2types.VolumeStateAvailable:
			reason = "it outlived its instance, as deleteOnTermination: false asks"
		default:
			continue
		}
		o.addLeftover(candidate{topology.KindVolume, aws.ToString(v.VolumeId), tags, aws.ToTime(v.CreateTime)}, reason+"; it is never removed: delete it when its data is not needed")
	}
}

// leftoverServiceBalancers tells the load balancers that Kubernetes made for Services.
func (o *observation) leftoverServiceBalancers() {
	for _, l := range o.loadBalancers.found {
		arn := aws.ToString(l.LoadBalancerArn)
		tags := o.loadBalancers.tags[arn]
		_, ours := tags[topology.OwnershipTag(o.scope.Cluster)]
		service := cmp.Or(tags[tagService], tags[tagStack], tags[tagIngressStack])
		if service == "" || !ours && !o.owns(tags) && tags["elbv2.k8s.aws/cluster"] != o.scope.Cluster {
			continue
		}
		o.block(candidate{topology.KindLoadBalancer, aws.ToString(l.LoadBalancerName), tags, aws.ToTime(l.CreatedTime)},
			"Kubernetes created it for "+service+"; it is never removed: delete it, because it uses addresses in the cluster's subnets")
	}
}

// leftoverGroups tells security groups that are not the cluster's: in its own VPC all of
// them, for none may be left in a VPC that goes, and elsewhere those with its tag.
func (o *observation) leftoverGroups() {
	for _, g := range o.remains.groups {
		id := aws.ToString(g.GroupId)
		tags := ec2Tags(g.Tags)
		if _, known := o.refs[id]; known || aws.ToString(g.GroupName) == "default" {
			continue
		}
		_, tagged := tags[topology.OwnershipTag(o.scope.Cluster)]
		vpc := o.resources[o.ref(g.VpcId)]
		own := vpc != nil && topology.Owner(vpc) == topology.Owned
		switch name := aws.ToString(g.GroupName); {
		case tagged:
			o.block(candidate{kind: topology.KindSecurityGroup, id: id, tags: tags}, "Kubernetes created the group "+name+"; it is never removed: delete it with the load balancer that uses it")
		case own:
			o.block(candidate{kind: topology.KindSecurityGroup, id: id, tags: tags}, "the group "+name+" in the cluster's VPC does not belong to the cluster; delete it")
		}
	}
}

// leftoverInterfaces tells addresses in what is ours that no instance, gateway or load
// balancer holds that is told already.
func (o *observation) leftoverInterfaces() {
	for _, n := range o.remains.interfaces {
		if !o.holdsOurs(n) || n.Attachment != nil && n.Attachment.InstanceId != nil || ofNATGateway(n) {
			continue
		}
		found := candidate{kind: KindNetworkInterface, id: aws.ToString(n.NetworkInterfaceId), tags: ec2Tags(n.TagSet)}
		balancer, ofBalancer := strings.CutPrefix(aws.ToString(n.Description), "ELB ")
		switch {
		case !ofBalancer && n.Status == ec2types.NetworkInterfaceStatusAvailable:
			o.block(found, fmt.Sprintf("it is no longer used (%s); delete it", aws.ToString(n.Description)))
		case !ofBalancer:
			o.block(found, fmt.Sprintf("it holds an address in the cluster's network (%s); delete what it belongs to", aws.ToString(n.Description)))
		case !o.balancerStands(balancer):
			o.block(found, fmt.Sprintf("it belongs to the load balancer %s, and AWS removes it when that is deleted", balancer))
		}
	}
}

// ofNATGateway knows both spellings: the SDK's own, and the one that AWS answers with.
func ofNATGateway(n ec2types.NetworkInterface) bool {
	return n.InterfaceType == ec2types.NetworkInterfaceTypeNatGateway || n.InterfaceType == "nat_gateway"
}

// holdsOurs reports whether an interface keeps a subnet or security group of ours.
func (o *observation) holdsOurs(n ec2types.NetworkInterface) bool {
	ids := append(awsapi.Texts(n.Groups, func(g ec2types.GroupIdentifier) *string { return g.GroupId }), aws.ToString(n.SubnetId), aws.ToString(n.VpcId))
	return slices.ContainsFunc(ids, func(id string) bool {
		r := o.resources[o.refs[id]]
		return r != nil && topology.Owner(r) == topology.Owned
	})
}

// balancerStands reports whether a load balancer, as the description of an interface
// names it ("net/NAME/ID"), is still there.
func (o *observation) balancerStands(name string) bool {
	return slices.ContainsFunc(o.loadBalancers.found, func(l elbtypes.LoadBalancer) bool {
		return strings.HasSuffix(aws.ToString(l.LoadBalancerArn), "/"+name)
	})
}
