package discovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

type loadBalancerResponses struct {
	found []elbtypes.LoadBalancer
	// tags has the tags of both load balancers and target groups, by ARN.
	tags       map[string]topology.Tags
	attributes map[string]attributes // by ARN
}

// tagService is set by the Kubernetes cloud controller on the resources that it creates for a Service.
const tagService = "kubernetes.io/service-name"

// observeLoadBalancers reads the network load balancers that have not failed. ELB cannot filter by tag, so it lists the whole
// account.
func observeLoadBalancers(ctx context.Context, o *discovery) error {
	all, err := o.scope.Balancers.loadBalancers.get(ctx, func() ([]elbtypes.LoadBalancer, error) {
		return listLoadBalancers(ctx, o.clients.ELB)
	})
	if err != nil {
		return err
	}

	o.loadBalancers.found = slices.DeleteFunc(all, func(balancer elbtypes.LoadBalancer) bool {
		hasFailed := balancer.State != nil && balancer.State.Code == elbtypes.LoadBalancerStateEnumFailed
		return hasFailed || balancer.Type != elbtypes.LoadBalancerTypeEnumNetwork
	})
	return nil
}

func listLoadBalancers(ctx context.Context, api *elb.Client) ([]elbtypes.LoadBalancer, error) {
	pages := elb.NewDescribeLoadBalancersPaginator(api, &elb.DescribeLoadBalancersInput{PageSize: page400})
	all, err := awsapi.CollectPages(ctx, pages, func(p *elb.DescribeLoadBalancersOutput) []elbtypes.LoadBalancer { return p.LoadBalancers })
	if err != nil {
		return nil, fmt.Errorf("list the region's load balancers: %w", err)
	}
	return all, nil
}

// observeLoadBalancerTags reads the tags of the load balancers and target groups that may be the cluster's.
func observeLoadBalancerTags(ctx context.Context, o *discovery) error {
	// Saved tags are only used for the resources of others. The cluster's own are always read again.
	o.loadBalancers.tags = map[string]topology.Tags{}
	var unread []string
	for _, arn := range o.candidateBalancerARNs() {
		tags, isForeign := o.scope.Balancers.foreignTags(arn, o.scope.Cluster)
		if isForeign && !o.isShared(topology.KindTargetGroup, arn) {
			o.loadBalancers.tags[arn] = tags
		} else {
			unread = append(unread, arn)
		}
	}

	batches := slices.Collect(slices.Chunk(unread, awsapi.MaxTagARNs))
	descriptions, err := fetchLists(ctx, batches, func(ctx context.Context, arns []string) ([]elbtypes.TagDescription, error) {
		return describeRemainingTags(ctx, o.clients.ELB, arns)
	})
	if err != nil {
		return err
	}

	for _, description := range descriptions {
		arn := aws.ToString(description.ResourceArn)
		tags := elbTags(description.Tags)
		o.loadBalancers.tags[arn] = tags
		o.scope.Balancers.saveTags(arn, tags)
	}
	return nil
}

// candidateBalancerARNs returns the load balancers and target groups in the cluster's VPCs, so that hundreds of others in the
// account cost no extra calls. A health check reads no VPC, so it finds the cluster's target groups by their attachments.
func (o *discovery) candidateBalancerARNs() []string {
	var arns []string
	for _, balancer := range o.loadBalancers.found {
		if o.isClusterVPC(balancer.VpcId) {
			arns = append(arns, aws.ToString(balancer.LoadBalancerArn))
		}
	}
	for _, group := range o.targetGroups.found {
		arn := aws.ToString(group.TargetGroupArn)
		if o.isClusterVPC(group.VpcId) || (o.scope.HealthOnly && o.isAttachedToNonWorkers(arn)) {
			arns = append(arns, arn)
		}
	}
	return arns
}

// isAttachedToNonWorkers reports whether a target group is attached to the control plane, the API servers or the bastions. kops
// attaches its own target groups only to those.
func (o *discovery) isAttachedToNonWorkers(arn string) bool {
	return slices.ContainsFunc(o.groups.found, func(group asgtypes.AutoScalingGroup) bool {
		return slices.Contains(group.TargetGroupARNs, arn) && topology.RoleOf(groupTags(group.Tags)) != topology.Worker
	})
}

// describeRemainingTags is [describeBalancerTags] without what has been deleted since it was listed, as happens with a Service. AWS
// refuses a whole batch for one such ARN.
func describeRemainingTags(ctx context.Context, api *elb.Client, arns []string) ([]elbtypes.TagDescription, error) {
	descriptions, err := describeBalancerTags(ctx, api, arns...)
	if !awscall.IsNotFound(err) {
		return descriptions, err
	}

	return fetchLists(ctx, arns, awsapi.IgnoreNotFound(func(ctx context.Context, arn string) ([]elbtypes.TagDescription, error) {
		return describeBalancerTags(ctx, api, arn)
	}))
}

// describeBalancerTags reads the tags of up to [awsapi.MaxTagARNs] load balancers and target groups.
func describeBalancerTags(ctx context.Context, api *elb.Client, arns ...string) ([]elbtypes.TagDescription, error) {
	out, err := api.DescribeTags(ctx, &elb.DescribeTagsInput{ResourceArns: arns})
	if err != nil {
		return nil, fmt.Errorf("read the tags of %s: %w", printable.JoinFirst(arns, 1, ", "), err)
	}
	return out.TagDescriptions, nil
}

// balancerTags returns the tags of a load balancer, or nil if they were not read.
func (o *discovery) balancerTags(balancer elbtypes.LoadBalancer) topology.Tags {
	return o.loadBalancers.tags[aws.ToString(balancer.LoadBalancerArn)]
}

// isClusterVPC reports whether a VPC is the cluster's or contains one of its subnets. A VPC that has lost its tags therefore
// still counts.
func (o *discovery) isClusterVPC(vpc *string) bool {
	return slices.Contains(o.vpcIDs(), aws.ToString(vpc))
}

// isOwnedBalancer reports whether tags belong to a network or Classic load balancer that kops created for the API or the
// bastions. Load balancers that Kubernetes creates for Services have the cluster's tags too, and are excluded.
func (o *discovery) isOwnedBalancer(tags topology.Tags) bool {
	hasKopsName := slices.ContainsFunc(balancerPrefixes, func(prefix string) bool {
		return tags[topology.TagName] == prefix+"."+o.scope.Cluster
	})
	return hasKopsName && o.hasOwnershipTags(tags) && tags[tagService] == ""
}

// ownedLoadBalancers returns the cluster's network load balancers, newest revision first.
func (o *discovery) ownedLoadBalancers() []elbtypes.LoadBalancer {
	owned := slices.DeleteFunc(slices.Clone(o.loadBalancers.found), func(balancer elbtypes.LoadBalancer) bool {
		return !o.isOwnedBalancer(o.balancerTags(balancer))
	})
	slices.SortStableFunc(owned, func(a, b elbtypes.LoadBalancer) int {
		return cmp.Compare(revisionOf(o.balancerTags(b)), revisionOf(o.balancerTags(a)))
	})
	return owned
}

// revisionOf returns the value of [topology.TagRevision], or zero for a resource that did not replace another.
func revisionOf(tags topology.Tags) int64 {
	revision, _ := strconv.ParseInt(tags[topology.TagRevision], 10, 64)
	return revision
}

func observeLoadBalancerAttributes(ctx context.Context, o *discovery) (err error) {
	arns := awsapi.MapToStrings(o.ownedLoadBalancers(), func(balancer elbtypes.LoadBalancer) *string { return balancer.LoadBalancerArn })
	o.loadBalancers.attributes, err = fetchByKey(ctx, arns, o.readLoadBalancerAttributes)
	return err
}

func (o *discovery) readLoadBalancerAttributes(ctx context.Context, arn string) (attributes, error) {
	out, err := o.clients.ELB.DescribeLoadBalancerAttributes(ctx, &elb.DescribeLoadBalancerAttributesInput{LoadBalancerArn: &arn})
	if err != nil {
		return nil, fmt.Errorf("read the attributes of %s: %w", arn, err)
	}
	return convertAttributes(out.Attributes, func(a elbtypes.LoadBalancerAttribute) (*string, *string) { return a.Key, a.Value }), nil
}

// convertLoadBalancers adds the newest revision of each of the cluster's network load balancers to the observed resources. It
// reports older revisions as unmanaged.
func convertLoadBalancers(o *discovery) {
	newest := map[string]int64{}
	for _, balancer := range o.ownedLoadBalancers() {
		arn := aws.ToString(balancer.LoadBalancerArn)
		tags := maps.Clone(o.loadBalancers.tags[arn])
		name := tags[topology.TagName]

		revision := revisionOf(tags)
		if latest, ok := newest[name]; ok && revision < latest {
			replaced := candidate{kind: topology.KindLoadBalancer, id: arn, tags: tags, created: aws.ToTime(balancer.CreatedTime)}
			o.addLeftover(replaced, fmt.Sprintf("revision %d has replaced it", latest))
			continue
		}
		newest[name] = revision

		delete(tags, topology.TagRevision) // bookkeeping by kops, which the manifest does not specify
		if o.isReplacingClassicELB(tags) {
			delete(tags, topology.TagReplaces)
		}

		o.addResource(arn, topology.LoadBalancer{
			Name:           name,
			AWSName:        aws.ToString(balancer.LoadBalancerName),
			Internal:       balancer.Scheme == elbtypes.LoadBalancerSchemeEnumInternal,
			Subnets:        o.subnetMappings(balancer),
			SecurityGroups: o.refsByID(balancer.SecurityGroups),
			CrossZone:      o.loadBalancers.attributes[arn].boolValue("load_balancing.cross_zone.enabled"),
			AccessLog:      o.loadBalancers.attributes[arn].accessLog(),
			AddressType:    string(cmp.Or(balancer.IpAddressType, elbtypes.IpAddressTypeIpv4)),
			Tags:           tags,
			Ownership:      topology.Owned,
		})
	}
}

func (o *discovery) subnetMappings(balancer elbtypes.LoadBalancer) []topology.SubnetMapping {
	var mappings []topology.SubnetMapping
	for _, zone := range balancer.AvailabilityZones {
		mapping := topology.SubnetMapping{Subnet: o.refByID(zone.SubnetId)}
		for _, address := range zone.LoadBalancerAddresses {
			mapping.PrivateIPv4 = aws.ToString(address.PrivateIPv4Address)
			mapping.Allocation = o.refByID(address.AllocationId)
		}
		mappings = append(mappings, mapping)
	}
	slices.SortFunc(mappings, func(a, b topology.SubnetMapping) int { return topology.CompareRefs(a.Subnet, b.Subnet) })
	return mappings
}

// accessLog returns the access log location, or zero if logging is off. AWS keeps reporting the last bucket in that case.
func (a attributes) accessLog() topology.AccessLog {
	if !a.boolValue("access_logs.s3.enabled") {
		return topology.AccessLog{}
	}
	return topology.AccessLog{Bucket: a["access_logs.s3.bucket"], Prefix: a["access_logs.s3.prefix"]}
}
