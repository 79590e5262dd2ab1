package kopsnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/etcdmanager"
	"github.com/quorate/quorate/sim/kubesim"
)

// node is one instance with kops's software.
type node struct {
	*Nodes
	host    awssim.Guest
	boot    kubesim.BootConfig
	cluster *cluster
	log     *slog.Logger

	// These fields are set during boot, and are read-only afterwards.
	ctx         context.Context // ends with the node
	nodeup      nodeConfig
	authorities authorities
	managers    []*etcdmanager.Manager
	kubernetes  *kubesim.Node
}

// nodeupInterval is how long nodeup waits after a failure. It retries forever, and nothing runs until it succeeds.
const nodeupInterval = 30 * time.Second

// run boots the node and keeps it running until ctx ends.
func (n *node) run(ctx context.Context) {
	n.ctx = ctx
	if n.configureWithRetry(ctx) != nil {
		return
	}
	n.cluster.add(n)

	var wg sync.WaitGroup
	if !n.tryRegister(ctx) {
		wg.Go(func() { n.registerWhenWritable(ctx) })
	}
	for _, m := range n.managers {
		wg.Go(func() { m.Run(ctx) })
	}
	if len(n.managers) > 0 {
		wg.Go(func() { n.serve(ctx) })
		wg.Go(func() { n.runChannels(ctx) })
	}
	if n.nodeup.WarmPoolHook {
		wg.Go(func() { n.completeWarmPoolHook(ctx) })
	}
	wg.Wait()
}

// configureWithRetry retries configure until it succeeds or ctx ends.
func (n *node) configureWithRetry(ctx context.Context) error {
	for err := n.configure(ctx); err != nil; err = n.configure(ctx) {
		n.log.Info("nodeup waits", "error", err)
		if err := n.config.Wait(ctx, nodeupInterval); err != nil {
			return err
		}
	}
	return nil
}

// configure simulates nodeup. It fetches the instance group's configuration, verifies it against the hash in the user data, and
// loads the keys and manifests that it refers to.
func (n *node) configure(ctx context.Context) error {
	if n.boot.Store == "" {
		return n.join(ctx)
	}
	data, err := n.host.Read(kubesim.NodeConfigURL(n.boot.Store, n.boot.Role, n.boot.Group))
	if err != nil {
		return err
	}
	var c nodeConfig
	if err := n.boot.DecodeNodeConfig(data, &c); err != nil {
		return err
	}
	if n.boot.Role == kubesim.RoleNode {
		return n.joinByGossip(ctx, c)
	}
	keys, err := n.readAuthorities(c)
	if err != nil {
		return err
	}
	managers, err := n.readManifests(c, keys)
	if err != nil {
		return err
	}
	n.nodeup, n.authorities, n.managers = c, keys, managers
	return nil
}

// readManifests reads the static pod manifests of a control-plane node. All must exist, but only the etcd ones are run.
func (n *node) readManifests(c nodeConfig, keys authorities) ([]*etcdmanager.Manager, error) {
	others := []string{c.Channels}
	for _, m := range c.StaticManifests {
		others = append(others, strings.TrimSuffix(n.boot.Store, "/")+"/"+m.Path)
	}
	for _, url := range others {
		if url == "" {
			continue
		}
		if _, err := n.host.Read(url); err != nil {
			return nil, err
		}
	}
	var managers []*etcdmanager.Manager
	for _, url := range c.EtcdManifests {
		data, err := n.host.Read(url)
		if err != nil {
			return nil, err
		}
		flags, err := etcdmanager.ParseManifest(data)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", url, err)
		}
		clients, hasClientCA := keys["etcd-clients-ca-"+flags.Etcd] // cilium has its own
		if !hasClientCA {
			clients, hasClientCA = keys["etcd-clients-ca"]
		}
		peers, hasPeerCA := keys["etcd-peers-ca-"+flags.Etcd]
		if !hasClientCA || !hasPeerCA {
			return nil, errors.New("nodeupconfig.yaml names no authorities for etcd " + flags.Etcd)
		}
		managers = append(managers, n.Nodes.managers.Manager(n.host, flags, clients, peers))
	}
	return managers, nil
}

// channelsInterval is the --interval of kops's channels pod, in simulated time.
const channelsInterval = time.Minute

// runChannels applies the bootstrap channel while this node's API server is up. It also runs the controllers, which otherwise
// run only when a request arrives.
func (n *node) runChannels(ctx context.Context) {
	for {
		pause := endpointInterval
		if n.isServing() {
			pause = n.config.RealDuration(channelsInterval)
			if err := n.kubernetes.ApplyChannel(); err != nil {
				n.log.Debug("the bootstrap channel was not applied", "error", err)
			}
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// isServing reports whether the node's API server is up. An API server uses only the etcd members on its own node.
func (n *node) isServing() bool {
	for _, m := range n.managers {
		if !m.Serving() {
			return false
		}
	}
	return len(n.managers) > 0 && n.ctx.Err() == nil
}
