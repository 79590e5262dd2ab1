package observer

import (
	"bufio"
	"fmt"
	"net/netip"
	"os"
	"strings"

	"github.com/quorate/quorate/sim/awssim"
)

// socketSnapshot is the control-plane instances and the listening sockets of this host, at one moment.
type socketSnapshot struct {
	controlPlane map[string][]awssim.Instance
	listening    map[string]bool // nil if unknown
}

func (c *clients) snapshotSockets() socketSnapshot {
	s := socketSnapshot{controlPlane: c.ControlPlaneInstances()}
	s.listening, _ = listeningSockets()
	return s
}

// isDown reports whether a member has no instance that listens on its client port. It does not contact the member, so it is
// fast even if the member is busy.
func (c *clients) isDown(s socketSnapshot, etcd, member string) bool {
	if s.listening == nil {
		return false
	}
	for _, m := range s.controlPlane[c.ZoneOf(member)] {
		if s.listening[procAddress(c.Network.Addr(netip.AddrPortFrom(m.PrivateIP, Etcds[etcd])))] {
			return false
		}
	}
	return true
}

// listeningSockets returns the addresses of the listening TCP sockets, in procAddress format. Connecting to a member would give
// the same answer, but would cost the member a TLS handshake each time.
func listeningSockets() (map[string]bool, error) {
	file, err := os.Open("/proc/net/tcp")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	open := map[string]bool{}
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		columns := strings.Fields(lines.Text())
		switch {
		case len(columns) < 4 || columns[0] == "sl": // the heading
		case columns[3] == tcpListen:
			open[columns[1]] = true
		default:
			return open, nil // the many connections come after all listeners
		}
	}
	return open, lines.Err()
}

// tcpListen is the LISTEN state in /proc/net/tcp.
const tcpListen = "0A"

// procAddress formats an address as /proc/net/tcp does: 127.15.64.6:4001 is 06400F7F:0FA1.
func procAddress(a netip.AddrPort) string {
	ip := a.Addr().As4()
	return fmt.Sprintf("%02X%02X%02X%02X:%04X", ip[3], ip[2], ip[1], ip[0], a.Port())
}
