package resource

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// Config holds the dependencies and inputs of a [Client].
type Config struct {
	Clients awsapi.Clients
	Cluster string
	// Commit is the Git commit being applied. It is part of the client tokens that make create calls idempotent.
	Commit string
	Now    func() time.Time
	// Keys generates the content of the new kops keysets and secrets that the Plan field lists. If it is nil, creating a new
	// secret fails.
	Keys Keys

	Plan diff.Plan
	// Bindings are the AWS IDs of the observed resources.
	Bindings topology.Bindings

	// Created lists the resources that earlier reconciles asked AWS to create, and that AWS does not show yet.
	Created creation.Log
	// SaveCreated merges changes into the state store's list of recent create requests, from which later reconciles get Created.
	// The Client never calls it concurrently. If it is nil, the requests are not stored.
	SaveCreated func(ctx context.Context, changes creation.Log) error
}

// A Client changes the resources of one cluster during one reconcile. It is safe for concurrent use.
type Client struct {
	Groups    Groups
	Balancers Balancers
	Snapshots Snapshots
	BootFiles BootFiles
	Takeovers Takeovers

	env
	handlers  map[topology.Kind]kindHandler
	creations *creationTracker
	store     *stateStore

	mu  sync.Mutex
	ids topology.Bindings
}

// New returns a Client. It makes no AWS calls.
func New(cfg Config) *Client {
	e := env{
		clients: cfg.Clients,
		cluster: cfg.Cluster,
		commit:  cfg.Commit,
		now:     cfg.Now,
		secrets: newSecretGenerator(cfg.Keys, cfg.Plan),
		plan:    cfg.Plan,
	}

	c := &Client{
		env:       e,
		handlers:  kindHandlers(e),
		creations: newCreationTracker(cfg),
		store:     newStateStore(e.clients.S3),
		ids:       cfg.Bindings.Clone(),
	}

	c.Groups = newGroups(e)
	c.Balancers = Balancers{targets: e.clients.ELB, classic: e.clients.ClassicELB, ids: c.IDs}
	c.Snapshots = Snapshots{api: e.clients.EC2, cluster: e.cluster, now: e.now}
	c.BootFiles = BootFiles{store: c.store, cluster: e.cluster, groups: c.Groups, ids: c.IDs}
	c.Takeovers = Takeovers{api: e.clients.ELB, classics: e.clients.ClassicELB, now: e.now, ids: c.IDs}
	return c
}

// IDs returns a copy of the IDs that were observed or have been created since.
func (c *Client) IDs() topology.Bindings {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ids.Clone()
}

// recordIDs adds the IDs that a create or update returned to the known ones. One that failed partway may return some too.
func (c *Client) recordIDs(newIDs topology.Bindings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(c.ids, newIDs)
}

// Update applies the changed fields to an existing resource. For a launch template that a group follows, use
// [Client.WriteTemplate].
func (c *Client) Update(ctx context.Context, change diff.Change) error {
	newIDs, err := c.handlers[change.Ref.Kind].update(ctx, change, c.IDs())
	c.recordIDs(newIDs)
	return err
}

// Delete deletes a resource, and returns nil if it is already gone. It always fails for Auto Scaling groups, etcd volumes and
// secrets.
func (c *Client) Delete(ctx context.Context, have topology.Resource) error {
	return c.handlers[have.Ref().Kind].remove(ctx, have, c.IDs())
}

// PutObject writes a file at a path below an s3:// URL.
func (c *Client) PutObject(ctx context.Context, url, name, content string) error {
	folder, err := parseS3URL(url)
	if err != nil {
		return err
	}
	return c.store.put(ctx, folder.join(name), content)
}

// ListObjects lists the files in a folder below an s3:// URL.
func (c *Client) ListObjects(ctx context.Context, url, name string) ([]string, error) {
	folder, err := parseS3URL(url)
	if err != nil {
		return nil, err
	}
	return c.store.listFiles(ctx, folder.join(name))
}
