package etcdmanager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"google.golang.org/grpc"
)

// childVariable is the environment variable that makes this program run as an etcd member.
const childVariable = "QUORATE_SIM_ETCD"

// Main runs an etcd member if this process was started as one. Programs that simulate nodes call it before anything
// else, and exit with the code if isMember is true:
//
//	if code, isMember := etcdmanager.Main(); isMember {
//		os.Exit(code)
//	}
func Main() (code int, isMember bool) {
	if os.Getenv(childVariable) == "" {
		return 0, false
	}
	if err := runMember(json.NewDecoder(os.Stdin)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1, true
	}
	return 0, true
}

// runMember runs etcd until it stops, or until the input is closed, which means that the parent has exited.
func runMember(input *json.Decoder) error {
	var s settings
	if err := input.Decode(&s); err != nil {
		return fmt.Errorf("read the settings of an etcd member: %w", err)
	}
	wal.SegmentSizeBytes = 4 << 20 // by default, etcd preallocates its write-ahead log in segments of 64 MB
	hosts := useHosts(s.Hosts)
	ended := make(chan error, 1)
	go func() { ended <- readHostUpdates(input, hosts) }()
	config, err := s.embedConfig()
	if err != nil {
		return err
	}
	etcd, err := embed.StartEtcd(config)
	if err != nil {
		return fmt.Errorf("start etcd member %s: %w", s.Name, err)
	}
	select {
	case err := <-ended:
		return err
	case err := <-etcd.Err():
		return fmt.Errorf("etcd member %s: %w", s.Name, err)
	case <-etcd.Server.StopNotify(): // it was removed from its cluster
		return fmt.Errorf("etcd member %s stopped by itself", s.Name)
	}
}

// readHostUpdates applies the host names that the parent sends. It exits the process when the input is closed.
func readHostUpdates(input *json.Decoder, hosts *hosts) error {
	for {
		var names map[string]netip.Addr
		err := input.Decode(&names)
		if errors.Is(err, io.EOF) {
			os.Exit(0) //nolint:forbidigo // exit abruptly, like the node; etcd may still be starting
		}
		if err != nil {
			return err
		}
		hosts.set(names)
	}
}

func (s settings) embedConfig() (*embed.Config, error) {
	c := embed.NewConfig()
	c.Name, c.Dir, c.InitialClusterToken, c.InitialCluster = s.Name, s.Data, s.Token, initialCluster(s.Peers)
	c.ClusterState = embed.ClusterStateFlagExisting
	if s.New {
		c.ClusterState = embed.ClusterStateFlagNew
	}
	c.LogLevel, c.LogOutputs = "fatal", []string{"stderr"}
	c.UnsafeNoFsync, c.QuotaBackendBytes = !s.Fsync, s.Quota
	c.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.ChainUnaryInterceptor(s.blockTransfers)}
	if s.Heartbeat > 0 {
		c.TickMs = uint(s.Heartbeat.Milliseconds())
	}
	if s.Election > 0 {
		c.ElectionMs = uint(s.Election.Milliseconds())
	}
	c.ClientTLSInfo, c.PeerTLSInfo = tlsInfo(s.PKI, "clients"), tlsInfo(s.PKI, "peers")
	peer, err := url.Parse(s.Peers[s.Name])
	if err != nil {
		return nil, err
	}
	client, err := url.Parse(s.ClientURL)
	if err != nil {
		return nil, err
	}
	c.AdvertisePeerUrls, c.AdvertiseClientUrls = []url.URL{*peer}, []url.URL{*client}
	c.ListenPeerUrls = []url.URL{{Scheme: "https", Host: s.ListenPeer.String()}}
	c.ListenClientUrls = []url.URL{{Scheme: "https", Host: s.ListenClient.String()}}
	return c, nil
}

// blockTransfers implements [Config.BlockTransfers].
func (s settings) blockTransfers(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if info.FullMethod == etcdserverpb.Maintenance_MoveLeader_FullMethodName {
		if _, err := os.Stat(s.BlockTransfers); err == nil {
			<-ctx.Done()
			return nil, ctx.Err()
		}
	}
	return handle(ctx, request)
}

// tlsInfo returns TLS settings that require a client certificate.
func tlsInfo(dir, folder string) transport.TLSInfo {
	file := func(name string) string { return filepath.Join(dir, folder, name) }
	return transport.TLSInfo{CertFile: file("me.crt"), KeyFile: file("me.key"), TrustedCAFile: file("ca.crt"), ClientCertAuth: true}
}
