package discovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// ServiceTargets reads the load balancers with which a controller, and not Auto Scaling, may have registered the cluster's nodes. If only
// the list of Classic load balancers fails, it returns the target groups beside the error.
func (r AWSReader) ServiceTargets(ctx context.Context, state actual.State) (actual.Targets, error) {
	names, listErr := r.listServiceClassicELBs(ctx, state)

	ids := topology.Bindings{}
	for _, name := range names {
		ids[topology.Ref{Kind: topology.KindClassicELB, Name: name}] = name
	}
	for _, arn := range state.Facts.ServiceTargetGroups {
		ids[topology.Ref{Kind: topology.KindTargetGroup, Name: arn}] = arn
	}

	targets, readErr := r.Targets(ctx, topology.SortRefs(slices.Collect(maps.Keys(ids))), ids)
	return targets, errors.Join(listErr, readErr)
}

// listServiceClassicELBs returns the names of the Classic load balancers that have one of the cluster's instances, and that no group
// is attached to.
func (r AWSReader) listServiceClassicELBs(ctx context.Context, state actual.State) (names []string, _ error) {
	pages := classicelb.NewDescribeLoadBalancersPaginator(r.Clients.ClassicELB, &classicelb.DescribeLoadBalancersInput{PageSize: page400})
	all, err := awsapi.CollectPages(ctx, pages, func(p *classicelb.DescribeLoadBalancersOutput) []classictypes.LoadBalancerDescription {
		return p.LoadBalancerDescriptions
	})
	if err != nil {
		return nil, fmt.Errorf("list the region's Classic load balancers: %w", err)
	}

	isOfCluster := map[string]bool{}
	for _, instance := range state.Instances {
		isOfCluster[instance.ID] = true
	}

	isAttached := map[string]bool{}
	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		for _, ref := range group.ClassicLoadBalancers {
			name, _ := state.Bindings.ID(ref)
			isAttached[name] = true
		}
	}

	for _, balancer := range all {
		name := aws.ToString(balancer.LoadBalancerName)
		hasNode := slices.ContainsFunc(balancer.Instances, func(i classictypes.Instance) bool { return isOfCluster[aws.ToString(i.InstanceId)] })
		if hasNode && !isAttached[name] {
			names = append(names, name)
		}
	}
	return names, nil
}

// collectServiceTargetGroups returns [actual.Facts.ServiceTargetGroups]. Tags only rule a target group out: a TargetGroupBinding of the AWS
// Load Balancer Controller registers nodes with one that has none.
func (o *discovery) collectServiceTargetGroups() (arns []string) {
	for _, group := range o.targetGroups.found {
		arn := aws.ToString(group.TargetGroupArn)
		servesInstances := group.TargetType == elbtypes.TargetTypeEnumInstance && len(group.LoadBalancerArns) > 0
		if !servesInstances || isOfOtherCluster(o.loadBalancers.tags[arn], o.scope.Cluster) {
			continue
		}

		isInVPC := slices.ContainsFunc(o.ec2Instances, func(i ec2types.Instance) bool { return aws.ToString(i.VpcId) == aws.ToString(group.VpcId) })
		isAttached := slices.ContainsFunc(o.groups.found, func(g asgtypes.AutoScalingGroup) bool { return slices.Contains(g.TargetGroupARNs, arn) })
		if isInVPC && !isAttached {
			arns = append(arns, arn)
		}
	}
	return arns
}

// tagControllerCluster is set by the AWS Load Balancer Controller on what it creates.
const tagControllerCluster = "elbv2.k8s.aws/cluster"

func isOfOtherCluster(tags topology.Tags, cluster string) bool {
	for _, key := range []string{topology.TagCluster, tagControllerCluster} {
		if tags[key] != "" {
			return tags[key] != cluster
		}
	}
	return false
}
