package awsapi

import (
	"context"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"golang.org/x/time/rate"
)

// A family is a set of operations that AWS throttles together, with the size of its token bucket and the refill per second.
type family struct {
	name         string
	size, refill float64
	// global families have one bucket for all regions.
	global bool
}

// familiesOf returns the buckets from which a request takes a token, the narrowest first. The figures are from "Request throttling"
// in the guides of EC2 and Elastic Load Balancing, and from the quota pages of the other services. Auto Scaling and IAM publish
// none, so theirs are assumptions. S3, SQS and STS allow hundreds of requests a second and are not limited: a lease must never wait.
func familiesOf(service, operation string) []family {
	switch service {
	case "EC2": // it has a bucket for each operation
		switch name := "ec2:" + operation; {
		case operation == "RunInstances":
			return []family{{name: name, size: 5, refill: 2}}
		case Mutating(operation):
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

func balancerFamilies(version, operation string) []family {
	account := family{name: version, size: 40, refill: 10}
	switch {
	case !Mutating(operation):
		return []family{account}
	case operation == "CreateLoadBalancer", operation == "SetSubnets":
		return []family{{name: version + ":resource-intensive", size: 10, refill: 0.2}, account}
	}
	return []family{{name: version + ":mutating", size: 20, refill: 3}, account}
}

// A Bucket identifies one rate limiter. Account is "default" for the credentials of the process, and Region is "global" for IAM
// and Route 53.
type Bucket struct{ Account, Region, Family string }

// A RateLimit says what one limiter did to one request.
type RateLimit struct {
	Bucket
	Waited time.Duration
	// PerSecond is the limit after the request.
	PerSecond float64
}

type limiters struct {
	share   float64
	buckets sync.Map // of *limiter, by Bucket
}

func (l *limiters) find(o Options, service, operation string) (found []*limiter) {
	if l.share <= 0 {
		return nil
	}
	account := "default"
	if role, err := arn.Parse(o.RoleARN); err == nil {
		account = role.AccountID
	}
	for _, f := range familiesOf(service, operation) {
		bucket := Bucket{account, o.Region, f.name}
		if f.global {
			bucket.Region = "global"
		}
		known, exists := l.buckets.Load(bucket)
		if !exists {
			ceiling := rate.Limit(f.refill * l.share)
			known, _ = l.buckets.LoadOrStore(bucket, &limiter{bucket: bucket, ceiling: ceiling, tokens: rate.NewLimiter(ceiling, max(1, int(f.size*l.share)))})
		}
		found = append(found, known.(*limiter))
	}
	return found
}

const (
	// When AWS throttles, others are using the quota too. The limit is halved, at most once in slowdownInterval because requests
	// fail in bursts, and to no less than 1/maxSlowdown. It then takes up to recoveryTime to grow back.
	slowdownInterval = time.Second
	maxSlowdown      = 8
	recoveryTime     = time.Minute
)

type limiter struct {
	bucket  Bucket
	ceiling rate.Limit
	tokens  *rate.Limiter

	mu                 sync.Mutex
	adjusted, slowedAt time.Time
}

// wait takes a token. An urgent request borrows one instead of waiting, which delays the requests after it.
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

// adapt returns the new limit, in requests per second.
func (l *limiter) adapt(throttled bool) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	limit := l.tokens.Limit()
	switch {
	case !throttled:
		limit = min(l.ceiling, limit+l.ceiling*rate.Limit(now.Sub(l.adjusted).Seconds()/recoveryTime.Seconds()))
	case now.Sub(l.slowedAt) >= slowdownInterval:
		limit = max(limit/2, l.ceiling/maxSlowdown)
		l.slowedAt = now
		l.tokens.AllowN(now, max(0, int(l.tokens.TokensAt(now)))) // AWS's bucket is empty, so ours must allow no burst
	}
	l.adjusted = now
	l.tokens.SetLimitAt(now, limit)
	return float64(limit)
}

// A ticket is one request's use of the limiters.
type ticket struct {
	limiters []*limiter
	limits   []RateLimit
}

// awaitTurn blocks until the limiters allow a request. A disruptive one never waits: its permit is valid for seconds.
func (o Options) awaitTurn(ctx context.Context, service, operation string, urgent bool) (t ticket, err error) {
	t.limiters = o.Pool.limiters.find(o, service, operation)
	for _, l := range t.limiters {
		waited, err := l.wait(ctx, urgent)
		if err != nil {
			return t, err
		}
		t.limits = append(t.limits, RateLimit{Bucket: l.bucket, Waited: waited})
	}
	return t, nil
}

// finish adapts the limiters to the response.
func (t ticket) finish(throttled bool) []RateLimit {
	for i, l := range t.limiters {
		t.limits[i].PerSecond = l.adapt(throttled)
	}
	return t.limits
}
