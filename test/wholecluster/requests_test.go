//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// orderInterval is the time between two orders of a client, whether or not the first has been answered.
const orderInterval = 100 * time.Millisecond

// testRequests lets Quorate and then kops replace all workers, while clients that never retry call the shop. One client uses the load
// balancer of its Service. Two use target groups: that of the workers of nodes, and that of the only worker of edge.
func (c *cluster) testRequests(t *testing.T) {
	c.run(t, `kubectl create service nodeport shop-port --tcp 8080 --node-port 30080; kubectl set selector service shop-port app=shop`)

	hosts := map[string]string{"the Service": c.shopHost}
	c.spec.TargetGroups = map[string]string{}
	for _, group := range []string{"nodes", "edge"} {
		hosts["the target group of "+group], c.spec.TargetGroups[group] = c.createBalancer(t, group)
	}

	c.spec.Workers = *workers
	c.commit(t, c.spec, "Serve the shop through target groups")
	c.awaitStatus(t, `^success: `)

	failures := c.countFailedOrders(t, "Quorate", hosts, func() {
		c.spec.RollWorkersAt = time.Now().UTC().Format(time.RFC3339)
		c.commit(t, c.spec, "Roll the workers")
		c.awaitStatus(t, `^success: `)
	})
	if failures > 0 {
		t.Errorf("%d orders failed while Quorate replaced the workers; want none", failures)
	}

	c.pause(t)
	c.countFailedOrders(t, "kops", hosts, func() {
		c.run(t, "kops rolling-update cluster --instance-group-roles Node --force --yes")
	})

	// A target group that still serves would need a confirmation.
	c.run(t, `set -e; export AWS_DEFAULT_OUTPUT=text AWS_DEFAULT_REGION=us-east-1
		arns=$(aws elbv2 describe-load-balancers --names nodes edge --query 'LoadBalancers[].LoadBalancerArn')
		for arn in $arns; do
			aws elbv2 delete-load-balancer --load-balancer-arn $arn
		done`)

	c.spec.Paused = false
	c.spec.Workers = 0
	c.spec.TargetGroups = nil
	c.commit(t, c.spec, "Resume, and remove the target groups")
	c.awaitStatus(t, `^success: `)
	c.validate(t)
}

// createBalancer creates a Network Load Balancer for the node port of the shop, and returns its DNS name and its target group's ARN.
func (c *cluster) createBalancer(t *testing.T, name string) (host, targetGroup string) {
	t.Helper()
	aws := func(format string, args ...any) string {
		return c.run(t, "aws --region us-east-1 --output text "+fmt.Sprintf(format, args...))
	}

	const ofCluster = "--filters Name=tag:KubernetesCluster,Values=" + clusterName
	vpc := aws("ec2 describe-vpcs %s --query 'Vpcs[].VpcId'", ofCluster)
	subnets := aws("ec2 describe-subnets %s --query 'Subnets[].SubnetId'", ofCluster)

	created := aws("elbv2 create-load-balancer --name %s --type network --subnets %s --query 'LoadBalancers[].[LoadBalancerArn,DNSName]'",
		name, subnets)
	balancer, host, _ := strings.Cut(created, "\t")
	aws("elbv2 modify-load-balancer-attributes --load-balancer-arn %s --attributes Key=load_balancing.cross_zone.enabled,Value=true", balancer)

	targetGroup = aws("elbv2 create-target-group --name %s --vpc-id %s --protocol TCP --port 30080 --query 'TargetGroups[].TargetGroupArn'",
		name, vpc)
	aws("elbv2 modify-target-group-attributes --target-group-arn %s --attributes Key=deregistration_delay.timeout_seconds,Value=60", targetGroup)
	aws("elbv2 create-listener --load-balancer-arn %s --protocol TCP --port 80 --default-actions Type=forward,TargetGroupArn=%s",
		balancer, targetGroup)
	return host, targetGroup
}

// pause keeps the service from changing the cluster, so that kops can.
func (c *cluster) pause(t *testing.T) {
	t.Helper()
	c.spec.Paused = true
	c.commit(t, c.spec, "Pause")

	eventually(t, func(ctx context.Context) error {
		status, err := c.tryRun(ctx, "quorate status --server http://"+serviceAddress)
		if !strings.Contains(status, "Paused") {
			return errors.Join(errors.New("the cluster is not paused:\n"+status), err)
		}
		return nil
	})
}

// countFailedOrders places orders at each of the hosts while a tool replaces all workers. It logs the figures of each host.
func (c *cluster) countFailedOrders(t *testing.T, tool string, hosts map[string]string, roll func()) (failures int) {
	t.Helper()
	c.validate(t)
	c.awaitHealthyTargets(t)
	before := c.nodes(t, "node")

	began := time.Now()
	clients := map[string]func() (sent, failed int){}
	for name, host := range hosts {
		clients[name] = startOrders(t, name, host)
	}
	roll()
	took := time.Since(began).Round(time.Second)

	for _, name := range slices.Sorted(maps.Keys(clients)) {
		sent, failed := clients[name]()
		logf(t, "%s, in %s: %d of %d orders through %s failed", tool, took, failed, sent, name)
		failures += failed
	}

	c.validate(t)
	if after := c.nodes(t, "node"); len(after) != len(before) || len(subtract(before, after)) != len(before) {
		t.Errorf("workers before %s = %v, after = %v; want the same number, all replaced", tool, before, after)
	}
	return failures
}

// awaitHealthyTargets waits until each target of each target group in the region is healthy.
func (c *cluster) awaitHealthyTargets(t *testing.T) {
	t.Helper()
	const listStates = `export AWS_DEFAULT_OUTPUT=text
		for arn in $(aws elbv2 describe-target-groups --query 'TargetGroups[].TargetGroupArn'); do
			aws elbv2 describe-target-health --target-group-arn $arn --query 'TargetHealthDescriptions[].TargetHealth.State'
		done`

	eventually(t, func(ctx context.Context) error {
		states, err := c.tryRun(ctx, listStates)
		if slices.ContainsFunc(strings.Fields(states), func(state string) bool { return state != "healthy" }) {
			return fmt.Errorf("the targets are %s", states)
		}
		return err
	})
}

// startOrders places orders at a fixed rate, and retries none. The returned function stops that, and waits for the last answers.
func startOrders(t *testing.T, name, host string) (stop func() (sent, failed int)) {
	t.Helper()
	var mu sync.Mutex
	var sent, failed int

	order := func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), requestTimeout)
		defer cancel()
		err := placeOrder(ctx, host)

		mu.Lock()
		defer mu.Unlock()
		sent++
		if err == nil {
			return
		}

		// An outage would fill the log.
		if failed++; failed <= 3 {
			logf(t, "an order through %s has failed: %v", name, err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		wait.UntilWithContext(ctx, func(context.Context) { running.Go(order) }, orderInterval)
	})

	stop = func() (int, int) {
		cancel()
		running.Wait()
		return sent, failed
	}
	t.Cleanup(func() { stop() })
	return stop
}
