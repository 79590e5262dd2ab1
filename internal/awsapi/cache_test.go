package awsapi_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/internal/awsapi"
)

func TestConfigurationIsReadAgainOnlyAtFreshAll(t *testing.T) {
	s, cache := newFixture(t, allowAll), &awsapi.Cache{}
	count := func(freshness awsapi.Freshness, mark func(context.Context) context.Context) int {
		ctx, attempt := cache.Begin(t.Context(), freshness)
		defer attempt.End()
		out, err := s.EC2.DescribeVpcs(mark(ctx), &ec2.DescribeVpcsInput{})
		if err != nil {
			t.Fatal(err)
		}
		return len(out.Vpcs)
	}
	count(awsapi.FreshAll, awsapi.WithConfiguration)
	if err := s.createVPC(t.Context()); err != nil {
		t.Fatal(err)
	}
	if count(awsapi.Poll, context.WithoutCancel) != 1 {
		t.Error("a read that is not marked as configuration came from the cache")
	}
	for freshness, want := range []int{awsapi.Poll: 0, awsapi.FreshInstances: 0, awsapi.FreshAll: 1} {
		if got := count(awsapi.Freshness(freshness), awsapi.WithConfiguration); got != want {
			t.Errorf("freshness %d: got %d VPCs, want %d", freshness, got, want)
		}
	}
}

func TestChangeRequiresFreshEnoughReads(t *testing.T) {
	s := newFixture(t, allowAll)
	for name, c := range map[string]struct {
		change func(context.Context) error
		needs  awsapi.Freshness
	}{
		"a creation":             {s.createVPC, awsapi.FreshAll},
		"a termination":          {s.terminateInstance, awsapi.FreshInstances},
		"a change in Kubernetes": {awsapi.CheckFresh, awsapi.FreshInstances},
	} {
		for freshness := range awsapi.FreshAll + 1 {
			before := s.calls.Total()
			ctx, attempt := (&awsapi.Cache{}).Begin(t.Context(), freshness)
			err := c.change(ctx)
			if sent := err == nil || s.calls.Total() > before; sent != (freshness >= c.needs) || (attempt.Changed() != awsapi.Changed{}) != sent || attempt.NeededFreshness() != max(freshness, c.needs) {
				t.Errorf("%s at freshness %d: sent = %t, NeededFreshness = %d, error = %v; want it sent and recorded exactly if the data is fresh enough", name, freshness, sent, attempt.NeededFreshness(), err)
			}
		}
	}
}

func TestAPollNoticesThatAnAwaitedObjectChanged(t *testing.T) {
	s, cache := newFixture(t, allowAll), &awsapi.Cache{}
	s.AddBucket("state")
	bucket, key := aws.String("state"), aws.String(".quorate/a/pause.json")
	put := func(text string) {
		if _, err := s.S3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader(text)}); err != nil {
			t.Fatal(err)
		}
	}
	// Each attempt reads twice, as a reconcile does: for the plan, and before a disruption.
	read := func(freshness awsapi.Freshness) (text string, needs awsapi.Freshness) {
		ctx, attempt := cache.Begin(t.Context(), freshness)
		defer attempt.End()
		for _, ctx := range []context.Context{awsapi.WithAwaited(ctx), ctx} {
			if out, err := s.S3.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key}); err == nil {
				body, _ := io.ReadAll(out.Body)
				text += string(body)
			}
		}
		return text, attempt.NeededFreshness()
	}
	put("a")
	read(awsapi.FreshAll)
	before := s.calls.Total()
	if text, needs := read(awsapi.Poll); text != "aa" || needs != awsapi.Poll || s.calls.Total() != before+1 {
		t.Errorf("unchanged object: read %q with %d calls, NeededFreshness = %d; want aa, 1 call and Poll", text, s.calls.Total()-before, needs)
	}
	put("b")
	if text, needs := read(awsapi.Poll); text != "" || needs != awsapi.FreshInstances {
		t.Errorf("changed object: read %q, NeededFreshness = %d; want nothing and FreshInstances", text, needs)
	}
}
