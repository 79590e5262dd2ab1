package inventory

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A response is one AWS read of a reconcile, restated as a query (filters on a list of all such resources in the account),
// together with the items that AWS returned.
type response struct {
	*query
	items []item
	// partial is set if AWS returned more than the cluster's items, so the query's filters must be applied to them.
	partial bool
}

// convertRead converts a read to a query on an account-wide list. The result's query is nil if no list covers the read.
func convertRead(r awsapi.Read, cluster string) response {
	for _, try := range []func(awsapi.Read, string) response{convertEC2Read, convertIAMRead, convertOtherRead} {
		if found := try(r, cluster); found.query != nil {
			return found
		}
	}
	return response{}
}

// outputItems returns the items in a read's output, or nil if the read failed. Callers only use the result of a failed read if
// the error is "not found".
func outputItems[Output any](r awsapi.Read, items func(*Output) []item) []item {
	if out, ok := r.Output.(*Output); ok && r.Err == nil {
		return items(out)
	}
	return nil
}

// newFilteredResponse converts a read with EC2-style filters and optional ID filters. It returns the zero value if the list
// cannot reproduce the read: a filter is unsupported or has a wildcard, there is no filter, or the first filter is on a tag
// other than the cluster tag.
func newFilteredResponse(l *resourceList, items []item, filters []ec2types.Filter, ids ...filter) response {
	q := &query{list: l, filters: slices.DeleteFunc(ids, func(f filter) bool { return len(f.values) == 0 })}
	for _, f := range filters {
		name := aws.ToString(f.Name)
		isSupported := strings.HasPrefix(name, "tag:") || slices.Contains(l.attributes, name)
		hasWildcard := strings.ContainsAny(strings.Join(f.Values, ""), "*?")
		if !isSupported || hasWildcard {
			return response{}
		}
		q.filters = append(q.filters, equals(name, slices.Clone(f.Values)...))
	}
	if len(q.filters) == 0 || strings.HasPrefix(q.filters[0].name, "tag:") && q.filters[0].name != clusterTag {
		return response{}
	}
	return response{query: q, items: items}
}

// convertEC2Read restates an EC2 or Auto Scaling read as a query. It returns zero if no account-wide list covers the read.
func convertEC2Read(r awsapi.Read, cluster string) response {
	switch in := r.Input.(type) {
	case *ec2.DescribeVpcsInput:
		return newFilteredResponse(vpcs, outputItems(r, vpcItems), in.Filters, equals("vpc-id", in.VpcIds...))
	case *ec2.DescribeDhcpOptionsInput:
		return newFilteredResponse(dhcpOptions, outputItems(r, dhcpItems), in.Filters)
	case *ec2.DescribeInternetGatewaysInput:
		return newFilteredResponse(gateways, outputItems(r, gatewayItems), in.Filters)
	case *ec2.DescribeSubnetsInput:
		return newFilteredResponse(subnets, outputItems(r, subnetItems), in.Filters)
	case *ec2.DescribeAddressesInput:
		return newFilteredResponse(addresses, outputItems(r, addressItems), in.Filters)
	case *ec2.DescribeNatGatewaysInput:
		return newFilteredResponse(natGateways, outputItems(r, natItems), in.Filter)
	case *ec2.DescribeRouteTablesInput:
		return newFilteredResponse(routeTables, outputItems(r, routeTableItems), in.Filters)
	case *ec2.DescribeSecurityGroupsInput:
		return newFilteredResponse(securityGroups, outputItems(r, securityGroupItems), in.Filters)
	case *ec2.DescribeSecurityGroupRulesInput:
		return newFilteredResponse(securityGroupRules, outputItems(r, ruleItems), in.Filters)
	case *ec2.DescribeKeyPairsInput:
		return newFilteredResponse(keyPairs, outputItems(r, keyPairItems), in.Filters)
	case *ec2.DescribeVolumesInput:
		return newFilteredResponse(volumes, outputItems(r, volumeItems), in.Filters, equals("volume-id", in.VolumeIds...))
	case *ec2.DescribeLaunchTemplatesInput:
		return newFilteredResponse(launchTemplates, outputItems(r, templateItems), in.Filters)
	case *ec2.DescribeInstancesInput:
		return newFilteredResponse(instances, outputItems(r, instanceItems), in.Filters)
	case *ec2.DescribeNetworkInterfacesInput:
		found := newFilteredResponse(balancerInterfaces, outputItems(r, interfaceItems), in.Filters)
		if found.query != nil { // the VPC may have the load balancers of other clusters, and of Services
			found.filters = append(found.filters, startsWith("description", "ELB net/"+topology.LoadBalancerName("api", cluster)+"/"))
			found.partial = true
		}
		return found
	case *autoscaling.DescribeAutoScalingGroupsInput:
		var filters []ec2types.Filter
		for _, f := range in.Filters {
			filters = append(filters, ec2types.Filter{Name: f.Name, Values: f.Values})
		}
		return newFilteredResponse(groups, outputItems(r, groupItems), filters, equals("name", in.AutoScalingGroupNames...))
	}
	return response{}
}

func newResponse(l *resourceList, items []item, filters ...filter) response {
	return response{query: &query{list: l, filters: filters}, items: items}
}

func (r response) markPartial() response {
	r.partial = true
	return r
}

// convertIAMRead restates a read of IAM roles or OIDC providers as a query. It returns zero for any other read.
func convertIAMRead(r awsapi.Read, cluster string) response {
	entries := func(part string, role *string, values []string) (all []item) {
		for _, value := range values {
			all = append(all, roleEntry(part, role, value))
		}
		return all
	}
	switch in := r.Input.(type) {
	case *iam.GetRoleInput:
		return newResponse(roles, outputItems(r, func(out *iam.GetRoleOutput) []item { return []item{roleItem(*out.Role)} }), equals("role", *in.RoleName))
	case *iam.ListRolePoliciesInput:
		return newResponse(roles, outputItems(r, func(out *iam.ListRolePoliciesOutput) []item { return entries("inline", in.RoleName, out.PolicyNames) }), equals("inline", *in.RoleName))
	case *iam.GetRolePolicyInput:
		return newResponse(roles, outputItems(r, func(out *iam.GetRolePolicyOutput) []item {
			return []item{policyItem(in.RoleName, in.PolicyName, out.PolicyDocument)}
		}), equals("document", *in.RoleName+"/"+*in.PolicyName))
	case *iam.ListAttachedRolePoliciesInput:
		return newResponse(roles, outputItems(r, func(out *iam.ListAttachedRolePoliciesOutput) []item {
			return entries("attached", in.RoleName, awsapi.MapToStrings(out.AttachedPolicies, func(p iamtypes.AttachedPolicy) *string { return p.PolicyArn }))
		}), equals("attached", *in.RoleName))
	case *iam.ListRolesInput:
		return newResponse(roles, outputItems(r, func(out *iam.ListRolesOutput) (all []item) {
			for _, role := range out.Roles {
				all = append(all, roleNameItem(role.RoleName))
			}
			return all
		}), endsWith("name", "."+cluster)).markPartial()
	case *iam.ListOpenIDConnectProvidersInput:
		return newResponse(oidcProviders, outputItems(r, providerItems), filter{name: "arn", values: []string{cluster}, match: strings.Contains}).markPartial()
	}
	return response{}
}

// convertOtherRead restates an ELB, EventBridge, Route 53 or S3 read as a query, or returns zero if no list covers it.
func convertOtherRead(r awsapi.Read, cluster string) response {
	object := func(bucket, key *string, items []item) response {
		return response{query: objectQuery(r.Region, bucket, *key, *key), items: items}
	}
	switch in := r.Input.(type) {
	case *elb.DescribeLoadBalancersInput:
		return newFilteredResponse(balancers, outputItems(r, balancerItems), nil, equals("arn", in.LoadBalancerArns...), equals("name", in.Names...))
	case *elb.DescribeTargetGroupsInput:
		return newFilteredResponse(balancers, outputItems(r, targetGroupItems), nil, equals("arn", in.TargetGroupArns...))
	case *elb.DescribeTagsInput:
		return newResponse(balancerTags, outputItems(r, tagItems), equals("arn", in.ResourceArns...))
	case *eventbridge.ListRulesInput:
		return newResponse(eventRules, outputItems(r, eventRuleItems), startsWith("name", aws.ToString(in.NamePrefix)))
	case *route53.ListHostedZonesByNameInput:
		out, _ := r.Output.(*route53.ListHostedZonesByNameOutput)
		return newResponse(hostedZones, outputItems(r, zoneItems), equals("name", listZoneNames(cluster, in, out)...)).markPartial()
	case *route53.ListResourceRecordSetsInput: // the name filter is filled in when recording ends
		q := &query{list: records, scope: listScope{id: *in.HostedZoneId}, filters: []filter{equals("name"), equals("type", "A", "AAAA")}}
		return response{query: q, items: outputItems(r, recordItems), partial: true}
	case *s3.GetObjectInput:
		return object(in.Bucket, in.Key, outputItems(r, func(out *s3.GetObjectOutput) []item { return []item{objectItem(in.Key, out.ETag)} }))
	case *s3.HeadObjectInput:
		return object(in.Bucket, in.Key, outputItems(r, func(out *s3.HeadObjectOutput) []item { return []item{objectItem(in.Key, out.ETag)} }))
	case *s3.ListObjectsV2Input:
		if in.Delimiter == nil {
			prefix := aws.ToString(in.Prefix)
			q := objectQuery(r.Region, in.Bucket, max(prefix, aws.ToString(in.StartAfter)), prefix+lastKey)
			return response{query: q, items: outputItems(r, objectItems), partial: true}
		}
	}
	return response{}
}

// isImplied reports whether a read need not be watched for changes, because its response can only change if that of another read
// does.
func isImplied(r awsapi.Read) bool {
	switch r.Input.(type) {
	case *ec2.DescribeLaunchTemplateVersionsInput: // versions are immutable, and the template has the latest version number
		return r.Err == nil
	case *sqs.GetQueueUrlInput: // the attributes of a queue that exists are read too
		return r.Err == nil
	case *s3.GetBucketLocationInput, *s3.HeadBucketInput:
		return true
	}
	return false
}

// A call sends one read.
type call func(context.Context, awsapi.Clients) (any, error)

// newCall returns a function that sends input again, or nil if the input type is not supported. Every operation is listed,
// because the SDK cannot dispatch on the input type.
func newCall(input any) call {
	for _, try := range []func(any) call{newComputeCall, newBalancerCall, newOtherCall} {
		if found := try(input); found != nil {
			return found
		}
	}
	return nil
}

func newComputeCall(input any) call {
	switch in := input.(type) {
	case *ec2.DescribeVpcAttributeInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.EC2.DescribeVpcAttribute(ctx, in) }
	case *ec2.DescribeImagesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.EC2.DescribeImages(ctx, in) }
	case *ec2.DescribeInstanceTypesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.EC2.DescribeInstanceTypes(ctx, in) }
	case *ec2.DescribeEgressOnlyInternetGatewaysInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.EC2.DescribeEgressOnlyInternetGateways(ctx, in)
		}
	case *autoscaling.DescribeLifecycleHooksInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.AutoScaling.DescribeLifecycleHooks(ctx, in)
		}
	case *autoscaling.DescribePoliciesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.AutoScaling.DescribePolicies(ctx, in)
		}
	case *autoscaling.DescribeScheduledActionsInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.AutoScaling.DescribeScheduledActions(ctx, in)
		}
	case *autoscaling.DescribeWarmPoolInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.AutoScaling.DescribeWarmPool(ctx, in)
		}
	case *ssm.GetParameterInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.SSM.GetParameter(ctx, in) }
	}
	return nil
}

func newBalancerCall(input any) call {
	switch in := input.(type) {
	case *elb.DescribeListenersInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.ELB.DescribeListeners(ctx, in) }
	case *elb.DescribeLoadBalancerAttributesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.ELB.DescribeLoadBalancerAttributes(ctx, in)
		}
	case *elb.DescribeTargetGroupAttributesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.ELB.DescribeTargetGroupAttributes(ctx, in)
		}
	case *elb.DescribeTargetHealthInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.ELB.DescribeTargetHealth(ctx, in) }
	case *classicelb.DescribeLoadBalancersInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.ClassicELB.DescribeLoadBalancers(ctx, in)
		}
	case *classicelb.DescribeTagsInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.ClassicELB.DescribeTags(ctx, in) }
	case *classicelb.DescribeLoadBalancerAttributesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.ClassicELB.DescribeLoadBalancerAttributes(ctx, in)
		}
	case *classicelb.DescribeInstanceHealthInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.ClassicELB.DescribeInstanceHealth(ctx, in)
		}
	}
	return nil
}

func newOtherCall(input any) call {
	switch in := input.(type) {
	case *iam.GetInstanceProfileInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.IAM.GetInstanceProfile(ctx, in) }
	case *iam.GetOpenIDConnectProviderInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.IAM.GetOpenIDConnectProvider(ctx, in)
		}
	case *route53.GetHostedZoneInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.Route53.GetHostedZone(ctx, in) }
	case *sqs.GetQueueUrlInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.SQS.GetQueueUrl(ctx, in) }
	case *sqs.GetQueueAttributesInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.SQS.GetQueueAttributes(ctx, in) }
	case *sqs.ListQueueTagsInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.SQS.ListQueueTags(ctx, in) }
	case *eventbridge.ListTagsForResourceInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.EventBridge.ListTagsForResource(ctx, in)
		}
	case *eventbridge.ListRuleNamesByTargetInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.EventBridge.ListRuleNamesByTarget(ctx, in)
		}
	case *cloudwatch.DescribeAlarmsInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) { return c.CloudWatch.DescribeAlarms(ctx, in) }
	case *cloudwatch.ListTagsForResourceInput:
		return func(ctx context.Context, c awsapi.Clients) (any, error) {
			return c.CloudWatch.ListTagsForResource(ctx, in)
		}
	}
	return nil
}
