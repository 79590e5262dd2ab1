package chaos

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos/observer"
)

var (
	errNeverBoots = errors.New("the instance does not boot")
	errSlow       = errors.New("the volume is still attaching")
	errCutOff     = errors.New("no route to host")
)

// hazards stand between the region and the software of its instances, and between the service and the
// instances.
type hazards struct {
	clock *clock
	real  awssim.Boot

	mu         sync.Mutex
	stillborn  map[string]bool          // zones where no instance boots
	slowAttach map[string]time.Duration // by zone
	slowDetach map[string]time.Duration
	cutOff     map[string]bool // addresses that the service cannot reach
	proxyDown  bool
	unborn     []string // instances that did not boot
	// join, if set, is how instances join Kubernetes; die is called when they end.
	join func(host awssim.Guest) (die func())
	// died, if set, hears the end of instances that were there before join was.
	died func(instance string)
	hit  map[Kind]int
}

func newHazards(c *clock, boot awssim.Boot) *hazards {
	return &hazards{
		clock: c, real: boot, stillborn: map[string]bool{}, cutOff: map[string]bool{},
		slowAttach: map[string]time.Duration{}, slowDetach: map[string]time.Duration{}, hit: map[Kind]int{},
	}
}

// boot is the awssim.Boot of the region.
func (h *hazards) boot(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	h.mu.Lock()
	stillborn, attach := h.stillborn[host.Zone], h.slowAttach[host.Zone]
	if stillborn {
		h.unborn = append(h.unborn, host.InstanceID)
		h.hit[NeverBoots]++
	}
	if attach > 0 {
		h.hit[SlowAttach]++
	}
	h.mu.Unlock()
	if stillborn {
		return nil, errNeverBoots
	}
	if attach > 0 {
		host.Attach = h.speed(host.Attach, attach)
	}
	p, err := h.real(ctx, host)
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
	return &lingering{Process: p, hazards: h, zone: host.Zone, die: func() {
		die()
		h.mu.Lock()
		died := h.died
		h.mu.Unlock()
		if died != nil {
			died(host.InstanceID)
		}
	}}, nil
}

// speed refuses every volume for a while, from when it was first asked for.
func (h *hazards) speed(attach func(volume, device string) (string, error), d time.Duration) func(volume, device string) (string, error) {
	var first sync.Map // the managers of main and events attach at the same time
	return func(volume, device string) (string, error) {
		if asked, _ := first.LoadOrStore(volume, h.clock.Now()); h.clock.Now().Before(asked.(time.Time).Add(d)) {
			return "", errSlow
		}
		return attach(volume, device)
	}
}

// lingering keeps the volumes of an instance in use for a while after it has stopped dead.
type lingering struct {
	awssim.Process
	hazards *hazards
	zone    string
	die     func()
	once    sync.Once
	done    chan struct{}
}

// Kill stops the instance dead; Kubernetes hears of it from whoever watches over instances.
func (l *lingering) Kill() {
	l.Process.Kill()
	l.die()
}

// Done is closed when AWS notices that nobody uses the volumes any more.
func (l *lingering) Done() <-chan struct{} {
	l.once.Do(func() {
		l.done = make(chan struct{})
		go func() {
			<-l.Process.Done()
			l.hazards.linger(l.zone)
			close(l.done)
		}()
	})
	return l.done
}

func (h *hazards) linger(zone string) {
	h.mu.Lock()
	d := h.slowDetach[zone]
	if d > 0 {
		h.hit[SlowDetach]++
	}
	h.mu.Unlock()
	if d > 0 {
		h.clock.wait(context.Background(), d)
	}
}

// dialer is a service's way to the instances. Whoever listens hears of each try.
func (h *hazards) dialer(dial observer.Dial, heard func()) observer.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		heard()
		host, _, _ := net.SplitHostPort(address)
		h.mu.Lock()
		cut, down := h.cutOff[host], h.proxyDown
		switch {
		case down:
			h.hit[ProxyDown]++
		case cut:
			h.hit[CutOff]++
		}
		h.mu.Unlock()
		if cut || down {
			return nil, errCutOff
		}
		return dial(ctx, network, strings.TrimSpace(address))
	}
}

// set changes the hazards under their lock.
func (h *hazards) set(change func(*hazards)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(h)
}

// calm ends all hazards, and gives what each of them did.
func (h *hazards) calm() map[Kind]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range []map[string]time.Duration{h.slowAttach, h.slowDetach} {
		clear(m)
	}
	clear(h.stillborn)
	clear(h.cutOff)
	h.proxyDown, h.unborn = false, nil
	hit := h.hit
	h.hit = map[Kind]int{}
	return hit
}
