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

// existing asks for each item, and drops what was not found.
func existing[Item, T any](ctx context.Context, items []Item, ask func(context.Context, Item) (*T, error)) (found []T, err error) {
	answers, err := awsapi.Each(ctx, items, awsapi.IfThere(ask))
	for _, a := range answers {
		if a != nil {
			found = append(found, *a)
		}
	}
	return found, err
}

// byKey asks for each key, and makes a map of the keys and their answers.
func byKey[T any](ctx context.Context, keys []string, ask func(context.Context, string) (T, error)) (map[string]T, error) {
	answers, err := awsapi.Each(ctx, keys, ask)
	m := make(map[string]T, len(keys))
	for i, key := range keys {
		m[key] = answers[i]
	}
	return m, err
}
