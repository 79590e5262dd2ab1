package awssim

import "net/netip"

// classicPort is a listener of a Classic load balancer.
type classicPort struct {
	balancer string
	port     int
}

func (p classicPort) choose(w *world, zone string, turn int) (registration, netip.AddrPort, bool) {
	b := w.Classic[p.balancer]
	if b == nil {
		return nil, netip.AddrPort{}, false
	}
	members := w.eligibleClassicMembers(b, zone)
	if len(members) == 0 {
		return nil, netip.AddrPort{}, false
	}
	for _, l := range b.Listeners {
		if l.LoadBalancerPort == p.port {
			m := members[turn%len(members)]
			return classicRegistration{b.Name, m.ID, m.Since}, netip.AddrPortFrom(w.Instances[m.ID].PrivateIP, uint16(l.InstancePort)), true
		}
	}
	return nil, netip.AddrPort{}, false
}

// eligibleClassicMembers returns the instances that a node forwards to: the healthy ones in its zone, or in all zones with
// cross-zone load balancing. A Classic load balancer does not fail open: without a healthy instance, it forwards nothing.
func (w *world) eligibleClassicMembers(b *classicBalancer, zone string) []*classicMember {
	var list []*classicMember
	for _, m := range sortedRows(b.Members) {
		instance := w.Instances[m.ID]
		if m.Healthy && !m.Draining && w.isInZoneOfClassic(b, m) && instance != nil && instance.State == "running" && (instance.Zone == zone || b.Settings.CrossZone.Enabled) {
			list = append(list, m)
		}
	}
	return list
}

// ended reports whether the registration is gone, which closes its connections. Connection draining delays that.
func (p classicRegistration) ended(w *world) bool {
	_, _, current := p.find(w)
	return !current
}

// classicNodesInDNS returns the addresses of the nodes that have an instance to forward to, or of all nodes if none has.
func (w *world) classicNodesInDNS(b *classicBalancer) []netip.Addr {
	var good, all []netip.Addr
	for _, n := range b.Nodes {
		all = append(all, n.Address)
		if !w.DownZones[n.Zone] && len(w.eligibleClassicMembers(b, n.Zone)) > 0 {
			good = append(good, n.Address)
		}
	}
	if len(good) > 0 {
		return good
	}
	return all
}
