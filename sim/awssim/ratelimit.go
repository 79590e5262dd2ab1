package awssim

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// A rateLimit is one of AWS's token buckets. A call takes one token from each bucket that applies to it.
type rateLimit struct {
	name   string
	size   float64 // tokens
	refill float64 // tokens per second
}

// rateLimits holds the token buckets of the account.
type rateLimits struct {
	mu        sync.Mutex
	buckets   map[rateLimit]tokens // nil while no limit is enforced
	throttled int
}

type tokens struct {
	left float64
	at   time.Time
}

// EnforceRateLimits throttles calls that exceed AWS's documented default rates, measured by the region's clock. Auto Scaling
// and IAM document no rates and stay unlimited. So do services whose limits no client here approaches.
func (r *Region) EnforceRateLimits() {
	r.limits.mu.Lock()
	defer r.limits.mu.Unlock()
	r.limits.buckets = map[rateLimit]tokens{}
}

// ThrottledCalls returns the number of calls that the rate limits have rejected.
func (r *Region) ThrottledCalls() int {
	r.limits.mu.Lock()
	defer r.limits.mu.Unlock()
	return r.limits.throttled
}

func (l *rateLimits) admit(c Call, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.buckets == nil {
		return true
	}
	limits := rateLimitsOf(c)
	for _, limit := range limits {
		left := limit.size
		if b, used := l.buckets[limit]; used {
			left = min(left, b.left+limit.refill*now.Sub(b.at).Seconds())
		}
		if l.buckets[limit] = (tokens{left, now}); left < 1 {
			l.throttled++
			return false
		}
	}
	for _, limit := range limits {
		l.buckets[limit] = tokens{l.buckets[limit].left - 1, now}
	}
	return true
}

func rateLimitsOf(c Call) []rateLimit {
	switch {
	case c.Service == "ec2":
		return []rateLimit{ec2RateLimit(c)}
	case c.Service == "elasticloadbalancing":
		return elbRateLimits(c)
	case c.Service == "route53": // https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html
		return []rateLimit{{"route53", 5, 5}}
	case c.Operation == "LookupEvents": // https://docs.aws.amazon.com/awscloudtrail/latest/APIReference/API_LookupEvents.html
		return []rateLimit{{"cloudtrail", 2, 2}}
	}
	return nil
}

// ec2RateLimit returns the bucket of a call. Each action has its own
// (https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html).
func ec2RateLimit(c Call) rateLimit {
	switch op := c.Operation; {
	case op == "RunInstances":
		return rateLimit{op, 5, 2}
	case op == "CreateTags":
		return rateLimit{op, 100, 10}
	case op == "DeleteTags", op == "TerminateInstances":
		return rateLimit{op, 100, 5}
	case !strings.HasPrefix(op, "Describe"):
		return rateLimit{op, 50, 5}
	case slices.Contains(expensiveDescribes, op) && isUnfiltered(c.Body):
		return rateLimit{op, 50, 10}
	default:
		return rateLimit{op, 100, 20}
	}
}

// expensiveDescribes are the operations that have a smaller bucket for calls with neither filters nor pagination.
var expensiveDescribes = []string{"DescribeInstances", "DescribeInstanceStatus", "DescribeNetworkInterfaces", "DescribeSecurityGroups", "DescribeSnapshots", "DescribeVolumes"}

func isUnfiltered(body []byte) bool {
	form, _ := url.ParseQuery(string(body)) // the protocol has parsed it already
	form.Del("Action")
	form.Del("Version")
	return len(form) == 0
}

// elbRateLimits returns the bucket of the API version and, for a mutating call, the bucket of the action's category
// (https://docs.aws.amazon.com/elasticloadbalancing/latest/userguide/elb-api-throttling.html).
func elbRateLimits(c Call) []rateLimit {
	api := "elbv2"
	if bytes.Contains(c.Body, []byte("Version="+classicVersion)) {
		api = "elb"
	}
	all := rateLimit{api, 40, 10}
	switch op := c.Operation; {
	case !c.Mutating:
		return []rateLimit{all}
	case op == "CreateLoadBalancer", op == "SetSubnets":
		return []rateLimit{all, {api + " resource-intensive", 10, 0.2}}
	case strings.HasPrefix(op, "Register"), strings.HasPrefix(op, "Deregister"):
		return []rateLimit{all, {api + " registration", 20, 4}}
	default:
		return []rateLimit{all, {api + " mutating", 20, 3}}
	}
}
