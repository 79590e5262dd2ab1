package reconcile_test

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

// classic is the HA example as an older kops would have made it.
var classic = strings.Replace(small, "class: Network", "class: Classic", 1)

// A client calls the API by its name every second, as kubectl would.
type client struct {
	sim  *sim
	stop func()
	done gosync.WaitGroup

	addresses []netip.Addr
	resolved  time.Time

	calls    int
	failures []error
}

// call starts a client.
func (g *sim) call(t *testing.T) *client {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	c := &client{sim: g, stop: stop}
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

// nameLife is how long a resolver remembers what an alias of a load balancer says.
const nameLife = time.Minute

func (c *client) connect() error {
	c.calls++
	if time.Since(c.resolved) >= nameLife {
		c.addresses = c.sim.region.LookupHost(apiName)
		c.resolved = time.Now()
	}
	if len(c.addresses) == 0 {
		return fmt.Errorf("%s has no address", apiName)
	}
	address := c.addresses[c.calls%len(c.addresses)]
	target, found := c.sim.region.Route(netip.AddrPortFrom(address, 443), c.calls)
	if !found || !c.sim.listens(target) {
		return fmt.Errorf("at %s, %s leads to no API server", time.Now().Format(time.TimeOnly), address)
	}
	return nil
}

// end stops calling and asks that every call was answered.
func (c *client) end(t *testing.T) {
	t.Helper()
	c.stop()
	c.done.Wait()
	if c.calls == 0 || len(c.failures) > 0 {
		t.Errorf("%d of %d calls got no answer: %v", len(c.failures), c.calls, errors.Join(c.failures...))
	}
}

// TestTheAPIAnswersWhileANetworkLoadBalancerTakesOver moves a cluster of an older kops to a network load
// balancer, with a client that calls the API all the time.
func TestTheAPIAnswersWhileANetworkLoadBalancerTakesOver(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		want := inventory(newSimWithCluster(t, small).region)
		sim := newSimWithCluster(t, classic)
		l := &life{region: sim.region}
		if inventory(sim.region)["classic-elb "+apiName] != 1 {
			t.Fatalf("there is no Classic load balancer: %v", inventory(sim.region))
		}
		sim.region.ResetCalls()
		caller := sim.call(t)
		if !l.converge(t, sim, clusterOf(t, small), "network") {
			t.Fatal("it did not finish")
		}
		caller.end(t)
		if d := cmp.Diff(want, inventory(sim.region)); d != "" {
			t.Errorf("not the world of a new cluster (-want +got):\n%s", d)
		}
		t.Logf("%d calls move the cluster; meanwhile the API answered %d", sim.region.MutatingCalls(), caller.calls)
	})
}

// TestInstancesRollWhileANetworkLoadBalancerTakesOver does both in one commit: neither waits for the other in
// vain.
func TestInstancesRollWhileANetworkLoadBalancerTakesOver(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSimWithCluster(t, classic)
		caller := sim.call(t)
		never.commit(t, sim, large, "network and large")
		caller.end(t)
		sim.check(t, rolledZones...)
		if left := inventory(sim.region)["classic-elb "+apiName]; left != 0 {
			t.Errorf("%d Classic load balancers are left", left)
		}
	})
}

// TestKilledAnywhereTheTakeoverGoesOn kills the process at every mutating call of the move.
func TestKilledAnywhereTheTakeoverGoesOn(t *testing.T) {
	t.Parallel()
	forEachCrash(t, func(t *testing.T, m crash) (*sim, map[string]int) {
		sim := newSimWithCluster(t, classic)
		caller := sim.call(t)
		m.commit(t, sim, small, "network")
		caller.end(t)
		return sim, inventory(sim.region)
	})
}
