// Package standalone answers one question: how does a user get a simulated region to try things in?
//
// Start with [Simulation.Run], which is the command quorate sim. faults.go has what can go wrong in the region.
package standalone

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
	"github.com/quorate/quorate/topology"
)

// A Simulation is one simulated region, served alone.
type Simulation struct {
	// Listen is the address of AWS's APIs. Socks is that of the proxy to the instances; empty for none.
	Listen, Socks string
	// Region is its name, and Account its number; empty means 123456789012.
	Region, Account string
	// Dir has the volumes; empty means a temporary folder.
	Dir string
	// Zones are the region's a, b and c if there are none. Domains are public hosted zones, and Policies files of IAM policies to enforce.
	Zones, Domains, Buckets, Policies []string
	// Network is reserved if it is zero.
	Network simnet.Network
	// Latency is added to every call. Speed is how many times faster than AWS the region works.
	Latency time.Duration
	Speed   float64
	// Seed makes the same ids again; zero makes others each time.
	Seed uint64
	// Faults are those at the start; see [FaultsPath].
	Faults Faults
}

// Run serves until ctx ends, and says on out where.
func (s Simulation) Run(ctx context.Context, out io.Writer) error {
	if s.Dir == "" {
		temporary, err := os.MkdirTemp("", "quorate-sim-")
		if err != nil {
			return fmt.Errorf("make a folder for volumes: %w", err)
		}
		defer os.RemoveAll(temporary) //nolint:errcheck // a temporary folder
		s.Dir = temporary
	}
	if len(s.Zones) == 0 {
		s.Zones = []string{s.Region + "a", s.Region + "b", s.Region + "c"}
	}
	if s.Network.Octet == 0 {
		network, release, err := simnet.ReserveUsual()
		if err != nil {
			return err
		}
		defer release()
		s.Network = network
	}
	nodes, err := kopsnode.New(kopsnode.Config{Network: s.Network, Speed: s.Speed})
	if err != nil {
		return err
	}
	defer nodes.Close()
	region := awssim.New(awssim.Config{
		Region: s.Region, Account: s.Account, Zones: s.Zones, Speed: s.Speed, Latency: s.Latency, Seed: s.Seed,
		Dir: filepath.Join(s.Dir, "volumes"), Network: s.Network, Boot: nodes.Boot,
	})
	defer region.Close()
	for _, name := range s.Buckets {
		region.AddBucket(name)
	}
	for _, domain := range s.Domains {
		if err := region.AddHostedZone(domain); err != nil {
			return fmt.Errorf("--hosted-zone %s: %w", domain, err)
		}
	}
	if err := s.enforce(region); err != nil {
		return err
	}
	url, stop, err := s.serve(region)
	if err != nil {
		return err
	}
	defer stop()
	fmt.Fprintf(out, "region %s at %s, %g times as fast as AWS\n", s.Region, url, s.Speed)
	if s.Socks != "" {
		address, stopProxy, err := socks.Listen(s.Socks, byName(region, nodes, s.Network))
		if err != nil {
			return err
		}
		defer stopProxy()
		fmt.Fprintf(out, "instances through socks5://%s\n", address)
	}
	<-ctx.Done()
	return nil
}

// enforce holds callers to the policies of all files together.
func (s Simulation) enforce(region *awssim.Region) error {
	var all []byte
	for _, name := range s.Policies {
		policies, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("--iam-policy: %w", err)
		}
		all = append(all, policies...)
	}
	if len(s.Policies) == 0 {
		return nil
	}
	return region.Enforce(all)
}

// byName connects with instances, also by the names that load balancers and hosted zones give.
func byName(region *awssim.Region, nodes *kopsnode.Nodes, instances simnet.Network) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if host, port, err := net.SplitHostPort(address); err == nil {
			found := region.LookupHost(host)
			if slices.Contains(found, netip.MustParseAddr(topology.PlaceholderIPv4)) {
				if found = nodes.LookupHost(host); len(found) == 0 {
					return nil, fmt.Errorf("%s has no address yet", host)
				}
			}
			if len(found) > 0 {
				address = net.JoinHostPort(found[0].String(), port)
			}
		}
		return instances.DialContext(ctx, network, address)
	}
}

// serve answers AWS's calls, and beside them the switches of the faults, and what instances download.
func (s Simulation) serve(region *awssim.Region) (url string, stop func(), err error) {
	switches := &switchboard{region: region, zones: s.Zones}
	if err := switches.set(s.Faults); err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", s.Listen)
	if err != nil {
		return "", nil, fmt.Errorf("serve the simulated region: %w", err)
	}
	// Not a ServeMux: it would tidy the paths, and those of AWS are not ours to tidy.
	either := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == FaultsPath:
			switches.ServeHTTP(w, r)
		case strings.HasPrefix(r.URL.Path, rendering.Published):
			kopsnode.Downloads(w, r)
		default:
			region.ServeHTTP(w, r)
		}
	})
	server := &http.Server{Handler: either, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener)
	return "http://" + listener.Addr().String(), func() { server.Close() }, nil
}
