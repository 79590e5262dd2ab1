package awssim

import (
	"testing"
	"time"
)

func TestRateLimitsAllowABurstThenTheRefillRate(t *testing.T) {
	for _, c := range []struct {
		name              string
		call              Call
		burst, in5Seconds int
	}{
		{"a filtered read of EC2", Call{Service: "ec2", Operation: "DescribeVolumes", Body: []byte("Action=DescribeVolumes&MaxResults=5")}, 100, 100},
		{"an unfiltered one", Call{Service: "ec2", Operation: "DescribeVolumes", Body: []byte("Action=DescribeVolumes")}, 50, 50},
		{"a launch", Call{Service: "ec2", Operation: "RunInstances", Mutating: true}, 5, 5},
		{"a read of ELB", Call{Service: "elasticloadbalancing", Operation: "DescribeTags"}, 40, 40},
		{"a new load balancer", Call{Service: "elasticloadbalancing", Operation: "CreateLoadBalancer", Mutating: true}, 10, 1},
		{"Auto Scaling", Call{Service: "autoscaling", Operation: "DescribeAutoScalingGroups"}, 1000, 1000},
	} {
		limits, start := rateLimits{buckets: map[rateLimit]tokens{}}, time.Now()
		admitted := func(at time.Time) (n int) {
			for range 1000 {
				if limits.admit(c.call, at) {
					n++
				}
			}
			return n
		}
		if burst, later := admitted(start), admitted(start.Add(5*time.Second)); burst != c.burst || later != c.in5Seconds {
			t.Errorf("%s: admitted %d at once and %d five seconds later, want %d and %d", c.name, burst, later, c.burst, c.in5Seconds)
		}
	}
}
