//go:build machines

package wholecluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/sim/awssim"
)

const (
	// gateway is the VPC's router. It also serves DNS and the fake internet.
	vpcCIDR, gateway = "172.20.0.0/16", "172.20.0.1"
	metadataAddress  = "169.254.169.254"
	// instanceTable is a routing table that takes precedence over the one with local addresses.
	instanceTable = "100"
)

// createNetwork creates a bridge for the instances. Every address of the VPC that no instance has is local, so that the
// region's load balancers can listen on their addresses.
func createNetwork() error {
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil {
		return err
	}
	return runCommands(
		"ip link set lo up",
		// Without a fixed MAC address, a bridge uses the lowest address of its ports, which changes as instances start and stop.
		"ip link add br0 address 02:00:00:00:00:01 type bridge",
		"ip addr add "+gateway+"/16 dev br0",
		"ip addr add "+metadataAddress+"/32 dev br0",
		"ip link set br0 up",
		"ip rule add pref 5 lookup "+instanceTable,
		"ip rule add pref 10 lookup local",
		"ip rule del pref 0",
		"ip route add local "+vpcCIDR+" dev lo table local",
	)
}

// connectToBridge connects the network namespace of a process to the bridge. The MAC address is derived from the IP address, so
// that ARP caches stay valid when an address is reused.
func connectToBridge(pid int, link string, address netip.Addr) error {
	ip := address.As4()
	return runCommands(
		fmt.Sprintf("ip link add %s type veth peer name eth0 address 02:00:%02x:%02x:%02x:%02x netns %d", link, ip[0], ip[1], ip[2], ip[3], pid),
		"ip link set "+link+" master br0 up",
		"ip route replace "+address.String()+"/32 dev br0 table "+instanceTable,
	)
}

// removeInstanceRoute makes the address of a terminated instance local again.
func removeInstanceRoute(address netip.Addr) {
	_ = runCommands("ip route del " + address.String() + "/32 table " + instanceTable)
}

// syncRoutes copies the VPC's routes to the gateway until ctx ends. The cloud controller adds a route for each node's pods.
func syncRoutes(ctx context.Context, region *awssim.Region) {
	installed := map[string]netip.Addr{}
	wait.UntilWithContext(ctx, func(context.Context) {
		desired := region.InstanceRoutes()
		for cidr := range installed {
			if !desired[cidr].IsValid() && runCommands("ip route del "+cidr) == nil {
				delete(installed, cidr)
			}
		}
		for cidr, via := range desired {
			if installed[cidr] != via && runCommands("ip route replace "+cidr+" via "+via.String()) == nil {
				installed[cidr] = via
			}
		}
	}, 200*time.Millisecond)
}

// serveDNS resolves internetHosts and the region's names until conn is closed.
func serveDNS(conn net.PacketConn, region *awssim.Region) {
	for buffer := make([]byte, 4096); ; {
		n, client, err := conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(buffer[:n]) != nil || len(query.Questions) != 1 {
			continue
		}
		if response, err := resolve(query, region).Pack(); err == nil {
			_, _ = conn.WriteTo(response, client)
		}
	}
}

func resolve(query dnsmessage.Message, region *awssim.Region) *dnsmessage.Message {
	question := query.Questions[0]
	name := strings.TrimSuffix(question.Name.String(), ".")
	addresses := region.LookupHost(name)
	if slices.Contains(internetHosts, name) {
		addresses = []netip.Addr{netip.MustParseAddr(gateway)}
	}
	response := &dnsmessage.Message{Header: dnsmessage.Header{ID: query.ID, Response: true, RecursionAvailable: true}, Questions: query.Questions}
	if len(addresses) == 0 {
		response.RCode = dnsmessage.RCodeNameError
	}
	if question.Type == dnsmessage.TypeA {
		for _, address := range addresses {
			response.Answers = append(response.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
				Body:   &dnsmessage.AResource{A: address.As4()},
			})
		}
	}
	return response
}
