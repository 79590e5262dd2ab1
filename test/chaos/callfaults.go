package chaos

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/chaos/observer"
)

// callFaults injects faults into the services' AWS calls.
type callFaults struct {
	driver *driver

	mu            sync.Mutex
	rng           *rand.Rand
	rates         map[awssim.Outcome]float64
	mutating      int
	serviceFaults []serviceFault
	zoneFaults    []zoneFault
}

// serviceFault kills or suspends a service at its nth mutating call.
type serviceFault struct {
	fault  Fault
	inject func(*serviceProcess)
}

// zoneFault is a zone outage that waits for a certain call.
type zoneFault struct {
	fault  Fault
	inject func(zone string) bool
}

func newCallFaults(d *driver, rng *rand.Rand) *callFaults {
	return &callFaults{driver: d, rng: rng, rates: map[awssim.Outcome]float64{}}
}

func (c *callFaults) setRate(f awssim.Outcome, rate float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rates[f] = rate
}

func (c *callFaults) addServiceFault(f Fault, inject func(*serviceProcess)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serviceFaults = append(c.serviceFaults, serviceFault{f, inject})
}

func (c *callFaults) addZoneFault(f Fault, inject func(zone string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.zoneFaults = append(c.zoneFaults, zoneFault{f, inject})
}

// reset cancels all pending faults.
func (c *callFaults) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serviceFaults, c.zoneFaults = nil, nil
	clear(c.rates)
}

// intercept is the awssim.Intercept of the run.
func (c *callFaults) intercept(call awssim.Call) awssim.Outcome {
	s, caller := c.driver.callerOfKey(call.KeyID)
	if s == nil {
		return awssim.Proceed // the call is from the test itself
	}
	c.driver.watch.RecordCall(call, caller)
	fate, fault := c.chooseFault(call)
	if fault != nil {
		fault.inject(s)
	}
	if override := c.triggerZoneFault(call); override != awssim.Proceed {
		fate = override
	}
	if fate == awssim.Proceed || fate == awssim.DropResponse {
		if !c.driver.watch.CheckCall(context.Background(), call, caller) {
			return awssim.Throttle
		}
	}
	return fate
}

// triggerZoneFault injects the zone outage that was waiting for this call, if any, before the call is answered.
func (c *callFaults) triggerZoneFault(call awssim.Call) awssim.Outcome {
	c.mu.Lock()
	all := slices.Clone(c.zoneFaults)
	c.mu.Unlock()
	for _, m := range all {
		zoneToReplace := c.driver.deregisteredZone(call)
		if zoneToReplace == "" || m.fault.Kind == ZoneLostBetweenChecks && call.Operation != "DescribeSnapshots" || m.fault.Kind == ZoneLostWhileThrottled && !strings.HasPrefix(call.Operation, "Terminate") {
			continue
		}
		if !m.inject(c.driver.nextZone(zoneToReplace)) {
			continue
		}
		c.mu.Lock()
		c.zoneFaults = slices.DeleteFunc(c.zoneFaults, func(other zoneFault) bool { return other.fault == m.fault })
		c.mu.Unlock()
		if m.fault.Kind == ZoneLostWhileThrottled {
			return awssim.Throttle
		}
		break
	}
	return awssim.Proceed
}

// deregisteredZone returns the zone of a running control-plane node that is deregistered from the load balancer, and so is
// about to be terminated. It returns "" if there is none, or if the call cannot trigger a zone fault.
func (d *driver) deregisteredZone(call awssim.Call) (zone string) {
	if call.Operation != "DescribeSnapshots" && !strings.HasPrefix(call.Operation, "Terminate") {
		return ""
	}
	for zone, instances := range d.observer.ControlPlaneInstances() {
		if len(instances) == 1 && instances[0].Up && instances[0].State == "running" && !d.Region.Registered(instances[0].ID) {
			return zone
		}
	}
	return ""
}

// nextZone returns another zone with a control-plane node.
func (d *driver) nextZone(zone string) string {
	zones := zonesOf(d.plan.Course.Before)
	return zones[(slices.Index(zones, zone)+1)%len(zones)]
}

var fateKinds = map[awssim.Outcome]Kind{awssim.Throttle: Throttled, awssim.ServerError: ServerErrors, awssim.DropResponse: LostResponses, awssim.EmptyResponse: EmptyResponses}

// appliesTo reports whether a kind of fault can affect a call.
func appliesTo(fate awssim.Outcome, call awssim.Call) bool {
	switch fate {
	case awssim.DropResponse:
		return call.Mutating
	case awssim.EmptyResponse:
		return strings.HasPrefix(call.Operation, "Describe")
	default:
		return true
	}
}

func (c *callFaults) chooseFault(call awssim.Call) (awssim.Outcome, *serviceFault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call.Mutating && call.Service != "s3" {
		c.mutating++
		for i, b := range c.serviceFaults {
			if b.fault.Call != c.mutating {
				continue
			}
			c.serviceFaults = slices.Delete(slices.Clone(c.serviceFaults), i, i+1)
			switch {
			case b.fault.Kind == ServiceStopped:
				return awssim.Proceed, &b
			case b.fault.Effect:
				return awssim.DropResponse, &b
			}
			return awssim.DropRequest, &b
		}
	}
	for _, fate := range []awssim.Outcome{awssim.Throttle, awssim.ServerError, awssim.DropResponse, awssim.EmptyResponse} {
		if rate := c.rates[fate]; rate > 0 && appliesTo(fate, call) && c.rng.Float64() < rate {
			c.driver.countFault(fateKinds[fate])
			return fate, nil
		}
	}
	return awssim.Proceed, nil
}

func (d *driver) callerOfKey(key string) (*serviceProcess, observer.Caller) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.services {
		if pid, ok := s.pidOfKey(key); ok {
			return s, observer.Caller{Name: s.name, Process: pid}
		}
	}
	return nil, observer.Caller{}
}
