package etcdmanager

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/quorate/quorate/sim/keyset"
)

// DialContext connects to a port of a node, as [simnet.Network.DialContext] does. It also accepts a member's internal host
// name, as in etcd-a.internal.ha.example.com:4001, which is not in DNS. It then connects to the member's current node, over TLS
// with a client certificate of the member's etcd cluster.
func (all *Managers) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return all.config.Network.DialContext(ctx, network, address)
	}
	m := all.findByHost(host)
	if m == nil {
		return nil, fmt.Errorf("no node carries %s", host)
	}
	portNumber, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, err
	}
	cert, err := m.observerCert()
	if err != nil {
		return nil, err
	}
	d := tls.Dialer{Config: &tls.Config{
		Certificates: []tls.Certificate{cert}, RootCAs: keyset.Pool(m.clients.Trusted), ServerName: host, NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS12,
	}}
	return d.DialContext(ctx, network, m.hostAddr(uint16(portNumber)).String())
}

// newObserverCert issues a client certificate for tests that connect from outside the cluster.
func (a Authority) newObserverCert() (tls.Certificate, error) {
	pair, err := a.Key.Issue(keyset.Subject{Name: "witness", Usages: keyset.Client})
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair.TLS()
}

// findByHost returns the manager of the member with the given host name, or nil if no node runs it.
func (all *Managers) findByHost(host string) *Manager {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, g := range all.groups {
		for _, m := range g.list() {
			if m.flags.host(m.name) == host {
				return m
			}
		}
	}
	return nil
}
