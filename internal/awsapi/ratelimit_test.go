package awsapi

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"golang.org/x/time/rate"

	"github.com/quorate/quorate/internal/awscall"
)

// A throttlingELB has a token bucket as Elastic Load Balancing does, and counts the requests that it throttles.
type throttlingELB struct {
	bucket *rate.Limiter

	mu        sync.Mutex
	throttled int
}

func (e *throttlingELB) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := http.StatusOK, `<R><DescribeLoadBalancersResult><LoadBalancers/></DescribeLoadBalancersResult></R>`
	if !e.bucket.Allow() {
		e.mu.Lock()
		e.throttled++
		e.mu.Unlock()
		status, body = http.StatusBadRequest, `<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>`
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body)), ContentLength: -1, Request: r}, nil
}

// listBalancers lists the load balancers the given number of times from each of ten clients, and returns the elapsed time.
func listBalancers(t *testing.T, o Options, times int) time.Duration {
	t.Helper()
	began := time.Now()
	var all sync.WaitGroup
	for range 10 {
		clients, err := Load(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		all.Go(func() {
			for range times {
				if _, err := clients.ELB.DescribeLoadBalancers(t.Context(), &elb.DescribeLoadBalancersInput{}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	return time.Since(began)
}

func rateLimitOptions(t *testing.T, server *throttlingELB) Options {
	t.Helper()
	for key, value := range map[string]string{"AWS_ACCESS_KEY_ID": "x", "AWS_SECRET_ACCESS_KEY": "x", "AWS_CA_BUNDLE": "", "AWS_PROFILE": ""} {
		t.Setenv(key, value)
	}
	return Options{Region: "us-east-1", Pool: NewPool(0.5), HTTP: &http.Client{Transport: server}}
}

func TestClientsOfAPoolShareHalfOfTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &throttlingELB{bucket: rate.NewLimiter(10, 40)}
		o := rateLimitOptions(t, server)
		if took := listBalancers(t, o, 12).Round(time.Second); took != 20*time.Second || server.throttled > 0 { // 20 at once, then 5 a second
			t.Errorf("120 requests took %s on the fake clock, and %d were throttled; want 20s and none", took, server.throttled)
		}
		o.Region = "eu-west-1"
		if took := listBalancers(t, o, 2); took != 0 {
			t.Errorf("requests to another region waited %s, want no wait", took)
		}
	})
}

func TestTheLimitFallsWhenOthersUseTheQuotaAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &throttlingELB{bucket: rate.NewLimiter(2, 5)}
		o := rateLimitOptions(t, server)
		o.MaxAttempts = 300 // the SDK's backoff is random, so one call may get many of the throttled responses; their total counts
		var mu sync.Mutex
		lowest, last := 5.0, 0.0
		o.OnResponse = func(a RequestOutcome) {
			mu.Lock()
			defer mu.Unlock()
			lowest, last = min(lowest, a.Limits[0].PerSecond), a.Limits[0].PerSecond
		}
		if listBalancers(t, o, 30); lowest > 2 || server.throttled > 60 {
			t.Errorf("the limit fell to %.1f a second, and AWS throttled %d of 300 calls; want at most 2 and 60", lowest, server.throttled)
		}
		server.bucket.SetLimit(10)
		if listBalancers(t, o, 30); last != 5 {
			t.Errorf("the limit recovered to %.1f a second, want 5", last)
		}
	})
}

func TestADisruptiveRequestDoesNotWaitForTheLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, began := Options{Region: "us-east-1", Pool: NewPool(0.5)}, time.Now()
		for range 100 {
			if _, err := o.waitForRateLimits(t.Context(), "EC2", "TerminateInstances", true); err != nil {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("disruptive requests waited %s, want no wait: a permit is valid for only %s", waited, awscall.PermitTTL)
		}
	})
}
