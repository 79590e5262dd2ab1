package simnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
)

// A DialFunc has the signature of net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// etcdPorts are the peer, quarantine and client ports that kops gives to the etcd clusters main, events, cilium and leases.
var etcdPorts = []string{
	"2380", "2381", "2382", "2383",
	"3994", "3995", "3992", "4005",
	"4001", "4002", "4003", "4004",
}

var errPortClosed = errors.New("no security group allows the connection")

// CloseEtcdPorts returns a dialer for a client outside the cluster, which kops's security groups keep away from etcd. AWS drops
// the packets, but this dialer fails at once, so that no test waits for a timeout.
func CloseEtcdPorts(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}

		if slices.Contains(etcdPorts, port) {
			return nil, fmt.Errorf("connect to %s: %w", address, errPortClosed)
		}
		return dial(ctx, network, address)
	}
}
