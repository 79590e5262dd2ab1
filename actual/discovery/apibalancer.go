package discovery

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/topology"
)

// FindAPIBalancer returns the newest revision of the network load balancer of a cluster's API servers. awsName is the name of its
// first revision. If there is none, the error is one for [awscall.IsNotFound].
func FindAPIBalancer(ctx context.Context, api *elb.Client, cluster, awsName string) (elbtypes.LoadBalancer, error) {
	all, err := listLoadBalancers(ctx, api)
	if err != nil {
		return elbtypes.LoadBalancer{}, err
	}

	// The names of the revisions differ only in the hash at their end.
	withoutHash := awsName[:strings.LastIndex(awsName, "-")+1]

	var newest elbtypes.LoadBalancer
	var newestRevision int64
	for _, balancer := range all {
		name := aws.ToString(balancer.LoadBalancerName)
		switch {
		case name == awsName && newestRevision == 0:
			newest = balancer
		case name != awsName && strings.HasPrefix(name, withoutHash):
			revision, err := readRevision(ctx, api, aws.ToString(balancer.LoadBalancerArn), "api."+cluster)
			if err != nil {
				return elbtypes.LoadBalancer{}, err
			}
			if revision > newestRevision {
				newest = balancer
				newestRevision = revision
			}
		}
	}

	if newest.LoadBalancerArn == nil {
		message := "the load balancer " + awsName + " does not exist"
		return elbtypes.LoadBalancer{}, &elbtypes.LoadBalancerNotFoundException{Message: &message}
	}
	return newest, nil
}

// readRevision returns the revision of a load balancer, or zero unless it has the given Name tag.
func readRevision(ctx context.Context, api *elb.Client, arn, name string) (int64, error) {
	descriptions, err := describeBalancerTags(ctx, api, arn)
	if err != nil {
		return 0, err
	}

	tags := elbTags(firstOrZero(descriptions).Tags)
	if tags[topology.TagName] != name {
		return 0, nil
	}
	return revisionOf(tags), nil
}
