package resource

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Create creates a resource. For an Auto Scaling group it first writes the state store files that the instances read at boot. It
// notes the request in the creation log, a list of recent create requests in the state store, so that a later reconcile does not
// create a duplicate.
//
// It returns a wait error if an earlier reconcile created the resource and AWS does not show it yet. A resource with a unique
// name is requested again in that case: AWS rejects a duplicate, and a user may have deleted the original.
func (c *Client) Create(ctx context.Context, want topology.Resource) error {
	if err := c.BootFiles.writeForLatest(ctx, want); err != nil {
		return err
	}

	ref := want.Ref()
	kind := c.handlers[ref.Kind]
	if !creation.IsLogged(ref.Kind) {
		newIDs, err := kind.create(ctx, want, c.IDs())
		c.recordIDs(newIDs)
		return err
	}

	previous, logged := c.created[ref]
	couldDuplicate := logged && creation.CanDuplicate(ref.Kind)
	// Requesting a launch template again is pointless: its client token would only return the same ID.
	templateCreated := previous.ID != "" && ref.Kind == topology.KindLaunchTemplate
	if couldDuplicate || templateCreated {
		return condition.WaitIdle(creation.NotVisibleUntil(ref, previous))
	}

	entry := previous.Renew("", c.now())
	if err := c.logBeforeCreate(ctx, ref, entry); err != nil {
		return err
	}

	newIDs, err := kind.create(ctx, want, c.IDs())
	c.recordIDs(newIDs)

	// An entry that already has an ID is kept, so that a retry does not extend the wait.
	if previous.ID == "" {
		switch id := newIDs[ref]; {
		case id != "":
			c.creations.set(ref, entry.Renew(id, c.now()))
		case awsapi.IsLostResponse(err):
			c.creations.set(ref, entry)
		default:
			c.creations.set(ref, previous)
		}
	}

	if logged && awsapi.IsAlreadyExists(err) {
		return condition.WaitIdle(creation.NotVisibleUntil(ref, previous))
	}
	return err
}

// creationTracker collects the changes that one reconcile makes to the cluster's [creation.Log].
type creationTracker struct {
	// saving is a semaphore of capacity one. It serializes the writes, so that concurrent creations do not conflict.
	saving chan struct{}

	mu sync.Mutex
	// unsaved holds the entries that are not in the state store yet. It is nil until the reconcile starts its first creation.
	unsaved creation.Log
	// preLogged holds the resources that were logged in advance and have not been requested yet.
	preLogged map[topology.Ref]bool
}

func (t *creationTracker) set(ref topology.Ref, e creation.Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unsaved[ref] = e
	delete(t.preLogged, ref)
}

// logBeforeCreate saves a log entry before the create request is sent, so that the next process knows of the request if this one
// dies. A failed write is an error only if a second request could create a duplicate.
//
// The first call also logs all planned resources with unique names, in the same write. That is safe, because an entry does not
// prevent them from being requested.
func (c *Client) logBeforeCreate(ctx context.Context, ref topology.Ref, entry creation.Entry) error {
	tracker := &c.creations
	tracker.mu.Lock()
	isFirstCreation := tracker.unsaved == nil
	if isFirstCreation {
		tracker.unsaved = creation.Log{}
		tracker.preLogged = map[topology.Ref]bool{}
		for _, change := range c.plan.Changes {
			previous := c.created[change.Ref]
			hasUniqueName := creation.IsLogged(change.Ref.Kind) && !creation.CanDuplicate(change.Ref.Kind)
			if change.Effect == diff.Create && previous.ID == "" && hasUniqueName {
				tracker.unsaved[change.Ref] = previous.Renew("", c.now())
				tracker.preLogged[change.Ref] = true
			}
		}
	}
	tracker.mu.Unlock()

	// A resource with a unique name needs no write of its own: the first call has logged it.
	if creation.CanDuplicate(ref.Kind) {
		tracker.set(ref, entry)
	} else if !isFirstCreation {
		return nil
	}

	if err := c.saveCreations(ctx); err != nil && creation.CanDuplicate(ref.Kind) {
		tracker.set(ref, creation.Entry{})
		return fmt.Errorf("record the creation in the state store beforehand: %w", err)
	}
	return nil
}

// saveCreations writes the unsaved entries to the state store. If it returns nil, every change made before the call is stored.
func (c *Client) saveCreations(ctx context.Context) error {
	tracker := &c.creations
	tracker.saving <- struct{}{}
	defer func() { <-tracker.saving }()

	tracker.mu.Lock()
	changes := maps.Clone(tracker.unsaved)
	tracker.mu.Unlock()
	if len(changes) == 0 || c.saveCreated == nil {
		return nil
	}

	// Record these S3 requests apart, so that they are not reported as part of the resource change that happens to send them.
	if err := c.saveCreated(awsapi.WithRequests(ctx, new(awsapi.Requests)), changes); err != nil {
		return err
	}

	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	maps.DeleteFunc(tracker.unsaved, func(ref topology.Ref, e creation.Entry) bool {
		saved, ok := changes[ref]
		return ok && saved == e // keep entries that changed during the write
	})
	return nil
}

// FinishCreations saves the IDs of the new resources, and withdraws entries that were logged in advance but never requested. Call
// it after the last change of the plan.
func (c *Client) FinishCreations(ctx context.Context) {
	for ref := range c.creations.preLogged {
		c.creations.set(ref, c.created[ref])
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	_ = c.saveCreations(ctx) // if this fails, the stored entries without IDs still prevent duplicates
}

// saveTimeout limits the final write of the creation log, which runs even while the service shuts down.
const saveTimeout = 10 * time.Second

// CreateVolume creates an etcd volume that is in no plan, as an etcd restore does. EC2's idempotency token is derived from seed
// instead of the Git commit, so it stays the same if a later commit resumes the restore.
func (c *Client) CreateVolume(ctx context.Context, v topology.Volume, seed string) error {
	e := c.env
	e.commit = seed
	_, err := e.volumes().create(ctx, v, c.IDs())
	return err
}
