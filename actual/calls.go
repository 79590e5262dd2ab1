package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/internal/awsapi"
)

// Page sizes, each the largest that AWS allows for the calls that use it. (EC2's
// route tables, Auto Scaling groups: 100; launch templates: 200; ELB: 400.)
var (
	page100  = aws.Int32(100)
	page200  = aws.Int32(200)
	page400  = aws.Int32(400)
	page1000 = aws.Int32(1000)
)

// fetchExisting calls fetch for each item concurrently, and omits the items that AWS does not find.
func fetchExisting[Item, T any](ctx context.Context, items []Item, fetch func(context.Context, Item) (*T, error)) (found []T, err error) {
	results, err := awsapi.MapConcurrently(ctx, items, awsapi.IgnoreNotFound(fetch))
	for _, result := range results {
		if result != nil {
			found = append(found, *result)
		}
	}
	return found, err
}

// fetchByKey calls fetch for each key concurrently, and returns the results by key.
func fetchByKey[T any](ctx context.Context, keys []string, fetch func(context.Context, string) (T, error)) (map[string]T, error) {
	responses, err := awsapi.MapConcurrently(ctx, keys, fetch)
	m := make(map[string]T, len(keys))
	for i, key := range keys {
		m[key] = responses[i]
	}
	return m, err
}
