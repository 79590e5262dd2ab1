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
)

// node is one instance with kops's software.
type node struct {
	*Nodes
	host    awssim.Guest
	boot    BootConfig
	cluster *cluster
	log     *slog.Logger

	// What nodeup has found; only read afterwards.
	ctx         context.Context // ends with the node
	nodeup      nodeConfig
	authorities authorities
	managers    []*etcdmanager.Manager
}

// nodeupInterval is how long nodeup waits after a failure. It never gives up, and nothing runs before.
const nodeupInterval = 30 * time.Second

// run boots the node and keeps it running until ctx ends.
func (n *node) run(ctx context.Context) {
	n.ctx = ctx
	if n.configured(ctx) != nil {
		return
	}
	var all sync.WaitGroup
	if !n.cluster.start(ctx, n) {
		all.Go(func() { n.registerWhenWritable(ctx) })
	}
	for _, m := range n.managers {
		all.Go(func() { m.Run(ctx) })
	}
	if len(n.managers) > 0 {
		all.Go(func() { n.serve(ctx) })
		all.Go(func() { n.runChannels(ctx) })
	}
	if n.nodeup.WarmPoolHook {
		all.Go(func() { n.tellPrepared(ctx) })
	}
	all.Wait()
}

// configured returns once the node has its configuration, or when ctx ends.
func (n *node) configured(ctx context.Context) error {
	for err := n.configure(ctx); err != nil; err = n.configure(ctx) {
		n.log.Info("nodeup waits", "error", err)
		if err := n.config.Wait(ctx, nodeupInterval); err != nil {
			return err
		}
	}
	return nil
}

// configure does what nodeup does: it gets the group's configuration, believes it only if it is the one of the
// user data, and makes everything ready that it asks for.
func (n *node) configure(ctx context.Context) error {
	if n.boot.Store == "" {
		return n.join(ctx)
	}
	data, err := n.host.Read(configPath(n.boot.Store, n.boot.Role, n.boot.Group))
	if err != nil {
		return err
	}
	c, err := parseConfig(data, n.boot.Hash)
	if err != nil {
		return err
	}
	if n.boot.Role == "Node" {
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

// readManifests reads the static pods of a control-plane node. Only those of etcd become anything here.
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
		clients, known := keys["etcd-clients-ca-"+flags.Etcd] // cilium has its own
		if !known {
			clients, known = keys["etcd-clients-ca"]
		}
		peers, knownToo := keys["etcd-peers-ca-"+flags.Etcd]
		if !known || !knownToo {
			return nil, errors.New("nodeupconfig.yaml names no authorities for etcd " + flags.Etcd)
		}
		managers = append(managers, n.Nodes.managers.Manager(n.host, flags, clients, peers))
	}
	return managers, nil
}

// serving says whether the node's API server would work: each uses the etcd members of its own node only.
func (n *node) serving() bool {
	for _, m := range n.managers {
		if !m.Serving() {
			return false
		}
	}
	return len(n.managers) > 0 && n.ctx.Err() == nil
}
