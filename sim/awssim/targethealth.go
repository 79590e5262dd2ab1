package awssim

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// targetRegistration identifies one registration of a target. The target is probed periodically until the registration ends.
type targetRegistration struct {
	groupARN, key, since string
}

// find returns the target group and the target, and reports whether the registration is still current.
func (p targetRegistration) find(w *world) (*targetGroup, *target, bool) {
	g, exists := w.TargetGroups[p.groupARN]
	if !exists {
		return nil, nil, false
	}
	t, registered := g.Targets[p.key]
	return g, t, registered && t.Since == p.since
}

// probeResult is the result of a health check.
type probeResult int

const (
	probeSkipped  probeResult = iota // the group is unused, or the target is draining or not running
	probePassed                      // the target responded as expected
	probeFailed                      // no response
	probeMismatch                    // the status code does not satisfy the matcher
)

// probeAfter probes a target after the delay d, scaled by [Config.Speed].
func (r *Region) probeAfter(d time.Duration, p targetRegistration) {
	r.cfg.Clock.AfterFunc(r.probeDelay(d), func() { r.probe(p) })
}

// minProbeDelay keeps a region with a high Speed from spending its CPU time on health check connections.
const minProbeDelay = 150 * time.Millisecond

func (r *Region) probeDelay(d time.Duration) time.Duration {
	if r.cfg.Listens != nil {
		return r.scaled(d)
	}
	return max(r.scaled(d), minProbeDelay)
}

// probe runs a health check and schedules the next one after the group's interval. The check uses the network, so it runs
// without the region's lock.
func (r *Region) probe(p targetRegistration) {
	var run func(context.Context) probeResult
	r.update(func(w *world) { run = w.prepareProbe(p) })
	if run == nil {
		return
	}
	result := run(context.Background())
	r.update(func(w *world) {
		g, t, current := p.find(w)
		if !current {
			return
		}
		before := t.State
		t.observe(g.Check, result)
		if before == targetHealthy && t.State == targetUnhealthy {
			t.FailedAt = w.now()
		}
		r.probeAfter(time.Duration(g.Check.Interval)*time.Second, p)
	})
}

// prepareProbe returns a function that runs the health check. It returns nil if the target is gone, which ends the probing.
// Like AWS, it deregisters a terminated instance.
func (w *world) prepareProbe(p targetRegistration) func(context.Context) probeResult {
	g, t, current := p.find(w)
	if !current {
		return nil
	}
	if i := w.Instances[t.ID]; g.TargetType == "instance" && (i == nil || i.State == "terminated") {
		w.deregister(g, t.ID, t.Port)
		return nil
	}
	at, zone, running := w.locateTarget(g, t)
	if t.State == targetDraining || !running || len(w.loadBalancersOf(g.ARN)) == 0 {
		return func(context.Context) probeResult { return probeSkipped }
	}
	if w.DownZones[zone] {
		return func(context.Context) probeResult { return probeFailed }
	}
	if w.region.cfg.Boot == nil {
		result := probeFailed
		if w.isAssumedUp(t.ID) {
			result = probePassed
		}
		return func(context.Context) probeResult { return result }
	}
	return prober{w.region, g.Check, netip.AddrPortFrom(at, g.Check.portOf(t))}.run
}

// isAssumedUp reports whether an instance has run long enough for its software to start. It is for regions without [Config.Boot].
func (w *world) isAssumedUp(instanceID string) bool {
	i, exists := w.Instances[instanceID]
	return !exists || w.now().Sub(i.Launched) >= w.scaled(instancePendingDelay+softwareStartDelay)
}

func (c healthCheck) portOf(t *target) uint16 {
	if port, err := strconv.Atoi(c.Port); err == nil {
		return uint16(port)
	}
	return uint16(t.Port)
}

// observe records a probe result. A new target becomes healthy after one success. All other transitions follow the
// thresholds of the group.
func (t *target) observe(c healthCheck, result probeResult) {
	if result == probeSkipped {
		return
	}
	if t.State == targetRegistering {
		t.State, t.Streak = targetInitial, 0
	}
	t.Mismatch = result == probeMismatch
	if result == probePassed {
		t.Streak = max(t.Streak, 0) + 1
		if t.State == targetInitial || (t.State == targetUnhealthy && t.Streak >= c.Healthy) {
			t.State = targetHealthy
		}
		return
	}
	t.Streak = min(t.Streak, 0) - 1
	if t.State != targetUnhealthy && -t.Streak >= c.Unhealthy {
		t.State = targetUnhealthy
	}
}

// prober runs a health check over the simulated network.
type prober struct {
	region *Region
	check  healthCheck
	at     netip.AddrPort
}

// probeTimeout is in wall time. On loopback a working target responds at once, and a closed port refuses the connection at
// once. The timeout only matters for software that hangs.
const probeTimeout = 2 * time.Second

func (p prober) run(ctx context.Context) probeResult {
	if listens := p.region.cfg.Listens; listens != nil && (p.check.Protocol == "TCP" || p.region.cfg.NoForwarding) {
		if listens(p.at) {
			return probePassed
		}
		return probeFailed
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if p.check.Protocol == "TCP" {
		conn, err := p.region.cfg.Network.DialContext(ctx, "tcp", p.at.String())
		if err != nil {
			return probeFailed
		}
		conn.Close()
		return probePassed
	}
	return p.runHTTP(ctx)
}

func (p prober) runHTTP(ctx context.Context) probeResult {
	url := strings.ToLower(p.check.Protocol) + "://" + p.at.String() + p.check.Path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return probeFailed
	}
	req.Header.Set("User-Agent", "ELB-HealthChecker/2.0")
	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return p.region.cfg.Network.DialContext(ctx, network, address)
		},
		DisableKeepAlives: true,
		// Load balancers do not check the certificates of their targets.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}
	resp, err := transport.RoundTrip(req) // not an http.Client, which would follow redirects
	if err != nil {
		return probeFailed
	}
	resp.Body.Close()
	if !matchesStatus(p.check.Matcher, resp.StatusCode) {
		return probeMismatch
	}
	return probePassed
}

// matchesStatus reports whether a status code satisfies a matcher such as "200", "200,202" or "200-399".
func matchesStatus(matcher string, status int) bool {
	for part := range strings.SplitSeq(matcher, ",") {
		low, high, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			high = low
		}
		from, err1 := strconv.Atoi(low)
		to, err2 := strconv.Atoi(high)
		if err1 == nil && err2 == nil && from <= status && status <= to {
			return true
		}
	}
	return false
}
