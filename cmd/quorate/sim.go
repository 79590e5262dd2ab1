package main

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

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
	"github.com/quorate/quorate/topology"
)

func simCommand() *cobra.Command {
	var s simulation
	c := &cobra.Command{
		Use:     "sim",
		Short:   "Serve a simulated AWS region over HTTP, alone",
		Example: "  quorate sim --speed 50 --latency 30ms",
		Long: `Serve a simulated AWS region in AWS's own wire protocols, for the SDKs, the aws command
and any other client:

  AWS_ENDPOINT_URL=http://127.0.0.1:4566 AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x \
    aws --region us-east-1 ec2 describe-vpcs

Its instances boot from what kops writes for them, and those of the control plane run real
etcd members on loopback addresses. Their simulated addresses are reached through the SOCKS5
proxy, as those of a private cluster through ssh -D:

  quorate apply examples/ha.example.com --proxy socks5://127.0.0.1:4567

What goes wrong in the region is set by flags, or later by putting all faults there are to
be; a zone that is not named comes up again:

  curl -X PUT -d '{"zonesDown": ["us-east-1b"], "throttle": 5}' http://127.0.0.1:4566/_faults`,
		Args: cobra.NoArgs,
	}
	f := c.Flags()
	f.StringVar(&s.listen, "listen", "127.0.0.1:4566", "address to serve AWS's APIs on")
	f.StringVar(&s.socks, "socks", "127.0.0.1:4567", "address of the SOCKS5 proxy to the instances; empty for none")
	f.StringVar(&s.region, "region", "us-east-1", "region to simulate")
	f.StringVar(&s.account, "account", "", "number of the AWS account (default 123456789012)")
	f.StringSliceVar(&s.zones, "zones", nil, "zones it has (default its a, b and c)")
	f.Uint8Var(&s.network.Octet, "loopback", 0, "have all instances in 127.N.0.0/16 (default N as in their addresses, unless another region has these)")
	f.StringVar(&s.dir, "dir", "", "folder for volumes (default a temporary one)")
	f.DurationVar(&s.latency, "latency", 0, "time added to every call, e.g. 30ms")
	f.Float64Var(&s.speed, "speed", 20, "how many times faster than AWS the region works")
	s.faults.flags(c)
	f.StringSliceVar(&s.domains, "hosted-zone", []string{"example.com"}, "public hosted zone that the account has, as clusters make none; may be repeated")
	f.Uint64Var(&s.seed, "seed", 0, "number that ids are made from, so that they are the same again (default others each time)")
	f.StringSliceVar(&s.policies, "iam-policy", nil, "enforce the IAM policies in this file, as iam-policy prints them, and those of assumed roles; may be repeated (default: every caller may do everything)")
	f.StringSliceVar(&s.buckets, "bucket", []string{"state.example.com"}, "bucket that the account has, for the state of clusters; may be repeated")
	c.RunE = func(c *cobra.Command, _ []string) error { return s.run(c.Context(), c.OutOrStdout()) }
	return c
}

// simulation is one simulated region served alone.
type simulation struct {
	listen, socks, region, dir, account string
	zones, domains, buckets, policies   []string
	network                             simnet.Network
	latency                             time.Duration
	speed                               float64
	seed                                uint64
	faults                              faults
}

// run serves until ctx ends.
func (s simulation) run(ctx context.Context, out io.Writer) error {
	if s.dir == "" {
		temporary, err := os.MkdirTemp("", "quorate-sim-")
		if err != nil {
			return fmt.Errorf("make a folder for volumes: %w", err)
		}
		defer os.RemoveAll(temporary) //nolint:errcheck // a temporary folder
		s.dir = temporary
	}
	if len(s.zones) == 0 {
		s.zones = []string{s.region + "a", s.region + "b", s.region + "c"}
	}
	if s.network.Octet == 0 {
		network, release, err := simnet.ReserveUsual()
		if err != nil {
			return err
		}
		defer release()
		s.network = network
	}
	nodes, err := kopsnode.New(kopsnode.Config{Network: s.network, Speed: s.speed})
	if err != nil {
		return err
	}
	defer nodes.Close()
	region := awssim.New(awssim.Config{
		Region: s.region, Account: s.account, Zones: s.zones, Speed: s.speed, Latency: s.latency, Seed: s.seed,
		Dir: filepath.Join(s.dir, "volumes"), Network: s.network, Boot: nodes.Boot,
	})
	defer region.Close()
	for _, name := range s.buckets {
		region.AddBucket(name)
	}
	for _, domain := range s.domains {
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
	fmt.Fprintf(out, "region %s at %s, %g times as fast as AWS\n", s.region, url, s.speed)
	if s.socks != "" {
		address, stopProxy, err := socks.Listen(s.socks, byName(region, nodes, s.network))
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
func (s simulation) enforce(region *awssim.Region) error {
	var all []byte
	for _, name := range s.policies {
		policies, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("--iam-policy: %w", err)
		}
		all = append(all, policies...)
	}
	if len(s.policies) == 0 {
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
func (s simulation) serve(region *awssim.Region) (url string, stop func(), err error) {
	switches := &switchboard{region: region, zones: s.zones}
	if err := switches.set(s.faults); err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", s.listen)
	if err != nil {
		return "", nil, fmt.Errorf("serve the simulated region: %w", err)
	}
	// Not a ServeMux: it would tidy the paths, and those of AWS are not ours to tidy.
	either := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == faultsPath:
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
