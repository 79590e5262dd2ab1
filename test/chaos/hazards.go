package chaos

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/chaos/observer"
)

var (
	errNeverBoots     = errors.New("the instance does not boot")
	errStillAttaching = errors.New("the volume is still attaching")
	errCutOff         = errors.New("no route to host")
)

// hostFaults injects faults into the boot and shutdown of instances, and into the connections from the service to the
// instances.
type hostFaults struct {
	clock    *clock
	realBoot awssim.Boot

	mu         sync.Mutex
	neverBoots map[string]bool          // zones where no instance boots
	slowAttach map[string]time.Duration // by zone
	slowDetach map[string]time.Duration
	cutOff     map[string]bool // addresses that the service cannot reach
	proxyDown  bool
	unbooted   []string // IDs of the instances that did not boot
	// join, if set, registers an instance with Kubernetes. The function that it returns is called when the instance stops.
	join func(host awssim.Guest) (die func())
	// onStop, if set, is called when an instance stops. It is for instances that booted before join was set.
	onStop func(instance string)
	counts map[Kind]int
}

func newHostFaults(c *clock, boot awssim.Boot) *hostFaults {
	return &hostFaults{
		clock: c, realBoot: boot, neverBoots: map[string]bool{}, cutOff: map[string]bool{},
		slowAttach: map[string]time.Duration{}, slowDetach: map[string]time.Duration{}, counts: map[Kind]int{},
	}
}

// boot is the awssim.Boot of the region.
func (h *hostFaults) boot(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	h.mu.Lock()
	neverBoots, attach := h.neverBoots[host.Zone], h.slowAttach[host.Zone]
	if neverBoots {
		h.unbooted = append(h.unbooted, host.InstanceID)
		h.counts[NeverBoots]++
	}
	if attach > 0 {
		h.counts[SlowAttach]++
	}
	h.mu.Unlock()
	if neverBoots {
		return nil, errNeverBoots
	}
	if attach > 0 {
		host.Attach = h.delayAttach(host.Attach, attach)
	}
	p, err := h.realBoot(ctx, host)
	if err != nil {
		return nil, err
	}
	die := func() {}
	h.mu.Lock()
	join := h.join
	h.mu.Unlock()
	if join != nil {
		die = join(host)
	}
	return &slowDetachProcess{Process: p, faults: h, zone: host.Zone, onKill: func() {
		die()
		h.mu.Lock()
		onStop := h.onStop
		h.mu.Unlock()
		if onStop != nil {
			onStop(host.InstanceID)
		}
	}}, nil
}

// delayAttach wraps attach so that it fails for d after the first attempt on each volume.
func (h *hostFaults) delayAttach(attach func(volume, device string) (string, error), d time.Duration) func(volume, device string) (string, error) {
	var first sync.Map // the managers of main and events attach at the same time
	return func(volume, device string) (string, error) {
		if since, _ := first.LoadOrStore(volume, h.clock.Now()); h.clock.Now().Before(since.(time.Time).Add(d)) {
			return "", errStillAttaching
		}
		return attach(volume, device)
	}
}

// slowDetachProcess can keep the volumes of an instance attached for a while after the instance has stopped.
type slowDetachProcess struct {
	awssim.Process
	faults *hostFaults
	zone   string
	onKill func()
	once   sync.Once
	done   chan struct{}
}

// Kill crashes the instance, and tells Kubernetes.
func (p *slowDetachProcess) Kill() {
	p.Process.Kill()
	p.onKill()
}

// Done is closed when the volumes of the stopped instance are released.
func (p *slowDetachProcess) Done() <-chan struct{} {
	p.once.Do(func() {
		p.done = make(chan struct{})
		go func() {
			<-p.Process.Done()
			p.faults.delayDetach(p.zone)
			close(p.done)
		}()
	})
	return p.done
}

func (h *hostFaults) delayDetach(zone string) {
	h.mu.Lock()
	d := h.slowDetach[zone]
	if d > 0 {
		h.counts[SlowDetach]++
	}
	h.mu.Unlock()
	if d > 0 {
		h.clock.wait(context.Background(), d)
	}
}

// dialer wraps a service's dial function with the network faults. It calls onDial for each attempt.
func (h *hostFaults) dialer(dial observer.Dial, onDial func()) observer.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		onDial()
		host, _, _ := net.SplitHostPort(address)
		h.mu.Lock()
		cut, down := h.cutOff[host], h.proxyDown
		switch {
		case down:
			h.counts[ProxyDown]++
		case cut:
			h.counts[CutOff]++
		}
		h.mu.Unlock()
		if cut || down {
			return nil, errCutOff
		}
		return dial(ctx, network, strings.TrimSpace(address))
	}
}

// set calls change with the lock held.
func (h *hostFaults) set(change func(*hostFaults)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(h)
}

// reset ends all faults, and returns how often each kind took effect.
func (h *hostFaults) reset() map[Kind]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range []map[string]time.Duration{h.slowAttach, h.slowDetach} {
		clear(m)
	}
	clear(h.neverBoots)
	clear(h.cutOff)
	h.proxyDown, h.unbooted = false, nil
	hit := h.counts
	h.counts = map[Kind]int{}
	return hit
}
