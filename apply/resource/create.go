package resource

import (
	"context"
	"time"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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
	if err := c.creations.logBeforeCreate(ctx, ref, entry); err != nil {
		return err
	}

	newIDs, err := kind.create(ctx, want, c.IDs())
	c.recordIDs(newIDs)

	// An entry that already has an ID is kept, so that a retry does not extend the wait.
	if previous.ID == "" {
		switch id := newIDs[ref]; {
		case id != "":
			c.creations.set(ref, entry.Renew(id, c.now()))
		case awscall.IsLostResponse(err):
			c.creations.set(ref, entry)
		default:
			c.creations.set(ref, previous)
		}
	}

	if logged && awscall.IsAlreadyExists(err) {
		return condition.WaitIdle(creation.NotVisibleUntil(ref, previous))
	}
	return err
}

// FinishCreations saves the IDs of the new resources, and withdraws entries that were logged in advance but never requested. Call
// it after the last change of the plan.
func (c *Client) FinishCreations(ctx context.Context) {
	c.creations.withdrawUnrequested()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	_ = c.creations.save(ctx) // if this fails, the stored entries without IDs still prevent duplicates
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
