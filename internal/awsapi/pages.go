package awsapi

import (
	"context"
	"errors"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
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
// joins their errors.
func MapConcurrently[Item, Result any](
	ctx context.Context,
	items []Item,
	fetch func(context.Context, Item) (Result, error),
) ([]Result, error) {
	results := make([]Result, len(items))
	calls := make([]func() error, len(items))
	for i, item := range items {
		calls[i] = func() (err error) { results[i], err = fetch(ctx, item); return }
	}
	return results, RunConcurrently(calls...)
}

// IgnoreNotFound wraps fetch so that a [IsNotFound] error becomes a zero result and no error.
func IgnoreNotFound[Item, Result any](fetch func(context.Context, Item) (Result, error)) func(context.Context, Item) (Result, error) {
	return func(ctx context.Context, item Item) (result Result, err error) {
		if result, err = fetch(ctx, item); err != nil && IsNotFound(err) {
			return *new(Result), nil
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
	return CollectPages(ctx, ec2.NewDescribeInstancesPaginator(api, in), func(p *ec2.DescribeInstancesOutput) (all []ec2types.Instance) {
		for _, r := range p.Reservations {
			all = append(all, r.Instances...)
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
