//go:build machines

package realmachines

import (
	"context"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
)

// etcdManagers simulate etcd-manager. The etcd-manager pods run but do nothing. etcd runs outside them, in the network namespace
// of their instance.
type etcdManagers struct{ nodes *kopsnode.Nodes }

func newEtcdManagers(h *host, network simnet.Network, log io.Writer) (etcdManagers, error) {
	nodes, err := kopsnode.New(kopsnode.Config{Network: network, Speed: speed, Log: log, Enter: func(id string) []string {
		m := h.find(func(m *instance) bool { return m.InstanceID == id })
		return []string{"nsenter", "--net=/proc/" + strconv.Itoa(m.pid) + "/ns/net", "--"}
	}})
	return etcdManagers{nodes}, err
}

// etcdLogs are the files that nodeup creates for the pods of etcd-manager, by etcd cluster.
var etcdLogs = map[string]string{"main": "/var/log/etcd.log", "events": "/var/log/etcd-events.log"}

// run manages each etcd member of an instance, from when its pod is created until ctx ends.
func (e etcdManagers) run(ctx context.Context, m *instance) error {
	managers, err := e.nodes.Managers(ctx, m.Guest)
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
