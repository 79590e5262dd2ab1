package awsapi

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
)

// A Pager is any paginator of the SDK.
type Pager[Page, Option any] interface {
	HasMorePages() bool
	NextPage(context.Context, ...func(*Option)) (*Page, error)
}

// CollectPages reads every page of a paginator and concatenates what items extracts from each.
func CollectPages[Page, Option, Item any](ctx context.Context, p Pager[Page, Option], items func(*Page) []Item) ([]Item, error) {
	var all []Item
	for p.HasMorePages() {
		page, err := p.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, items(page)...)
	}
	return all, nil
}

// MapToStrings returns one string field of each item, such as its ID.
func MapToStrings[Item any](list []Item, field func(Item) *string) []string {
	var values []string
	for _, item := range list {
		values = append(values, aws.ToString(field(item)))
	}
	return values
}

// MapConcurrently calls fetch for all items concurrently, and returns the results in the order of the items. It waits for all calls and
// joins their errors. The results of the calls that succeeded are valid even then.
func MapConcurrently[Item, Result any](
	ctx context.Context,
	items []Item,
	fetch func(context.Context, Item) (Result, error),
) ([]Result, error) {
	results := make([]Result, len(items))
	calls := make([]func() error, len(items))
	for i, item := range items {
		calls[i] = func() (err error) {
			results[i], err = fetch(ctx, item)
			return err
		}
	}

	err := RunConcurrently(calls...)
	return results, err
}

// IgnoreNotFound wraps fetch so that a [awscall.IsNotFound] error becomes a zero result and no error.
func IgnoreNotFound[Item, Result any](fetch func(context.Context, Item) (Result, error)) func(context.Context, Item) (Result, error) {
	return func(ctx context.Context, item Item) (Result, error) {
		result, err := fetch(ctx, item)
		if awscall.IsNotFound(err) {
			var none Result
			return none, nil
		}
		return result, err
	}
}

// RunConcurrently runs the functions concurrently, waits for all of them, and joins their errors. A panic in a function becomes its
// error.
func RunConcurrently(calls ...func() error) error {
	errs := make([]error, len(calls))
	var wg sync.WaitGroup
	for i, call := range calls {
		wg.Go(func() {
			defer condition.Recover(&errs[i])
			errs[i] = call()
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Instances returns the instances of all pages and reservations of a DescribeInstances call.
func Instances(ctx context.Context, api *ec2.Client, in *ec2.DescribeInstancesInput) ([]ec2types.Instance, error) {
	pages := ec2.NewDescribeInstancesPaginator(api, in)
	return CollectPages(ctx, pages, func(page *ec2.DescribeInstancesOutput) []ec2types.Instance {
		var all []ec2types.Instance
		for _, reservation := range page.Reservations {
			all = append(all, reservation.Instances...)
		}
		return all
	})
}

// OwnSnapshots returns the account's own EBS snapshots that match the filters. It requests 1000 per page, the maximum.
func OwnSnapshots(ctx context.Context, api ec2.DescribeSnapshotsAPIClient, filters ...ec2types.Filter) ([]ec2types.Snapshot, error) {
	pages := ec2.NewDescribeSnapshotsPaginator(api, &ec2.DescribeSnapshotsInput{
		OwnerIds:   []string{"self"},
		MaxResults: aws.Int32(1000),
		Filters:    filters,
	})
	return CollectPages(ctx, pages, func(p *ec2.DescribeSnapshotsOutput) []ec2types.Snapshot { return p.Snapshots })
}

// Images returns the matching images from which instances can be launched, deprecated ones included. For a deregistered
// image EC2 answers with its state at first, then with an empty list or an error; none of these is an error here.
func Images(ctx context.Context, api *ec2.Client, in *ec2.DescribeImagesInput) ([]ec2types.Image, error) {
	in.IncludeDeprecated = aws.Bool(true)
	out, err := api.DescribeImages(ctx, in)
	if awscall.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	isUnavailable := func(image ec2types.Image) bool {
		return image.State != "" && image.State != ec2types.ImageStateAvailable
	}
	return slices.DeleteFunc(slices.Clone(out.Images), isUnavailable), nil
}

// AWS's limits on the lists in one request. A list that grows with the manifests or the cluster is sent through [ForEachBatch]
// or [CollectBatches].
const (
	// MaxFilterValues is for all filters of an EC2 request together (EC2 User Guide, "Filtering considerations").
	MaxFilterValues = 200
	// MaxTaggedResources is for EC2's CreateTags (API reference, ResourceId).
	MaxTaggedResources = 1000
	// MaxAttachedBalancers is for attaching target groups or Classic load balancers to a group, and for detaching them (Auto
	// Scaling User Guide, "Quotas").
	MaxAttachedBalancers = 10
	// MaxProtectedInstances is for Auto Scaling's SetInstanceProtection (API reference, InstanceIds).
	MaxProtectedInstances = 50
	// MaxGroupTagChanges is for setting or deleting tags of a group (Auto Scaling User Guide, "Tag naming and usage restrictions").
	MaxGroupTagChanges = 25
	// MaxTagARNs is for Elastic Load Balancing's DescribeTags (API reference, ResourceArns).
	MaxTagARNs = 20
)

// ForEachBatch calls send with at most limit values at a time, in order, and stops at the first error. It makes no call without
// values, because AWS often takes an empty list to mean everything.
func ForEachBatch[Value any](values []Value, limit int, send func(batch []Value) error) error {
	for batch := range slices.Chunk(values, limit) {
		if err := send(batch); err != nil {
			return err
		}
	}
	return nil
}

// CollectBatches is [ForEachBatch] for reads, and concatenates their results. It returns none beside an error.
func CollectBatches[Item any](values []string, limit int, read func(batch []string) ([]Item, error)) ([]Item, error) {
	var all []Item
	err := ForEachBatch(values, limit, func(batch []string) error {
		found, err := read(batch)
		all = append(all, found...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}
