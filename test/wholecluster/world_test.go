//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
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
	// speed is how many times faster than AWS the region launches instances and checks targets. All clocks show the real time.
	speed = 4
	// proxy is the SOCKS5 proxy through which Quorate reaches the cluster. endpoint is the address of the AWS API.
	proxy, endpoint = "127.0.0.1:4567", "127.0.0.1:4566"
	// serviceAddress is where quorate run serves its status.
	serviceAddress = "127.0.0.1:8081"
)

// environment is a simulated region whose instances are containers, and an operator's shell.
type environment struct {
	region *awssim.Region
	host   *host
	// dir contains the Git repository, the logs and the disks of the instances.
	dir string
	env []string
}

func newEnvironment(t *testing.T) *environment {
	t.Helper()
	e := &environment{dir: t.TempDir()}
	must(t, createNetwork())
	ca, err := keyset.New("internet")
	must(t, err)
	e.host = &host{disks: filepath.Join(e.dir, "disks"), files: func(m *instance) map[string]string { return instanceFiles(m, string(ca.Trusted())) }}
	network := simnet.Network{Real: true}
	managers, err := newEtcdManagers(e.host, network, e.createLog(t, "etcd.log"))
	must(t, err)
	runEtcd := managers.run
	if *realManager {
		runEtcd = e.attachDevices
	}
	e.host.sidecar = func(ctx context.Context, m *instance) {
		// kops-controller identifies a worker by this ARN.
		e.region.SetPrincipal(m.accessKeyID(), "arn:aws:sts::123456789012:assumed-role/"+m.Role+"/"+m.InstanceID)
		if !m.isControlPlane() {
			return
		}
		if err := runEtcd(ctx, m); err != nil && ctx.Err() == nil {
			t.Errorf("etcd on %s: %v", m.InstanceID, err)
		}
	}
	e.region = awssim.New(awssim.Config{Speed: speed, Dir: filepath.Join(e.dir, "volumes"), Network: network, Boot: e.host.boot, Zones: regionZones})
	t.Cleanup(e.region.Close)
	e.region.AddBucket(bucket)
	go syncRoutes(t.Context(), e.region)
	e.startDNS(t)
	e.startServers(t, ca)
	must(t, os.WriteFile(filepath.Join(e.dir, "ca.crt"), ca.Trusted(), 0o644))
	// kops cannot use S3 through AWS_ENDPOINT_URL, so it reaches AWS by the real host names, as the instances do.
	bin := filepath.Dir(*programsDir)
	must(t, os.WriteFile(filepath.Join(e.dir, "kops"), []byte("#!/bin/sh\nexec env -u AWS_ENDPOINT_URL "+bin+"/kops/kops \"$@\"\n"), 0o700))
	e.env = []string{
		"HOME=" + e.dir, "PATH=" + strings.Join([]string{e.dir, bin, *programsDir + "/kubernetes-v" + newVersion + "/bin", os.Getenv("PATH")}, ":"),
		"AWS_ENDPOINT_URL=http://" + endpoint, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=" + operatorKey, "AWS_SECRET_ACCESS_KEY=secret",
		"SSL_CERT_FILE=" + e.dir + "/ca.crt",
		"KOPS_STATE_STORE=s3://" + bucket, "KOPS_CLUSTER_NAME=" + clusterName, "QUORATE_PROXY=socks5://" + proxy,
		"GIT_AUTHOR_NAME=Ada", "GIT_AUTHOR_EMAIL=ada@example.com", "GIT_COMMITTER_NAME=Ada", "GIT_COMMITTER_EMAIL=ada@example.com",
	}
	return e
}

// startDNS starts the DNS server, and makes it the resolver for the test and the programs that the test runs.
func (e *environment) startDNS(t *testing.T) {
	t.Helper()
	conn, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", gateway+":53")
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	go serveDNS(conn, e.region)
	file := filepath.Join(e.dir, "resolv.conf")
	must(t, os.WriteFile(file, []byte(resolvConf), 0o644))
	must(t, unix.Mount(file, "/etc/resolv.conf", "", unix.MS_BIND, ""))
}

func (e *environment) startServers(t *testing.T, ca keyset.Keyset) {
	t.Helper()
	n := &internet{region: e.region, registry: &registry{ca: ca.Trusted()}}
	config, err := internetTLS(ca)
	must(t, err)
	for _, server := range []*http.Server{
		{Addr: gateway + ":443", Handler: http.HandlerFunc(n.serveInstance), TLSConfig: config, ReadHeaderTimeout: time.Minute},
		{Addr: metadataAddress + ":80", Handler: metadata{e.host, n.replaceConfigHash}, ReadHeaderTimeout: time.Minute},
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

// dialFromOutside dials as a client outside the VPC. It reaches load balancers by name, but not instances by private address.
func dialFromOutside(ctx context.Context, network, address string) (net.Conn, error) {
	if target, err := netip.ParseAddrPort(address); err == nil && target.Addr().IsPrivate() {
		return nil, errSecurityGroup
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (e *environment) createLog(t *testing.T, name string) *os.File {
	t.Helper()
	log, err := os.Create(filepath.Join(e.dir, name))
	must(t, err)
	t.Cleanup(func() { log.Close() })
	return log
}

// shell returns a command that runs a line in the operator's shell.
func (e *environment) shell(ctx context.Context, line string) *exec.Cmd {
	command := exec.CommandContext(ctx, "sh", "-ec", line)
	command.Env, command.Dir, command.WaitDelay = e.env, e.dir, time.Second
	return command
}

// tryRun runs a line in the operator's shell, and returns its standard output. The error includes all output.
func (e *environment) tryRun(ctx context.Context, line string) (string, error) {
	var stderr strings.Builder
	command := e.shell(ctx, line)
	command.Stderr = &stderr
	stdout, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", line, err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}

func (e *environment) run(t *testing.T, line string) string {
	t.Helper()
	stdout, err := e.tryRun(t.Context(), line)
	must(t, err)
	return stdout
}

// writeShellScript writes a script that enters the operator's shell, if -keep is set. The returned function waits until the
// script is removed.
func (e *environment) writeShellScript(t *testing.T) (awaitRemoval func()) {
	t.Helper()
	if !*keep {
		return func() {}
	}
	file := filepath.Join(e.dir, "shell")
	script := fmt.Sprintf("#!/bin/sh\nexec nsenter -t %s -n -m -p --wdns=%s env -i '%s' \"${@:-bash}\"\n",
		hostPID, e.dir, strings.Join(e.env, "' '"))
	must(t, os.WriteFile(file, []byte(script), 0o700))
	t.Logf("run %s for a shell with quorate, kops and kubectl; remove it to end the test", file)
	return func() {
		_ = wait.PollUntilContextCancel(t.Context(), time.Second, false, func(context.Context) (bool, error) {
			_, err := os.Stat(file)
			return err != nil, nil
		})
	}
}
