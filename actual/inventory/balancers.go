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
	// ownersMaxAge is how long the tags of a known load balancer are trusted. directoryMaxAge is the same for the list of them.
	ownersMaxAge, directoryMaxAge = time.Hour, time.Minute
	// maxTagARNs is ELB's limit for one DescribeTags call.
	maxTagARNs = 20
	// tagService is on what Kubernetes makes for a Service, which has the cluster's tags too.
	tagService = "kubernetes.io/service-name"
)

// A directory says which load balancers and target groups belong to which cluster. ELB cannot search by tag.
type directory struct {
	listed, tagsRead time.Time
	// owners has every ARN of the account, with its cluster or an empty name.
	owners map[string]string
}

// balancers has load balancers and target groups by their arn, and just their ARNs by their owner.
var balancers = &list{name: "load balancers", read: func(ctx context.Context, s source, found func(item)) error {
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

// refresh lists the account, and reads the tags of what is new.
func (d *directory) refresh(ctx context.Context, c awsapi.Clients, found func(item)) error {
	now := time.Now()
	owners := map[string]string{}
	unknown := []string{}
	if now.Sub(d.tagsRead) >= ownersMaxAge {
		d.owners = nil
		d.tagsRead = now
	}
	note := func(it item) {
		found(it)
		arn := it.attributes[0].value
		if owner, known := d.owners[arn]; known {
			owners[arn] = owner
		} else {
			unknown = append(unknown, arn)
		}
	}
	err := readPages(ctx, elb.NewDescribeLoadBalancersPaginator(c.ELB, &elb.DescribeLoadBalancersInput{PageSize: page400}), balancerItems, note)
	if err == nil {
		err = readPages(ctx, elb.NewDescribeTargetGroupsPaginator(c.ELB, &elb.DescribeTargetGroupsInput{PageSize: page400}), targetGroupItems, note)
	}
	if err == nil {
		err = readTags(ctx, c, unknown, func(it item) {
			described := it.value.(*elbtypes.TagDescription)
			tags := map[string]string{}
			for _, t := range described.Tags {
				tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
			}
			owner := tags[topology.TagCluster]
			if tags[tagService] != "" {
				owner = ""
			}
			owners[aws.ToString(described.ResourceArn)] = owner
		})
	}
	if err == nil {
		d.owners = owners
		d.listed = now
	}
	return err
}

// balancerTags has the tags of the load balancers and target groups that the queries name.
var balancerTags = &list{name: "tags of load balancers", rotates: true, read: func(ctx context.Context, s source, found func(item)) error {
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

// readTags leaves out what was deleted since it was listed, which fails a whole call.
func readTags(ctx context.Context, c awsapi.Clients, arns []string, found func(item)) error {
	for batches := slices.Collect(slices.Chunk(arns, maxTagARNs)); len(batches) > 0; batches = batches[1:] {
		batch := batches[0]
		out, err := c.ELB.DescribeTags(ctx, &elb.DescribeTagsInput{ResourceArns: batch})
		if !awsapi.NotFound(err) {
			if err := readWhole(out, err, tagItems, found); err != nil {
				return err
			}
		} else if half := len(batch) / 2; half > 0 {
			batches = append(batches, batch[:half], batch[half:])
		}
	}
	return nil
}

// findBalancers returns the ARNs of a cluster's load balancers and target groups, as they were up to a minute ago.
func (a *Account) findBalancers(ctx context.Context, cluster string) (arns []string, err error) {
	clients, err := a.connect(ctx, a.region)
	if err != nil {
		return nil, err
	}
	if err := a.lockDirectory(ctx); err != nil {
		return nil, err
	}
	defer func() { <-a.lock }()
	if time.Since(a.directory.listed) >= directoryMaxAge {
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
