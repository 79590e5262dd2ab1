package chaos

import (
	"context"
	"syscall"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// inject starts a fault at its scheduled time, and ends it after its duration.
func (d *driver) inject(ctx context.Context, f Fault) {
	d.clock.wait(ctx, f.At)
	if ctx.Err() != nil {
		return
	}
	rate := func(fate awssim.Outcome) {
		d.injectForDuration(ctx, f, func() { d.calls.setRate(fate, f.Rate) }, func() { d.calls.setRate(fate, 0) })
	}
	switch f.Kind {
	case Throttled:
		rate(awssim.Throttle)
	case ServerErrors:
		rate(awssim.ServerError)
	case LostResponses:
		rate(awssim.DropResponse)
	case EmptyResponses:
		rate(awssim.EmptyResponse)
	case StaleReads:
		d.injectForDuration(ctx, f, func() { d.Region.SetStaleReads(staleness) }, func() { d.Region.SetStaleReads(0) })
		d.countFault(f.Kind)
	case SlowAttach:
		d.injectForDuration(ctx, f, d.hostFaultSetter(func(h *hostFaults) { h.slowAttach[f.Zone] = f.For }), nil)
	case SlowDetach:
		d.injectForDuration(ctx, f, d.hostFaultSetter(func(h *hostFaults) { h.slowDetach[f.Zone] = f.For }), nil)
	case ProxyDown:
		d.injectForDuration(ctx, f, d.hostFaultSetter(func(h *hostFaults) { h.proxyDown = true }), d.hostFaultSetter(func(h *hostFaults) { h.proxyDown = false }))
	case NeverBoots:
		d.injectBootFailure(ctx, f)
	case CutOff:
		d.injectPartition(ctx, f)
	case ZoneLost, InstanceKilled:
		d.injectOutageWhenSafe(ctx, f)
	case ZoneLostWhileThrottled, ZoneLostBetweenChecks:
		d.calls.addZoneFault(f, func(zone string) bool { return d.tryOutage(ctx, f, zone) })
	case ServiceKilled:
		d.injectServiceFault(f, d.killService(ctx, f))
	case ServiceStopped:
		d.injectServiceFault(f, d.suspendService(ctx, f))
	case ConcurrentApply:
		d.runConcurrentApply(ctx, f)
	}
}

// staleness is the maximum age of stale AWS reads. The lease's settle time is longer.
const staleness = 6 * time.Second

// injectForDuration calls begin, and calls end after the fault's duration. If end is nil, the fault lasts for the whole run.
func (d *driver) injectForDuration(ctx context.Context, f Fault, begin, end func()) {
	d.logEvent("fault: %s", f)
	begin()
	if end != nil {
		d.clock.wait(ctx, f.For)
		end()
		d.logEvent("over: %s", f.Kind)
	}
}

func (d *driver) hostFaultSetter(change func(*hostFaults)) func() {
	return func() { d.hostFaults.set(change) }
}

// injectBootFailure keeps new instances in a zone from booting. It reboots them when the fault ends.
func (d *driver) injectBootFailure(ctx context.Context, f Fault) {
	d.logEvent("fault: %s", f)
	d.hostFaults.set(func(h *hostFaults) { h.neverBoots[f.Zone] = true })
	// The duration starts when the first instance fails to boot. Until then, the fault has no effect.
	for hit := false; ctx.Err() == nil && !hit; wait(ctx, reconcilePause) {
		d.hostFaults.set(func(h *hostFaults) { hit = len(h.unbooted) > 0 })
	}
	d.clock.wait(ctx, f.For)
	var unbooted []string
	d.hostFaults.set(func(h *hostFaults) { delete(h.neverBoots, f.Zone); unbooted, h.unbooted = h.unbooted, nil })
	for _, id := range unbooted {
		d.Region.RebootInstance(id)
	}
	d.logEvent("over: %s", f.Kind)
}

// injectPartition blocks the connections from the services to the members of a zone. Other clients are not affected.
func (d *driver) injectPartition(ctx context.Context, f Fault) {
	d.injectForDuration(ctx, f, func() {
		instances := d.observer.ControlPlaneInstances()[f.Zone]
		d.hostFaults.set(func(h *hostFaults) {
			for _, m := range instances {
				h.cutOff[m.PrivateIP.String()] = true
			}
		})
	}, d.hostFaultSetter(func(h *hostFaults) { clear(h.cutOff) }))
}

// injectOutageWhenSafe takes the members of a zone down as soon as all other members serve.
func (d *driver) injectOutageWhenSafe(ctx context.Context, f Fault) {
	for ctx.Err() == nil && !d.tryOutage(ctx, f, f.Zone) {
		wait(ctx, reconcilePause)
	}
}

// tryOutage takes the members of a zone down for the fault's duration, if the others can keep quorum. It reports whether it
// did. No two outages overlap.
func (d *driver) tryOutage(ctx context.Context, f Fault, zone string) (injected bool) {
	if !d.outageMu.TryLock() {
		return false
	}
	end := func() { d.Region.ZoneUp(zone) }
	begin := func() { d.Region.ZoneDown(zone) }
	if f.Kind == InstanceKilled {
		killed := ""
		begin = func() {
			for _, instance := range d.observer.ControlPlaneInstances()[zone] { // none if the service has already terminated it
				killed = instance.ID
				d.Region.KillInstance(killed)
			}
		}
		end = func() {
			if killed != "" {
				d.Region.RebootInstance(killed)
			}
		}
	}
	if !d.watch.InjectOutage(ctx, zone, begin) {
		d.outageMu.Unlock()
		return false
	}
	d.countFault(f.Kind)
	d.logEvent("fault: %s: %s", f, zone)
	d.recoveries.Go(func() {
		defer d.outageMu.Unlock()
		d.clock.wait(ctx, f.For)
		end()
		d.logEvent("over: %s", f.Kind)
	})
	return true
}

// injectServiceFault applies a fault to a service, at the fault's AWS call if it has one, and otherwise immediately.
func (d *driver) injectServiceFault(f Fault, inject func(*serviceProcess)) {
	if f.Call > 0 {
		d.calls.addServiceFault(f, inject)
		return
	}
	inject(d.services[int(f.At)%d.plan.Services])
}

// killService returns a function that kills a service, and restarts it after the fault's duration.
func (d *driver) killService(ctx context.Context, f Fault) func(*serviceProcess) {
	return func(s *serviceProcess) {
		s.kill()
		d.countFault(f.Kind)
		d.logEvent("fault: %s: %s", f, s.name)
		d.recoveries.Go(func() {
			d.clock.wait(ctx, f.For)
			if err := s.start(); err != nil {
				d.addViolation("%v", err)
			}
		})
	}
}

// suspendService returns a function that freezes a service for the fault's duration, as if its host were suspended.
func (d *driver) suspendService(ctx context.Context, f Fault) func(*serviceProcess) {
	return func(s *serviceProcess) {
		if !s.signal(syscall.SIGSTOP) {
			return
		}
		d.countFault(f.Kind)
		d.logEvent("fault: %s: %s", f, s.name)
		d.recoveries.Go(func() {
			d.clock.wait(ctx, f.For)
			s.signal(syscall.SIGCONT)
			d.logEvent("over: %s", f.Kind)
		})
	}
}

// runConcurrentApply runs quorate apply on the same commit in another process, as an operator would by hand.
func (d *driver) runConcurrentApply(ctx context.Context, f Fault) {
	s := d.newService("APPLY", 0)
	s.config.Alone = true
	if err := s.start(); err != nil {
		d.addViolation("%v", err)
		return
	}
	d.countFault(ConcurrentApply)
	d.logEvent("fault: %s", f)
	d.clock.wait(ctx, f.For)
	s.stop()
	d.logEvent("over: %s", f.Kind)
}
