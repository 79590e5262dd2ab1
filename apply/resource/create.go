package resource

import (
	"cmp"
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

// Create creates a resource, and before a group its boot files. It waits if an earlier reconcile has created it and AWS does not show it yet. A resource with a unique name is
// requested again in any case: AWS refuses a second one, and a user may have deleted the first.
func (c *Client) Create(ctx context.Context, want topology.Resource) error {
	if err := c.BootFiles.writeForNewGroup(ctx, want); err != nil {
		return err
	}
	ref := want.Ref()
	row := c.rows[ref.Kind]
	if !creation.Logged(ref.Kind) {
		return c.learn(row.create(ctx, want, c.IDs()))
	}
	earlier, logged := c.created[ref]
	// The client token of a launch template would only return the same id again.
	if logged && creation.Repeatable(ref.Kind) || earlier.ID != "" && ref.Kind == topology.KindLaunchTemplate {
		return &condition.WaitError{Reason: NotShownUntil(ref, earlier), Idle: true}
	}
	entry := earlier.Renew("", c.now())
	if err := c.logStart(ctx, ref, entry); err != nil {
		return err
	}
	learned, err := row.create(ctx, want, c.IDs())
	switch id := learned[ref]; {
	case earlier.ID != "": // a retry does not extend the wait
	case id != "":
		c.creations.set(ref, entry.Renew(id, c.now()))
	case awsapi.LostAnswer(err):
		c.creations.set(ref, entry)
	default:
		c.creations.set(ref, earlier)
	}
	if logged && awsapi.AlreadyExists(err) {
		err = &condition.WaitError{Reason: NotShownUntil(ref, earlier), Idle: true}
	}
	return c.learn(learned, err)
}

// NotShownUntil is the reason to wait for a logged creation.
func NotShownUntil(ref topology.Ref, e creation.Entry) condition.Condition {
	return NotShown(cmp.Or(e.ID, ref.String())).Lasting(e.Started, e.Expires)
}

// creations are the changes that one reconcile makes to the cluster's [creation.Log].
type creations struct {
	// saving serializes the writes, so that the steps of a plan do not conflict with each other. It has room for one value.
	saving chan struct{}

	mu sync.Mutex
	// unsaved is nil until the reconcile starts to create something.
	unsaved creation.Log
	// announced are logged in advance, and have not had their turn.
	announced map[topology.Ref]bool
}

func (l *creations) set(ref topology.Ref, e creation.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsaved[ref] = e
	delete(l.announced, ref)
}

// logStart saves a creation before its request is sent, so that the next process knows of it if this one dies. Resources
// with unique names are all logged by the first write: an entry does not keep them from being requested.
func (c *Client) logStart(ctx context.Context, ref topology.Ref, e creation.Entry) error {
	l := &c.creations
	l.mu.Lock()
	first := l.unsaved == nil
	if first {
		l.unsaved = creation.Log{}
		l.announced = map[topology.Ref]bool{}
		for _, change := range c.plan.Changes {
			if earlier := c.created[change.Ref]; change.Effect == diff.Create && earlier.ID == "" && creation.Logged(change.Ref.Kind) && !creation.Repeatable(change.Ref.Kind) {
				l.unsaved[change.Ref] = earlier.Renew("", c.now())
				l.announced[change.Ref] = true
			}
		}
	}
	l.mu.Unlock()
	if creation.Repeatable(ref.Kind) {
		l.set(ref, e)
	} else if !first {
		return nil
	}
	if err := c.saveCreations(ctx); err != nil && creation.Repeatable(ref.Kind) {
		l.set(ref, creation.Entry{})
		return fmt.Errorf("not created, because that could not be recorded in the state store first: %w", err)
	}
	return nil
}

// saveCreations returns nil once the state store has every change that was made before the call.
func (c *Client) saveCreations(ctx context.Context) error {
	l := &c.creations
	l.saving <- struct{}{}
	defer func() { <-l.saving }()
	l.mu.Lock()
	changes := maps.Clone(l.unsaved)
	l.mu.Unlock()
	if len(changes) == 0 || c.saveCreated == nil {
		return nil
	}
	// These requests are no part of the step that happens to send them.
	if err := c.saveCreated(awsapi.Collect(ctx, new(awsapi.Requests)), changes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.unsaved, func(ref topology.Ref, e creation.Entry) bool { saved, was := changes[ref]; return was && saved == e })
	return nil
}

// FinishCreations saves the ids, and withdraws what was logged in advance and never requested. It runs after the last step.
func (c *Client) FinishCreations(ctx context.Context) {
	for ref := range c.creations.announced {
		c.creations.set(ref, c.created[ref])
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveLimit)
	defer cancel()
	_ = c.saveCreations(ctx) // the entries without ids protect just as well
}

// saveLimit bounds the write of the creation log after the last step, which also happens while the service stops.
const saveLimit = 10 * time.Second

// CreateVolume creates an etcd volume outside a plan. The client token is derived from seed in place of the commit.
func (c *Client) CreateVolume(ctx context.Context, v topology.Volume, seed string) error {
	e := c.env
	e.commit = seed
	_, err := e.volumes().create(ctx, v, c.IDs())
	return err
}
