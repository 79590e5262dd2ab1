package discovery

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
)

// The page sizes. Each call uses the largest that AWS allows for it.
var (
	page100  = aws.Int32(100)
	page200  = aws.Int32(200)
	page400  = aws.Int32(400)
	page1000 = aws.Int32(1000)
)

// fetchExisting calls fetch for each item concurrently, and omits the items that AWS does not find. Beside an error it returns
// the results of the other calls, because [tolerateAccessDenied] may ignore that error.
func fetchExisting[Item, T any](ctx context.Context, items []Item, fetch func(context.Context, Item) (*T, error)) ([]T, error) {
	results, err := awsapi.MapConcurrently(ctx, items, awsapi.IgnoreNotFound(fetch))

	var found []T
	for _, result := range results {
		if result != nil {
			found = append(found, *result)
		}
	}
	return found, err
}

// fetchLists calls fetch for each item concurrently, and joins the lists that it returns.
func fetchLists[Item, T any](ctx context.Context, items []Item, fetch func(context.Context, Item) ([]T, error)) ([]T, error) {
	results, err := awsapi.MapConcurrently(ctx, items, fetch)
	return slices.Concat(results...), err
}

// fetchByKey calls fetch for each key concurrently, and returns the results by key.
func fetchByKey[K comparable, T any](ctx context.Context, keys []K, fetch func(context.Context, K) (T, error)) (map[K]T, error) {
	results, err := awsapi.MapConcurrently(ctx, keys, fetch)
	if err != nil {
		return nil, err
	}

	byKey := make(map[K]T, len(keys))
	for i, key := range keys {
		byKey[key] = results[i]
	}
	return byKey, nil
}

// sortedStrings returns one string field of each item, sorted.
func sortedStrings[T any](list []T, text func(T) *string) []string {
	return slices.Sorted(slices.Values(awsapi.MapToStrings(list, text)))
}

// firstOrZero returns the first element of list, or the zero value if it is empty.
func firstOrZero[T any](list []T) (value T) {
	if len(list) > 0 {
		value = list[0]
	}
	return value
}

// valueOrZero returns an optional part of a response, or the zero value if AWS has left it out.
func valueOrZero[T any](optional *T) (value T) {
	if optional != nil {
		value = *optional
	}
	return value
}

// describeAll calls describe once for each set of filters, and returns the combined results without duplicates.
func describeAll[T any](
	filterSets [][]ec2types.Filter,
	describe func([]ec2types.Filter) ([]T, error),
	id func(T) *string,
) ([]T, error) {
	var all []T
	for _, filters := range filterSets {
		found, err := describe(filters)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return uniqueByID(all, id), nil
}

// uniqueByID returns the first element with each ID, in the original order.
func uniqueByID[T any](found []T, id func(T) *string) []T {
	seen := map[string]bool{}
	var kept []T
	for _, item := range found {
		if key := aws.ToString(id(item)); !seen[key] {
			seen[key] = true
			kept = append(kept, item)
		}
	}
	return kept
}
