package awsapi

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"golang.org/x/time/rate"

	"github.com/quorate/quorate/internal/awscall"
)

// A family is a set of operations that AWS throttles together, with the size of its token bucket and the refill per second.
type family struct {
	name         string
	size, refill float64
	// global means that all regions share one token bucket.
	global bool
}

// familiesOf returns the token buckets from which a request takes a token, the most specific first.
//
// The figures are from "Request throttling" in the guides of EC2 and Elastic Load Balancing, and from the quota pages of the
// other services. Auto Scaling and IAM publish none, so their figures are assumptions. S3, SQS and STS allow hundreds of requests
// a second and are not limited, because renewing the cluster's lock in S3 must never wait.
func familiesOf(service, operation string) []family {
	switch service {
	case "EC2": // EC2 has a token bucket for each operation
		switch name := "ec2:" + operation; {
		case operation == "RunInstances":
			return []family{{name: name, size: 5, refill: 2}}
		case awscall.IsMutating(operation):
			return []family{{name: name, size: 50, refill: 5}}
		default:
			return []family{{name: name, size: 100, refill: 20}}
		}
	case "Elastic Load Balancing":
		return balancerFamilies("elb", operation)
	case "Elastic Load Balancing v2":
		return balancerFamilies("elbv2", operation)
	case "Route 53":
		return []family{{name: "route53", size: 5, refill: 5, global: true}}
	case "IAM":
		return []family{{name: "iam", size: 100, refill: 20, global: true}}
	case "Auto Scaling":
		return []family{{name: "autoscaling:" + operation, size: 100, refill: 20}}
	case "EventBridge":
		return []family{{name: "events", size: 50, refill: 50}}
	case "SSM":
		return []family{{name: "ssm", size: 40, refill: 40}}
	case "CloudWatch":
		return []family{{name: "cloudwatch:" + operation, size: 9, refill: 9}}
	case "Service Quotas":
		return []family{{name: "servicequotas:" + operation, size: 10, refill: 5}}
	case "CloudTrail":
		return []family{{name: "cloudtrail", size: 2, refill: 2}}
	}
	return nil
}

// balancerFamilies is [familiesOf] for Elastic Load Balancing. version is "elb" or "elbv2".
func balancerFamilies(version, operation string) []family {
	account := family{name: version, size: 40, refill: 10}
	switch {
	case !awscall.IsMutating(operation):
		return []family{account}
	case operation == "CreateLoadBalancer", operation == "SetSubnets":
		return []family{{name: version + ":resource-intensive", size: 10, refill: 0.2}, account}
	}
	return []family{{name: version + ":mutating", size: 20, refill: 3}, account}
}

// A Bucket identifies one rate limiter. Account is "default" for the credentials of the process, and Region is "global" for IAM
// and Route 53.
type Bucket struct{ Account, Region, Family string }

// A RateLimit records how long one request waited for one rate limiter.
type RateLimit struct {
	Bucket
	Waited time.Duration
	// PerSecond is the limit after the request.
	PerSecond float64
}

// A limiterSet holds the rate limiters of a process. share is the fraction of AWS's rates that it may use; zero disables them.
type limiterSet struct {
	share   float64
	buckets sync.Map // of *limiter, by Bucket
}

// forOperation returns the limiters that apply to an operation, and creates them on first use.
func (l *limiterSet) forOperation(o Options, service, operation string) (found []*limiter) {
	if l.share <= 0 {
		return nil
	}

	account := "default"
	if role, err := arn.Parse(o.RoleARN); err == nil {
		account = role.AccountID
	}

	for _, f := range familiesOf(service, operation) {
		bucket := Bucket{Account: account, Region: o.Region, Family: f.name}
		if f.global {
			bucket.Region = "global"
		}

		stored, exists := l.buckets.Load(bucket)
		if !exists {
			ceiling := rate.Limit(f.refill * l.share)
			stored, _ = l.buckets.LoadOrStore(bucket, &limiter{
				bucket:  bucket,
				ceiling: ceiling,
				tokens:  rate.NewLimiter(ceiling, max(1, int(f.size*l.share))),
			})
		}
		found = append(found, stored.(*limiter))
	}
	return found
}

const (
	// Throttling means that other clients of the account use the quota too, so the limit is halved. This happens at most once
	// per slowdownInterval, because requests fail in bursts. The limit never drops below 1/maxSlowdown of its ceiling, and
	// takes up to recoveryTime to grow back.
	slowdownInterval = time.Second
	maxSlowdown      = 8
	recoveryTime     = time.Minute
)

// A limiter is a token bucket whose refill rate drops when AWS throttles, and then recovers up to ceiling.
type limiter struct {
	bucket  Bucket
	ceiling rate.Limit
	tokens  *rate.Limiter

	mu                 sync.Mutex
	adjusted, slowedAt time.Time
}

// wait takes a token and returns how long it waited. An urgent request borrows a token instead of waiting, which delays the
// requests after it.
func (l *limiter) wait(ctx context.Context, urgent bool) (time.Duration, error) {
	reservation := l.tokens.Reserve()
	delay := reservation.Delay()
	if urgent || delay == 0 {
		return 0, nil
	}

	select {
	case <-time.After(delay):
		return delay, nil
	case <-ctx.Done():
		reservation.Cancel()
		return 0, ctx.Err()
	}
}

// adjustLimit halves the limit after a throttled request and raises it gradually after any other. It returns the new limit in
// requests per second.
func (l *limiter) adjustLimit(throttled bool) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	limit := l.tokens.Limit()
	switch {
	case !throttled:
		recoveredShare := rate.Limit(now.Sub(l.adjusted).Seconds() / recoveryTime.Seconds())
		limit = min(l.ceiling, limit+l.ceiling*recoveredShare)
	case now.Sub(l.slowedAt) >= slowdownInterval:
		limit = max(limit/2, l.ceiling/maxSlowdown)
		l.slowedAt = now

		// AWS's bucket is empty, so ours must allow no burst.
		remaining := max(0, int(l.tokens.TokensAt(now)))
		l.tokens.AllowN(now, remaining)
	}

	l.adjusted = now
	l.tokens.SetLimitAt(now, limit)
	return float64(limit)
}

// A ticket is one request's use of the limiters.
type ticket struct {
	limiters []*limiter
	// limits[i] records the wait for limiters[i].
	limits []RateLimit
}

// waitForRateLimits blocks until all limiters allow a request. An urgent request never waits. Requests that can remove capacity
// are urgent, because their authorization expires within seconds.
func (o Options) waitForRateLimits(ctx context.Context, service, operation string, urgent bool) (ticket, error) {
	t := ticket{limiters: o.Pool.limiters.forOperation(o, service, operation)}
	for _, l := range t.limiters {
		waited, err := l.wait(ctx, urgent)
		if err != nil {
			return ticket{}, fmt.Errorf("wait for the rate limit of %s: %w", l.bucket.Family, err)
		}
		t.limits = append(t.limits, RateLimit{Bucket: l.bucket, Waited: waited})
	}
	return t, nil
}

// hasWaited reports whether a limiter has delayed the request.
func (t ticket) hasWaited() bool {
	return slices.ContainsFunc(t.limits, func(limit RateLimit) bool { return limit.Waited > 0 })
}

// finish adjusts each limiter to the response, and returns the request's waiting times and the new limits.
func (t ticket) finish(throttled bool) []RateLimit {
	for i, l := range t.limiters {
		t.limits[i].PerSecond = l.adjustLimit(throttled)
	}
	return t.limits
}
