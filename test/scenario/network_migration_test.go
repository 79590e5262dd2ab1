//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const apiName = "api.ha.example.com"

// classic is the HA example with a Classic load balancer, as an older kops would have created it.
var classic = strings.Replace(small, "class: Network", "class: Classic", 1)

// An apiClient connects to the Kubernetes API by its DNS name every second, as kubectl would.
type apiClient struct {
	sim  *sim
	stop func()
	done gosync.WaitGroup

	addresses []netip.Addr
	resolved  time.Time

	calls    int
	failures []error
}

func (g *sim) startAPIClient(t *testing.T) *apiClient {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	c := &apiClient{sim: g, stop: stop}
	c.done.Go(func() {
		for g.sleep(ctx, time.Second) == nil {
			if c.connect() == nil {
				continue
			}
			if err := c.connect(); err != nil { // clients try the next address
				c.failures = append(c.failures, err)
			}
		}
	})
	return c
}

// dnsTTL is how long a resolver caches the alias record of a load balancer.
const dnsTTL = time.Minute

func (c *apiClient) connect() error {
	c.calls++
	if time.Since(c.resolved) >= dnsTTL {
		c.addresses = c.sim.region.LookupHost(apiName)
		c.resolved = time.Now()
	}
	if len(c.addresses) == 0 {
		return fmt.Errorf("%s has no address", apiName)
	}
	address := c.addresses[c.calls%len(c.addresses)]
	target, found := c.sim.region.Route(netip.AddrPortFrom(address, 443), c.calls)
	if !found || !c.sim.isListening(target) {
		return fmt.Errorf("at %s, %s leads to no API server", time.Now().Format(time.TimeOnly), address)
	}
	return nil
}

// stopAndCheck stops the client, and checks that every call succeeded.
func (c *apiClient) stopAndCheck(t *testing.T) {
	t.Helper()
	c.stop()
	c.done.Wait()
	if c.calls == 0 || len(c.failures) > 0 {
		t.Errorf("%d of %d API calls failed: %v", len(c.failures), c.calls, errors.Join(c.failures...))
	}
}

// TestAPIStaysAvailableDuringLoadBalancerMigration migrates a cluster from a Classic to a Network Load Balancer, while a
// client calls the API continuously.
func TestAPIStaysAvailableDuringLoadBalancerMigration(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		want := inventory(newSimWithCluster(t, small).region)
		sim := newSimWithCluster(t, classic)
		proc := &serviceProcess{region: sim.region}
		if inventory(sim.region)["classic-elb "+apiName] != 1 {
			t.Fatalf("there is no Classic load balancer: %v", inventory(sim.region))
		}
		sim.region.ResetCalls()
		caller := sim.startAPIClient(t)
		if !proc.converge(t, sim, small, "network") {
			t.Fatal("the cluster did not converge")
		}
		caller.stopAndCheck(t)
		if d := cmp.Diff(want, inventory(sim.region)); d != "" {
			t.Errorf("inventory differs from that of a new cluster (-want +got):\n%s", d)
		}
		t.Logf("%d calls move the cluster; meanwhile the API answered %d", sim.region.MutatingCalls(), caller.calls)
	})
}

// TestRolloutAndLoadBalancerMigrationInOneCommit makes both changes in one commit. They must not deadlock.
func TestRolloutAndLoadBalancerMigrationInOneCommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, classic)
		caller := sim.startAPIClient(t)
		noCrash.apply(t, sim, large, "network and large")
		caller.stopAndCheck(t)
		sim.checkLostZones(t, rolledZones...)
		if left := inventory(sim.region)["classic-elb "+apiName]; left != 0 {
			t.Errorf("%d Classic load balancers are left", left)
		}
	})
}

// TestKilledLoadBalancerMigrationResumes kills the process at mutating calls of the load balancer migration.
func TestKilledLoadBalancerMigrationResumes(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, point crashPoint) (*sim, map[string]int) {
		sim := newSimWithCluster(t, classic)
		caller := sim.startAPIClient(t)
		point.apply(t, sim, small, "network")
		caller.stopAndCheck(t)
		return sim, inventory(sim.region)
	})
}
