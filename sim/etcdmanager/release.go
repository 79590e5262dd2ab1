package etcdmanager

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
)

// startRelease starts the version of etcd that the member's state names. The caller must hold m.mu.
func (p *member) startRelease(ctx context.Context, m *Manager, s settings) (*exec.Cmd, error) {
	hostsFile := filepath.Join(m.volume, "hosts")
	p.setHosts = func(hosts map[string]netip.Addr) error { return writeHosts(hostsFile, hosts) }
	if err := p.setHosts(s.Hosts); err != nil {
		return nil, err
	}

	flags, err := s.etcdFlags()
	if err != nil {
		return nil, err
	}

	args := append(m.Release(m.host.InstanceID, m.state.Version, hostsFile), flags...)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), m.Environ...)
	cmd.Stderr = m.Log
	return cmd, cmd.Start()
}

// writeHosts writes a file in the format of /etc/hosts. It writes in place, because a bind mount would not follow a rename.
func writeHosts(file string, hosts map[string]netip.Addr) error {
	text := []byte("127.0.0.1 localhost\n")
	for name, address := range hosts {
		text = fmt.Appendln(text, address, name)
	}
	return os.WriteFile(file, text, 0o600)
}

// etcdFlags returns the configuration of an embedded member as flags of etcd 3.5 and 3.6. No flag can block transfers.
func (s settings) etcdFlags() ([]string, error) {
	c, err := s.embedConfig()
	if err != nil {
		return nil, err
	}

	return []string{
		"--name=" + c.Name,
		"--data-dir=" + c.Dir,
		"--log-level=error",
		fmt.Sprint("--unsafe-no-fsync=", c.UnsafeNoFsync),
		fmt.Sprint("--quota-backend-bytes=", c.QuotaBackendBytes),
		fmt.Sprint("--heartbeat-interval=", c.TickMs),
		fmt.Sprint("--election-timeout=", c.ElectionMs),

		"--initial-cluster=" + c.InitialCluster,
		"--initial-cluster-state=" + c.ClusterState,
		"--initial-cluster-token=" + c.InitialClusterToken,

		"--listen-client-urls=" + c.ListenClientUrls[0].String(),
		"--advertise-client-urls=" + c.AdvertiseClientUrls[0].String(),
		"--client-cert-auth",
		"--cert-file=" + c.ClientTLSInfo.CertFile,
		"--key-file=" + c.ClientTLSInfo.KeyFile,
		"--trusted-ca-file=" + c.ClientTLSInfo.TrustedCAFile,

		"--listen-peer-urls=" + c.ListenPeerUrls[0].String(),
		"--initial-advertise-peer-urls=" + c.AdvertisePeerUrls[0].String(),
		"--peer-client-cert-auth",
		"--peer-cert-file=" + c.PeerTLSInfo.CertFile,
		"--peer-key-file=" + c.PeerTLSInfo.KeyFile,
		"--peer-trusted-ca-file=" + c.PeerTLSInfo.TrustedCAFile,
	}, nil
}
