// Package standalone runs a simulated region in which users can try Quorate.
//
// Start with [Simulation.Run], which implements quorate sim. faults.go has the faults that a user can inject.
package standalone

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
)

// etcdHeartbeat is the longest interval that etcd allows with an election timeout of one second. Heartbeats are most of the
// work of an idle member.
const etcdHeartbeat = 200 * time.Millisecond

// A Simulation configures one standalone simulated region.
type Simulation struct {
	// Listen is the address of the AWS APIs. Socks is the address of the proxy to the instances; empty disables the proxy.
	Listen, Socks string
	// OpenEtcdPorts lets the proxy reach etcd, which kops's security groups do not allow.
	OpenEtcdPorts bool
	// Refusals gets a line for each destination outside the simulation that the proxy refuses. It may be nil.
	Refusals io.Writer
	// Region is the region's name. Account is the account ID; empty means 123456789012.
	Region, Account string
	// Dir is the folder for volumes; empty means a temporary folder.
	Dir string
	// EtcdLog is the log file of the etcd-managers; empty discards the log.
	EtcdLog string
	// Zones defaults to the region's zones a, b and c. Domains are the public hosted zones and Buckets the S3 buckets to
	// create. Policies are files with IAM policies to enforce.
	Zones, Domains, Buckets, Policies []string
	// Users are IAM users, each with its name as its access key.
	Users []string
	// Network is the loopback network of the instances. If it is zero, Start reserves one.
	Network simnet.Network
	// Latency is added to every call. Speed is how many times faster than real time the region runs.
	Latency time.Duration
	Speed   float64
	// Seed makes resource IDs reproducible; zero means random IDs.
	Seed uint64
	// Faults are the initial faults. See [FaultsPath].
	Faults Faults
}

// Running is a simulation that was started.
type Running struct {
	Region  *awssim.Region
	Nodes   *kopsnode.Nodes
	Network simnet.Network
	// URL is the value for AWS_ENDPOINT_URL. Proxy is the URL of the proxy to the instances, such as socks5://127.0.0.1:4567,
	// or empty if there is none.
	URL, Proxy string

	cleanups []func()
	// channel replaces [kopsnode.StableChannel] unless it is nil.
	channel atomic.Pointer[[]byte]
	// blockTransfers is the file that switches [Faults.BlockTransfers] on for the etcd members, which are other processes.
	blockTransfers string
	// savedRegion is the file that a POST to [SavePath] writes.
	savedRegion string
}

// Run prints the region's addresses to out, and serves until ctx ends.
func (s Simulation) Run(ctx context.Context, out io.Writer) error {
	r, err := s.Start()
	if err != nil {
		return err
	}
	defer r.Close()
	fmt.Fprintf(out, "region %s at %s, %g times as fast as AWS\n", s.Region, r.URL, s.Speed)
	if r.Proxy != "" {
		fmt.Fprintf(out, "instances through %s\n", r.Proxy)
	}
	<-ctx.Done()
	return nil
}

// Start serves until [Running.Close].
func (s Simulation) Start() (*Running, error) {
	if len(s.Zones) == 0 {
		s.Zones = []string{s.Region + "a", s.Region + "b", s.Region + "c"}
	}
	r := &Running{Network: s.Network}
	for _, step := range []func(*Running) error{s.createRegion, s.createAccount, (*Running).restoreRegion, s.serve} {
		if err := step(r); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

// Close stops the servers and all instances.
func (r *Running) Close() {
	for _, cleanup := range slices.Backward(r.cleanups) {
		cleanup()
	}
}

func (s Simulation) createRegion(r *Running) (err error) {
	if s.Dir == "" {
		if s.Dir, err = os.MkdirTemp("", "quorate-sim-"); err != nil {
			return fmt.Errorf("make a folder for volumes: %w", err)
		}
		r.cleanups = append(r.cleanups, func() { _ = os.RemoveAll(s.Dir) })
	}
	if r.Network.Octet == 0 {
		var release func()
		if r.Network, release, err = simnet.ReserveDefault(); err != nil {
			return err
		}
		r.cleanups = append(r.cleanups, release)
	}
	r.blockTransfers = filepath.Join(s.Dir, "block-transfers")
	r.savedRegion = filepath.Join(s.Dir, "region.json")
	nodes := kopsnode.Config{Network: r.Network, Speed: s.Speed, BlockTransfers: r.blockTransfers, Heartbeat: etcdHeartbeat}
	if s.EtcdLog != "" {
		log, err := os.Create(s.EtcdLog)
		if err != nil {
			return err
		}
		nodes.Log, r.cleanups = log, append(r.cleanups, func() { log.Close() })
	}
	if r.Nodes, err = kopsnode.New(nodes); err != nil {
		return err
	}
	r.Region = awssim.New(awssim.Config{
		Region: s.Region, Account: s.Account, Zones: s.Zones, Speed: s.Speed, Latency: s.Latency, Seed: s.Seed,
		Dir: filepath.Join(s.Dir, "volumes"), Network: r.Network, Boot: r.Nodes.Boot,
	})
	r.cleanups = append(r.cleanups, r.Nodes.Close, r.Region.Close)
	return nil
}

// createAccount creates the buckets, users and hosted zones that exist before the first cluster, and enforces the IAM policies.
func (s Simulation) createAccount(r *Running) error {
	for _, name := range s.Buckets {
		r.Region.AddBucket(name)
	}
	for _, name := range s.Users {
		r.Region.SetPrincipal(name, "arn:aws:iam::"+cmp.Or(s.Account, "123456789012")+":user/"+name)
	}
	for _, domain := range s.Domains {
		if err := r.Region.AddHostedZone(domain); err != nil {
			return fmt.Errorf("--hosted-zone %s: %w", domain, err)
		}
	}
	return s.enforcePolicies(r.Region)
}

// enforcePolicies restricts callers to the combined IAM policies of all files.
func (s Simulation) enforcePolicies(region *awssim.Region) error {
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
	return region.EnforceIAM(all)
}

// serve starts the server for the AWS APIs, the simulator's control paths and the kops assets. It also starts the proxy.
func (s Simulation) serve(r *Running) error {
	injector := &faultInjector{region: r.Region, nodes: r.Nodes, zones: s.Zones, blockTransfers: r.blockTransfers}
	if err := injector.set(s.Faults); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", s.Listen)
	if err != nil {
		return fmt.Errorf("serve the simulated region: %w", err)
	}
	// A ServeMux would clean the paths, but AWS paths must be passed on unchanged.
	route := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch path := req.URL.Path; {
		case path == FaultsPath:
			injector.ServeHTTP(w, req)
		case path == callsPath:
			r.serveCalls(w, req)
		case path == SavePath:
			r.serveSave(w, req)
		case path == karpenterPath:
			r.serveKarpenter(w, req)
		case path == agePath:
			r.serveAge(w, req)
		case strings.HasPrefix(path, kubernetesPath):
			r.serveKubernetes(w, req)
		case path == ChannelPath, strings.HasPrefix(path, rendering.PublishedPathPrefix) && kopsnode.IsChannelPath(path):
			r.serveChannel(w, req)
		case strings.HasPrefix(path, rendering.PublishedPathPrefix):
			kopsnode.ServeDownloads(w, req)
		default:
			r.Region.ServeHTTP(w, req)
		}
	})
	server := &http.Server{Handler: route, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener)
	r.URL, r.cleanups = "http://"+listener.Addr().String(), append(r.cleanups, func() { server.Close() })
	if s.Socks == "" {
		return nil
	}

	dial := reportRefusals(r.dial, s.Refusals)
	if !s.OpenEtcdPorts {
		dial = simnet.CloseEtcdPorts(dial)
	}
	address, stop, err := socks.Listen(s.Socks, dial)
	if err != nil {
		return err
	}
	r.Proxy, r.cleanups = fmt.Sprint("socks5://", address), append(r.cleanups, stop)
	return nil
}
