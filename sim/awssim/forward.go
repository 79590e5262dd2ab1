package awssim

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
)

// forwarding is the data plane of the load balancers: one socket for each listener on each node. It is used only if instances
// run real processes.
type forwarding struct {
	listeners map[netip.AddrPort]*nodeListener
}

// nodeListener is one listener on the address of one load balancer node.
type nodeListener struct {
	frontend frontend
	zone     string
	socket   net.Listener // nil after a failure to listen

	mu        sync.Mutex
	connCount int
	conns     map[*relay]bool
}

// frontend selects the target for a listener's connections. Values are comparable, and are equal for the same listener.
type frontend interface {
	// choose selects the target for a new connection by round robin. connCount is the number of earlier connections.
	choose(w *world, zone string, connCount int) (registration, netip.AddrPort, bool)
}

// registration is the registration of an instance with a load balancer.
type registration interface {
	// ended reports whether the load balancer closes the existing connections to the instance.
	ended(w *world) bool
}

// relay is one connection from a client to a target.
type relay struct {
	to             registration
	client, server net.Conn
}

func (c *relay) close() {
	c.client.Close()
	c.server.Close()
}

// syncForwarding opens and closes listeners, and closes stale connections, to match the current state. The caller must hold the
// region's lock.
func (r *Region) syncForwarding() {
	if r.cfg.Boot == nil || r.cfg.NoForwarding {
		return
	}
	desired := r.world.desiredListeners()
	for addr, d := range r.forwarding.listeners {
		if want, keep := desired[addr]; !keep || want.frontend != d.frontend {
			d.close()
			delete(r.forwarding.listeners, addr)
		}
	}
	for addr, d := range desired {
		if _, open := r.forwarding.listeners[addr]; !open {
			r.openListener(addr, d)
		}
	}
	for _, d := range r.forwarding.listeners {
		d.closeStale(r.world)
	}
}

// desiredListeners returns the listeners that should be open, by address: those on the nodes of active load balancers.
func (w *world) desiredListeners() map[netip.AddrPort]*nodeListener {
	desired := map[netip.AddrPort]*nodeListener{}
	for _, l := range w.Listeners {
		b := w.LoadBalancers[l.LoadBalancerARN]
		if !b.Active {
			continue
		}
		for _, n := range b.Nodes {
			if !w.DownZones[n.Zone] {
				addr := netip.AddrPortFrom(n.Address, uint16(l.Port))
				desired[addr] = &nodeListener{frontend: networkPort{l.ARN}, zone: n.Zone, conns: map[*relay]bool{}}
			}
		}
	}
	for _, b := range w.Classic {
		for _, n := range b.Nodes {
			for _, l := range b.Listeners {
				if !w.DownZones[n.Zone] {
					addr := netip.AddrPortFrom(n.Address, uint16(l.LoadBalancerPort))
					desired[addr] = &nodeListener{frontend: classicPort{b.Name, l.LoadBalancerPort}, zone: n.Zone, conns: map[*relay]bool{}}
				}
			}
		}
	}
	return desired
}

// openListener starts to accept connections. If the address is in use, for example by another simulation on this host, the
// listener stays closed until the next state change retries.
func (r *Region) openListener(addr netip.AddrPort, d *nodeListener) {
	socket, err := r.cfg.Network.Listen(context.Background(), addr)
	if err != nil {
		return
	}
	d.socket = socket
	if r.forwarding.listeners == nil {
		r.forwarding.listeners = map[netip.AddrPort]*nodeListener{}
	}
	r.forwarding.listeners[addr] = d
	go d.serve(r)
}

func (d *nodeListener) serve(r *Region) {
	for {
		client, err := d.socket.Accept()
		if err != nil {
			return // closed
		}
		go d.handle(r, client)
	}
}

// handle connects a client to a target. It closes the connection if there is no target.
func (d *nodeListener) handle(r *Region, client net.Conn) {
	r.mu.Lock()
	to, addr, found := d.choose(r.world)
	r.mu.Unlock()
	if !found {
		client.Close()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	server, err := r.cfg.Network.DialContext(ctx, "tcp", addr.String())
	if err != nil {
		client.Close()
		return
	}
	d.relay(&relay{to, client, server})
}

// relay copies data in both directions until both have ended.
func (d *nodeListener) relay(c *relay) {
	d.mu.Lock()
	if d.conns == nil {
		d.mu.Unlock()
		c.close()
		return
	}
	d.conns[c] = true
	d.mu.Unlock()
	defer func() {
		c.close()
		d.mu.Lock()
		delete(d.conns, c)
		d.mu.Unlock()
	}()
	var wg sync.WaitGroup
	wg.Go(func() { copyAndCloseWrite(c.server, c.client) })
	wg.Go(func() { copyAndCloseWrite(c.client, c.server) })
	wg.Wait()
}

// copyAndCloseWrite copies one direction and then forwards the EOF, so that half-closed connections work.
func copyAndCloseWrite(to, from net.Conn) {
	_, _ = io.Copy(to, from) // an error only ends this direction
	if half, canHalfClose := to.(interface{ CloseWrite() error }); canHalfClose {
		_ = half.CloseWrite()
	}
}

// choose selects the next target from the frontend and advances the round robin.
func (d *nodeListener) choose(w *world) (registration, netip.AddrPort, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	to, addr, found := d.frontend.choose(w, d.zone, d.connCount)
	if found {
		d.connCount++
	}
	return to, addr, found
}

// Route returns the target that a load balancer node would select for a new connection to one of its listeners, after connCount
// earlier connections. It opens no socket, so tests can use it in simulated time.
func (r *Region) Route(listener netip.AddrPort, connCount int) (target netip.AddrPort, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.world.desiredListeners()[listener]; d != nil {
		_, target, found = d.frontend.choose(r.world, d.zone, connCount)
	}
	return target, found
}

// networkPort is a listener of a network load balancer.
type networkPort struct{ listenerARN string }

func (p networkPort) choose(w *world, zone string, connCount int) (registration, netip.AddrPort, bool) {
	l, exists := w.Listeners[p.listenerARN]
	if !exists {
		return nil, netip.AddrPort{}, false
	}
	g := w.TargetGroups[l.TargetGroupARN]
	targets := w.eligibleTargets(w.LoadBalancers[l.LoadBalancerARN], g, zone)
	if len(targets) == 0 {
		return nil, netip.AddrPort{}, false
	}
	t := targets[connCount%len(targets)]
	addr, _, _ := w.locateTarget(g, t)
	return targetRegistration{g.ARN, t.key(), t.Since}, netip.AddrPortFrom(addr, uint16(t.Port)), true
}

// eligibleTargets returns the targets that a node may use: the healthy ones in its zone, or in all zones with cross-zone load
// balancing. If none is healthy, the node fails open and uses all of them, as in AWS. Clients rarely see that, because the
// node's address is removed from DNS first.
func (w *world) eligibleTargets(b *loadBalancer, g *targetGroup, zone string) []*target {
	var healthy, registered []*target
	for _, t := range sortedRows(g.Targets) {
		_, targetZone, running := w.locateTarget(g, t)
		if t.State == targetDraining || !running || (targetZone != zone && !w.isCrossZone(b, g)) {
			continue
		}
		registered = append(registered, t)
		if t.State == targetHealthy {
			healthy = append(healthy, t)
		}
	}
	if len(healthy) > 0 {
		return healthy
	}
	return registered
}

// closeStale closes the connections that a load balancer would terminate.
func (d *nodeListener) closeStale(w *world) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.conns {
		if c.to.ended(w) {
			c.close()
		}
	}
}

// ended reports whether the target group's attributes terminate the connections to the target. That happens when the target
// becomes unhealthy (on by default) or when its deregistration is complete (off by default).
func (p targetRegistration) ended(w *world) bool {
	g, t, current := p.find(w)
	ends := func(event string) bool { return g.Attributes[event+".connection_termination.enabled"] == "true" }
	switch {
	case g == nil:
		return true
	case !current:
		return ends("deregistration_delay")
	default:
		return t.State == targetUnhealthy && ends("target_health_state.unhealthy")
	}
}

func (d *nodeListener) close() {
	d.socket.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.conns {
		c.close()
	}
	d.conns = nil
}

// closeAll closes all listeners.
func (f *forwarding) closeAll() {
	for _, d := range f.listeners {
		d.close()
	}
	f.listeners = nil
}

// LookupHost resolves a name to simulated addresses. The name is a record in a hosted zone, an alias for a load balancer, or a
// load balancer's DNS name. A load balancer resolves to its nodes in zones with a healthy target, or to all its nodes if no
// zone has one. An unknown name has no addresses.
func (r *Region) LookupHost(name string) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	record, exists := r.world.addressRecord(name)
	if !exists {
		return r.balancerAddresses(name)
	}
	if record.Alias != nil {
		return r.balancerAddresses(strings.TrimSuffix(record.Alias.DNSName, "."))
	}
	var addresses []netip.Addr
	for _, v := range record.Values {
		if a, err := netip.ParseAddr(v); err == nil {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

// addressRecord returns the A record for a name from any hosted zone.
func (w *world) addressRecord(name string) (recordSet, bool) {
	for _, z := range w.HostedZones {
		for _, record := range z.Records {
			if record.Type == "A" && strings.TrimSuffix(record.Name, ".") == name {
				return record, true
			}
		}
	}
	return recordSet{}, false
}

func (r *Region) balancerAddresses(name string) []netip.Addr {
	for _, b := range r.world.LoadBalancers {
		if r.world.loadBalancerHost(b) == name {
			return r.world.nodesInDNS(b)
		}
	}
	for _, b := range r.world.Classic {
		if r.world.classicHost(b) == name {
			return r.world.classicNodesInDNS(b)
		}
	}
	return nil
}

func (w *world) nodesInDNS(b *loadBalancer) []netip.Addr {
	var healthy, all []netip.Addr
	for _, n := range b.Nodes {
		all = append(all, n.Address)
		if !w.DownZones[n.Zone] && w.isZoneHealthy(b, n.Zone) {
			healthy = append(healthy, n.Address)
		}
	}
	if len(healthy) > 0 {
		return healthy
	}
	return all
}

// isZoneHealthy reports whether every target group of a load balancer has enough healthy targets for the node in a zone. AWS's
// default minimum is one.
func (w *world) isZoneHealthy(b *loadBalancer, zone string) bool {
	for _, l := range w.listenersOf(b.ARN) {
		g := w.TargetGroups[l.TargetGroupARN]
		healthy := 0
		for _, t := range w.eligibleTargets(b, g, zone) {
			if t.State == targetHealthy {
				healthy++
			}
		}
		minimum, err := strconv.Atoi(g.Attributes["target_group_health.dns_failover.minimum_healthy_targets.count"])
		if err == nil && healthy < minimum {
			return false
		}
	}
	return true
}
