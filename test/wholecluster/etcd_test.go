//go:build machines

package wholecluster

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/mod/semver"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
)

// etcdManagers simulate etcd-manager. The etcd-manager pods run but do nothing. etcd runs outside them, in the network namespace
// of their instance.
type etcdManagers struct{ nodes *kopsnode.Nodes }

func newEtcdManagers(h *host, network simnet.Network, log io.Writer) (etcdManagers, error) {
	release := func(id, version, hostsFile string) []string {
		m := h.find(func(m *instance) bool { return m.InstanceID == id })
		return []string{
			"nsenter", "--net=/proc/" + strconv.Itoa(m.pid) + "/ns/net",
			"unshare", "--mount",
			"sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hostsFile,
			filepath.Join(*programsDir, etcdProgram("v"+version, "etcd")),
		}
	}

	nodes, err := kopsnode.New(kopsnode.Config{
		Network: network,
		Speed:   speed,
		Log:     log,
		Release: release,
		Environ: []string{kopsnode.ReduceSysmonWakeups},
	})
	return etcdManagers{nodes}, err
}

// etcdProgram returns the path of a program in the -machines directory, for a version such as v3.6.12. As with kops, one patch
// release serves for its whole minor version.
func etcdProgram(version, name string) string {
	minor := strings.TrimPrefix(semver.MajorMinor(version), "v")
	return filepath.Join("etcd-"+minor, name)
}

// etcdLogs are the files that nodeup creates for the pods of etcd-manager, by etcd cluster.
var etcdLogs = map[string]string{"main": "/var/log/etcd.log", "events": "/var/log/etcd-events.log"}

// run manages each etcd member of an instance, from when its pod is created until ctx ends.
func (e etcdManagers) run(ctx context.Context, m *instance) error {
	managers, err := e.nodes.Managers(ctx, m.withSavedConfig())
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	for _, manager := range managers {
		all.Go(func() {
			err := wait.PollUntilContextCancel(ctx, time.Second, true, func(context.Context) (bool, error) {
				_, err := os.Stat(m.hostPath(etcdLogs[manager.Etcd()]))
				return err == nil, nil
			})
			if err == nil {
				manager.Run(ctx)
			}
		})
	}
	all.Wait()
	return nil
}

// withSavedConfig returns a guest that reads the same nodeup configuration after a reboot as before. The stand-in checks that file's
// hash whenever it starts, but the real etcd-manager is a static pod that starts from the disk.
func (m *instance) withSavedConfig() awssim.Guest {
	saved := filepath.Join(m.disk, nodeupConfig)
	previous, err := os.ReadFile(saved)
	hasRebooted := err == nil

	guest := m.Guest
	guest.Read = func(url string) ([]byte, error) {
		if filepath.Base(url) != nodeupConfig {
			return m.Read(url)
		}
		if hasRebooted {
			return previous, nil
		}

		data, err := m.Read(url)
		if err != nil {
			return nil, err
		}
		return data, os.WriteFile(saved, data, 0o644)
	}
	return guest
}

// checkEtcdVersion asks each member for its version, with the credentials of the API server beside it.
func (c *cluster) checkEtcdVersion(t *testing.T) {
	t.Helper()
	const keys = "/srv/kubernetes/kube-apiserver/"
	const curl = "curl -sS --cacert " + keys + "etcd-ca.crt --cert " + keys + "etcd-client.crt --key " + keys + "etcd-client.key"
	want := etcdVersions[c.spec.KubernetesVersion]

	for _, zone := range c.spec.Zones {
		m := c.host.find(func(m *instance) bool { return m.isControlPlane() && m.Zone == "us-east-1"+zone })
		for etcd, port := range map[string]int{"main": 4001, "events": 4002} {
			got := c.run(t, fmt.Sprintf("nsenter --target %d --net --mount %s https://127.0.0.1:%d/version", m.pid, curl, port))
			logf(t, "etcd %s in zone %s: %s", etcd, zone, got)
			if !strings.Contains(got, `"etcdserver":"`+want+`"`) {
				t.Errorf("the member of etcd %s in zone %s does not run version %s", etcd, zone, want)
			}
		}
	}
}
