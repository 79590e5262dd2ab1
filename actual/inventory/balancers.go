package inventory

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

const (
	// ownersMaxAge is how long the owner of a known load balancer is cached. directoryMaxAge is how long the list of load
	// balancers is cached.
	ownersMaxAge, directoryMaxAge = time.Hour, time.Minute
	// maxTagARNs is ELB's limit for one DescribeTags call.
	maxTagARNs = 20
	// tagService is set on the load balancers that Kubernetes creates for Services. These have the cluster's tags too.
	tagService = "kubernetes.io/service-name"
)

// A balancerDirectory caches which cluster each load balancer and target group belongs to, because ELB cannot filter by tag.
type balancerDirectory struct {
	listedAt, tagsReadAt time.Time
	// owners maps every ARN in the account to its cluster name, or to "" if it has no cluster.
	owners map[string]string
}

// balancers lists two items for each load balancer and target group: its description with an "arn" attribute, and its ARN with
// an "owner" attribute.
var balancers = &resourceList{name: "load balancers", read: func(ctx context.Context, s listRequest, found func(item)) error {
	a := s.account
	if err := a.lockDirectory(ctx); err != nil {
		return err
	}
	defer func() { <-a.lock }()
	if err := a.directory.refresh(ctx, s.clients, found); err != nil {
		return err
	}
	for arn, cluster := range a.directory.owners {
		found(ownerItem(arn, cluster))
	}
	return nil
}}

func ownerItem(arn, cluster string) item { return item{arn, []attribute{{"owner", cluster}}} }

func balancerItems(out *elb.DescribeLoadBalancersOutput) []item {
	return itemsOf(out.LoadBalancers, func(l *elbtypes.LoadBalancer) []attribute {
		return []attribute{newAttribute("arn", l.LoadBalancerArn), newAttribute("name", l.LoadBalancerName)}
	})
}

func targetGroupItems(out *elb.DescribeTargetGroupsOutput) []item {
	return itemsOf(out.TargetGroups, func(g *elbtypes.TargetGroup) []attribute { return []attribute{newAttribute("arn", g.TargetGroupArn)} })
}

// refresh lists all load balancers and target groups, calls found for each, and reads the tags of those whose owner is not
// cached.
func (d *balancerDirectory) refresh(ctx context.Context, c awsapi.Clients, found func(item)) error {
	now := time.Now()
	owners := map[string]string{}
	unknown := []string{}
	if now.Sub(d.tagsReadAt) >= ownersMaxAge {
		d.owners = nil
		d.tagsReadAt = now
	}
	visit := func(it item) {
		found(it)
		arn := it.attributes[0].value
		if owner, known := d.owners[arn]; known {
			owners[arn] = owner
		} else {
			unknown = append(unknown, arn)
		}
	}
	balancerPages := elb.NewDescribeLoadBalancersPaginator(c.ELB, &elb.DescribeLoadBalancersInput{PageSize: page400})
	if err := readPages(ctx, balancerPages, balancerItems, visit); err != nil {
		return err
	}
	targetGroupPages := elb.NewDescribeTargetGroupsPaginator(c.ELB, &elb.DescribeTargetGroupsInput{PageSize: page400})
	if err := readPages(ctx, targetGroupPages, targetGroupItems, visit); err != nil {
		return err
	}
	err := readTags(ctx, c, unknown, func(it item) {
		described := it.value.(*elbtypes.TagDescription)
		owners[aws.ToString(described.ResourceArn)] = owningCluster(described.Tags)
	})
	if err != nil {
		return err
	}
	d.owners = owners
	d.listedAt = now
	return nil
}

// owningCluster returns the cluster name in the tags, or "" if there is none or Kubernetes created the resource for a Service.
func owningCluster(elbTags []elbtypes.Tag) string {
	tags := map[string]string{}
	for _, t := range elbTags {
		tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	if tags[tagService] != "" {
		return ""
	}
	return tags[topology.TagCluster]
}

// balancerTags lists the tags of those load balancers and target groups whose tags an earlier reconcile has read.
var balancerTags = &resourceList{name: "tags of load balancers", rotates: true, read: func(ctx context.Context, s listRequest, found func(item)) error {
	var arns []string
	for _, q := range s.queries {
		arns = append(arns, q.filters[0].values...)
	}
	slices.Sort(arns)
	return readTags(ctx, s.clients, slices.Compact(arns), found)
}}

func tagItems(out *elb.DescribeTagsOutput) []item {
	return itemsOf(out.TagDescriptions, func(d *elbtypes.TagDescription) []attribute { return []attribute{newAttribute("arn", d.ResourceArn)} })
}

// readTags calls found with the tags of each ARN, skipping resources that were deleted after they were listed. One deleted
// resource fails its whole batch, so such a batch is split in half and retried.
func readTags(ctx context.Context, c awsapi.Clients, arns []string, found func(item)) error {
	for batches := slices.Collect(slices.Chunk(arns, maxTagARNs)); len(batches) > 0; batches = batches[1:] {
		batch := batches[0]
		out, err := c.ELB.DescribeTags(ctx, &elb.DescribeTagsInput{ResourceArns: batch})
		if !awsapi.IsNotFound(err) {
			if err := readUnpaged(out, err, tagItems, found); err != nil {
				return err
			}
		} else if half := len(batch) / 2; half > 0 {
			batches = append(batches, batch[:half], batch[half:])
		}
	}
	return nil
}

// findBalancers returns the sorted ARNs of a cluster's load balancers and target groups. The result can be up to a minute old.
func (a *Account) findBalancers(ctx context.Context, cluster string) (arns []string, err error) {
	clients, err := a.connect(ctx, a.region)
	if err != nil {
		return nil, err
	}
	if err := a.lockDirectory(ctx); err != nil {
		return nil, err
	}
	defer func() { <-a.lock }()
	if time.Since(a.directory.listedAt) >= directoryMaxAge {
		if err := a.directory.refresh(ctx, clients, func(item) {}); err != nil {
			return nil, err
		}
	}
	for arn, owner := range a.directory.owners {
		if owner == cluster {
			arns = append(arns, arn)
		}
	}
	slices.Sort(arns)
	return arns, nil
}

func (a *Account) lockDirectory(ctx context.Context) error {
	select {
	case a.lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
