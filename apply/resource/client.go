package resource

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Config is what a [Client] works with.
type Config struct {
	Clients awsapi.Clients
	Cluster string
	// Commit goes into the client tokens that make creating calls idempotent.
	Commit string
	Now    func() time.Time
	// Keys makes the secrets of the state store that Plan creates. Without it none can be made.
	Keys Keys
	Plan diff.Plan
	// Bindings are the IDs that were observed.
	Bindings topology.Bindings
	// Created are the recent creations that AWS does not show yet. SaveCreated merges changes into the stored log, and is
	// not called concurrently. Without it no creation is remembered.
	Created     creation.Log
	SaveCreated func(ctx context.Context, changes creation.Log) error
}

// A Client changes the resources of one cluster during one reconcile. It is safe for concurrent use.
type Client struct {
	Groups    Groups
	Instances Instances
	Balancers Balancers
	Snapshots Snapshots
	BootFiles BootFiles
	Takeovers Takeovers

	env
	rows        map[topology.Kind]row
	plan        diff.Plan
	created     creation.Log
	saveCreated func(ctx context.Context, changes creation.Log) error
	creations   creations

	mu  sync.Mutex
	ids topology.Bindings
}

// New makes no call.
func New(cfg Config) *Client {
	e := env{clients: cfg.Clients, cluster: cfg.Cluster, commit: cfg.Commit, now: cfg.Now, keys: &keyring{keys: cfg.Keys}}
	e.keys.expect(cfg.Plan)
	c := &Client{env: e, rows: rowsFor(e), plan: cfg.Plan, created: cfg.Created, saveCreated: cfg.SaveCreated, ids: cfg.Bindings.Clone()}
	c.creations.saving = make(chan struct{}, 1)
	c.Groups = newGroups(e)
	c.Instances = Instances{e.clients.EC2, c.IDs}
	c.Balancers = Balancers{e.clients.ELB, e.clients.ClassicELB, c.IDs}
	c.Snapshots = Snapshots{e.clients.EC2, e.cluster, e.now}
	c.BootFiles = BootFiles{newStateStore(e.clients.S3), e.cluster, c.Groups, c.IDs}
	c.Takeovers = Takeovers{e.clients.ELB, e.clients.ClassicELB, e.now, c.IDs}
	return c
}

// Reader reads the control plane.
func (c *Client) Reader() Reader { return Reader{c.Groups, c.Instances, c.clients.EC2, c.Balancers} }

// IDs returns a copy of the IDs that were observed or have been created since.
func (c *Client) IDs() topology.Bindings {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ids.Clone()
}

func (c *Client) learn(learned topology.Bindings, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(c.ids, learned)
	return err
}

// Update writes the fields of a change. It does not pin a group; see [BootFiles.Pin].
func (c *Client) Update(ctx context.Context, change diff.Change) error {
	return c.learn(c.rows[change.Ref.Kind].update(ctx, change, c.IDs()))
}

// Delete returns nil if the resource is gone already. It fails for groups, etcd volumes and secrets.
func (c *Client) Delete(ctx context.Context, have topology.Resource) error {
	return c.rows[have.Ref().Kind].remove(ctx, have, c.IDs())
}
