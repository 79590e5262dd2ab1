//go:build machines

package realmachines

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
)

const (
	clusterName = "ha.example.com"
	bucket      = "state.example.com"
	// speed is how much faster than AWS the region launches instances and checks targets. All clocks show the real time.
	speed = 4
	// proxy and endpoint are where Quorate finds the cluster and AWS.
	proxy, endpoint = "127.0.0.1:4567", "127.0.0.1:4566"
)

// world is a region whose instances are containers, and an operator's shell.
type world struct {
	region *awssim.Region
	host   *host
	// dir has the Git repository, the logs and the disks of the instances.
	dir string
	env []string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{dir: t.TempDir()}
	must(t, createNetwork())
	ca, err := keyset.New("internet")
	must(t, err)
	w.host = &host{disks: filepath.Join(w.dir, "disks"), files: func(m *instance) map[string]string { return instanceFiles(m, string(ca.Trusted())) }}
	network := simnet.Network{Real: true}
	managers, err := newEtcdManagers(w.host, network, w.createLog(t, "etcd.log"))
	must(t, err)
	runEtcd := managers.run
	if *realManager {
		runEtcd = w.attachDevices
	}
	w.host.sidecar = func(ctx context.Context, m *instance) {
		// kops names a role like its instance profile. kops-controller identifies a worker by this ARN.
		w.region.SetPrincipal(m.accessKeyID(), "arn:aws:sts::123456789012:assumed-role/"+path.Base(m.Profile)+"/"+m.InstanceID)
		if !m.isControlPlane() {
			return
		}
		if err := runEtcd(ctx, m); err != nil && ctx.Err() == nil {
			t.Errorf("etcd on %s: %v", m.InstanceID, err)
		}
	}
	w.region = awssim.New(awssim.Config{Speed: speed, Dir: filepath.Join(w.dir, "volumes"), Network: network, Boot: w.host.boot, Zones: regionZones})
	t.Cleanup(w.region.Close)
	w.region.AddBucket(bucket)
	go syncRoutes(t.Context(), w.region)
	w.startDNS(t)
	w.startServers(t, ca)
	must(t, os.WriteFile(filepath.Join(w.dir, "ca.crt"), ca.Trusted(), 0o644))
	// kops cannot use S3 through AWS_ENDPOINT_URL, so it finds AWS as the instances do.
	bin := filepath.Dir(*programs)
	must(t, os.WriteFile(filepath.Join(w.dir, "kops"), []byte("#!/bin/sh\nexec env -u AWS_ENDPOINT_URL "+bin+"/kops/kops \"$@\"\n"), 0o700))
	w.env = []string{
		"HOME=" + w.dir, "PATH=" + strings.Join([]string{w.dir, bin, *programs + "/kubernetes-v" + newVersion + "/bin", os.Getenv("PATH")}, ":"),
		"AWS_ENDPOINT_URL=http://" + endpoint, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=AKIDOPERATOR", "AWS_SECRET_ACCESS_KEY=secret",
		"SSL_CERT_FILE=" + w.dir + "/ca.crt",
		"KOPS_STATE_STORE=s3://" + bucket, "KOPS_CLUSTER_NAME=" + clusterName, "QUORATE_PROXY=socks5://" + proxy,
		"GIT_AUTHOR_NAME=Ada", "GIT_AUTHOR_EMAIL=ada@example.com", "GIT_COMMITTER_NAME=Ada", "GIT_COMMITTER_EMAIL=ada@example.com",
	}
	return w
}

// startDNS also makes the DNS server that of the test and the programs that it runs.
func (w *world) startDNS(t *testing.T) {
	t.Helper()
	conn, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", gateway+":53")
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	go serveDNS(conn, w.region)
	file := filepath.Join(w.dir, "resolv.conf")
	must(t, os.WriteFile(file, []byte(resolvConf), 0o644))
	must(t, unix.Mount(file, "/etc/resolv.conf", "", unix.MS_BIND, ""))
}

func (w *world) startServers(t *testing.T, ca keyset.Keyset) {
	t.Helper()
	n := &internet{region: w.region, registry: &registry{ca: ca.Trusted()}}
	config, err := internetTLS(ca)
	must(t, err)
	for _, server := range []*http.Server{
		{Addr: gateway + ":443", Handler: http.HandlerFunc(n.serveInstance), TLSConfig: config, ReadHeaderTimeout: time.Minute},
		{Addr: metadataAddress + ":80", Handler: metadata{w.host, n.replaceConfigHash}, ReadHeaderTimeout: time.Minute},
		{Addr: endpoint, Handler: http.HandlerFunc(n.serveOperator), ReadHeaderTimeout: time.Minute},
	} {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", server.Addr)
		must(t, err)
		if server.TLSConfig != nil {
			go server.ServeTLS(listener, "", "")
		} else {
			go server.Serve(listener)
		}
		t.Cleanup(func() { server.Close() })
	}
	_, stop, err := socks.Listen(proxy, dialFromOutside)
	must(t, err)
	t.Cleanup(stop)
}

var errSecurityGroup = errors.New("the instances' security group allows no connection from outside")

// dialFromOutside reaches load balancers, which have names, but not instances.
func dialFromOutside(ctx context.Context, network, address string) (net.Conn, error) {
	if target, err := netip.ParseAddrPort(address); err == nil && target.Addr().IsPrivate() {
		return nil, errSecurityGroup
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (w *world) createLog(t *testing.T, name string) *os.File {
	t.Helper()
	log, err := os.Create(filepath.Join(w.dir, name))
	must(t, err)
	t.Cleanup(func() { log.Close() })
	return log
}

// shell returns a command that runs a line in the operator's shell.
func (w *world) shell(ctx context.Context, line string) *exec.Cmd {
	command := exec.CommandContext(ctx, "sh", "-ec", line)
	command.Env, command.Dir, command.WaitDelay = w.env, w.dir, time.Second
	return command
}

// try runs a line in the operator's shell, and returns its standard output. The error includes all output.
func (w *world) try(ctx context.Context, line string) (string, error) {
	var stderr strings.Builder
	command := w.shell(ctx, line)
	command.Stderr = &stderr
	stdout, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", line, err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}

func (w *world) run(t *testing.T, line string) string {
	t.Helper()
	stdout, err := w.try(t.Context(), line)
	must(t, err)
	return stdout
}

// offerShell writes a script that enters the operator's shell, if -keep was given. The returned function waits until it is removed.
func (w *world) offerShell(t *testing.T) (awaitRemoval func()) {
	t.Helper()
	if !*keep {
		return func() {}
	}
	file := filepath.Join(w.dir, "shell")
	script := fmt.Sprintf("#!/bin/sh\nexec nsenter -t %s -n -m -p --wdns=%s env -i '%s' \"${@:-bash}\"\n",
		hostPID, w.dir, strings.Join(w.env, "' '"))
	must(t, os.WriteFile(file, []byte(script), 0o700))
	t.Logf("run %s for a shell with quorate, kops and kubectl; remove it to end the test", file)
	return func() {
		_ = wait.PollUntilContextCancel(t.Context(), time.Second, false, func(context.Context) (bool, error) {
			_, err := os.Stat(file)
			return err != nil, nil
		})
	}
}
