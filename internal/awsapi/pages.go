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

// All reads all pages.
func All[Page, Option, Item any](ctx context.Context, p Pager[Page, Option], items func(*Page) []Item) ([]Item, error) {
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

// Texts reads one text of each item, such as its id.
func Texts[Item any](list []Item, text func(Item) *string) []string {
	var texts []string
	for _, item := range list {
		texts = append(texts, aws.ToString(text(item)))
	}
	return texts
}

// Each asks one call per item, side by side, and keeps the answers in the order of the
// items. It waits for all of them and joins their errors.
func Each[Item, Answer any](ctx context.Context, items []Item, ask func(context.Context, Item) (Answer, error)) ([]Answer, error) {
	answers := make([]Answer, len(items))
	questions := make([]func() error, len(items))
	for i, item := range items {
		questions[i] = func() (err error) { answers[i], err = ask(ctx, item); return }
	}
	return answers, Together(questions...)
}

// IfThere is a question whose answer is empty where AWS says that there is no such thing, or none any more.
func IfThere[Item, Answer any](ask func(context.Context, Item) (Answer, error)) func(context.Context, Item) (Answer, error) {
	return func(ctx context.Context, item Item) (answer Answer, err error) {
		if answer, err = ask(ctx, item); err != nil && NotFound(err) {
			return *new(Answer), nil
		}
		return answer, err
	}
}

// Together asks different things side by side. A panic in one of them is its error.
func Together(questions ...func() error) error {
	failures := make([]error, len(questions))
	var all sync.WaitGroup
	for i, ask := range questions {
		all.Go(func() {
			defer condition.Recover(&failures[i])
			failures[i] = ask()
		})
	}
	all.Wait()
	return errors.Join(failures...)
}

// Instances reads all instances that a question finds, out of their reservations.
func Instances(ctx context.Context, api *ec2.Client, in *ec2.DescribeInstancesInput) ([]ec2types.Instance, error) {
	return All(ctx, ec2.NewDescribeInstancesPaginator(api, in), func(p *ec2.DescribeInstancesOutput) (all []ec2types.Instance) {
		for _, r := range p.Reservations {
			all = append(all, r.Instances...)
		}
		return all
	})
}

// OwnSnapshots reads the snapshots of the account that meet the filters, 1000 with a call: the most that AWS gives.
func OwnSnapshots(ctx context.Context, api ec2.DescribeSnapshotsAPIClient, filters ...ec2types.Filter) ([]ec2types.Snapshot, error) {
	pages := ec2.NewDescribeSnapshotsPaginator(api, &ec2.DescribeSnapshotsInput{OwnerIds: []string{"self"}, MaxResults: aws.Int32(1000), Filters: filters})
	return All(ctx, pages, func(p *ec2.DescribeSnapshotsOutput) []ec2types.Snapshot { return p.Snapshots })
}
