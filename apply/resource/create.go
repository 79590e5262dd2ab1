package resource

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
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

	previous, logged := c.creations.earlier[ref]
	couldDuplicate := logged && creation.CanDuplicate(ref.Kind)
	// Requesting a launch template again is pointless: its client token would only return the same ID.
	templateCreated := previous.ID != "" && ref.Kind == topology.KindLaunchTemplate
	if couldDuplicate || templateCreated {
		return condition.WaitIdle(withKeyHint(creation.NotVisibleUntil(ref, previous), want))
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

// creationTracker collects the changes that one reconcile makes to the cluster's [creation.Log].
type creationTracker struct {
	plan diff.Plan
	// earlier holds the entries of earlier reconciles.
	earlier creation.Log
	// write is [Config.SaveCreated], and may be nil.
	write func(ctx context.Context, changes creation.Log) error
	now   func() time.Time

	// saving is a semaphore of capacity one. It serializes the writes, so that concurrent creations do not conflict.
	saving chan struct{}

	mu sync.Mutex
	// unsaved holds the entries that are not in the state store yet. It is nil until the reconcile starts its first creation.
	unsaved creation.Log
	// preLogged holds the resources that were logged in advance and have not been requested yet.
	preLogged map[topology.Ref]bool
}

func newCreationTracker(cfg Config) *creationTracker {
	return &creationTracker{
		plan:    cfg.Plan,
		earlier: cfg.Created,
		write:   cfg.SaveCreated,
		now:     cfg.Now,
		saving:  make(chan struct{}, 1),
	}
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
func (t *creationTracker) logBeforeCreate(ctx context.Context, ref topology.Ref, entry creation.Entry) error {
	isFirstCreation := t.preLogOnce()

	// A resource with a unique name needs no write of its own: the first call logs it.
	if !creation.CanDuplicate(ref.Kind) {
		if isFirstCreation {
			_ = t.save(ctx) // without the entry, AWS still rejects a duplicate
		}
		return nil
	}

	t.set(ref, entry)
	if err := t.save(ctx); err != nil {
		t.set(ref, creation.Entry{})
		return fmt.Errorf("record the creation in the state store beforehand: %w", err)
	}
	return nil
}

// preLogOnce adds an entry for each planned resource with a unique name. It reports whether this is the first call. Later ones do
// nothing.
func (t *creationTracker) preLogOnce() bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.unsaved != nil {
		return false
	}

	t.unsaved = creation.Log{}
	t.preLogged = map[topology.Ref]bool{}
	for _, change := range t.plan.Changes {
		previous := t.earlier[change.Ref]
		hasUniqueName := creation.IsLogged(change.Ref.Kind) && !creation.CanDuplicate(change.Ref.Kind)
		if change.Effect == diff.Create && previous.ID == "" && hasUniqueName {
			t.unsaved[change.Ref] = previous.Renew("", t.now())
			t.preLogged[change.Ref] = true
		}
	}
	return true
}

// withdrawUnrequested takes back the entries that were logged in advance, and never requested.
func (t *creationTracker) withdrawUnrequested() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for ref := range t.preLogged {
		t.unsaved[ref] = t.earlier[ref]
	}
	clear(t.preLogged)
}

// save writes the unsaved entries to the state store. If it returns nil, every change made before the call is stored.
func (t *creationTracker) save(ctx context.Context) error {
	t.saving <- struct{}{}
	defer func() { <-t.saving }()

	t.mu.Lock()
	changes := maps.Clone(t.unsaved)
	t.mu.Unlock()
	if len(changes) == 0 || t.write == nil {
		return nil
	}

	// Record these S3 requests apart, so that they are not reported as part of the resource change that happens to send them.
	if err := t.write(awsapi.WithRequests(ctx, new(awsapi.Requests)), changes); err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.unsaved, func(ref topology.Ref, e creation.Entry) bool {
		saved, ok := changes[ref]
		return ok && saved == e // keep entries that changed during the write
	})
	return nil
}

// tokenWindow is how long a client token is reused. After that, a resource that a user has deleted can be created again.
const tokenWindow = 15 * time.Minute

// deriveToken returns the idempotency token for a request that creates ref. A token makes it safe for the SDK to retry a request.
// Later reconciles avoid duplicates differently: they read a list of recent create requests from the state store.
//
// A token depends on the cluster, the commit, the resource, all request parameters and the current [tokenWindow]. It also
// depends on the IDs of deleted or failed resources that earlier tokens returned. So a deleted NAT gateway is replaced at once,
// although it stays visible for an hour.
//
// params are the request without its token, and anything else that distinguishes this creation from others.
func (e env) deriveToken(ref topology.Ref, params ...any) (string, error) {
	content, err := json.Marshal([]any{e.cluster, e.commit, ref, e.now().Truncate(tokenWindow).Unix(), params})
	if err != nil {
		return "", fmt.Errorf("derive a client token: %w", err)
	}

	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:]), nil // 64 characters, which is EC2's limit
}

// liveness is the state of the resource whose ID a create call returned.
type liveness int

const (
	// resourceLive means that the resource exists or is being created.
	resourceLive liveness = iota
	// resourceDead means that the resource has failed, or that the token was used before and its resource is now deleted, or is
	// an etcd volume that was taken away from its member.
	resourceDead
	// resourceNotVisible means that AWS does not list the resource. It is either very new or already purged.
	resourceNotVisible
)

// maxTokenAttempts limits how many tokens are tried for one creation when each returns a deleted resource.
const maxTokenAttempts = 8

// createWithToken calls create with a client token, and returns the ID of the resource. If the token returns a resource that has
// since been deleted, it retries with a new token. If AWS does not show the resource yet, it returns both the ID and a
// [condition.WaitError]. It also returns the ID if the resource's state cannot be read.
func (e env) createWithToken(
	ctx context.Context,
	ref topology.Ref,
	input any,
	create func(token string) (string, error),
	checkLiveness func(ctx context.Context, id string) (liveness, error),
) (string, error) {
	var deadIDs []string
	for range maxTokenAttempts {
		token, err := e.deriveToken(ref, input, deadIDs)
		if err != nil {
			return "", err
		}

		// The token covers all parameters. So EC2 means that it has been used for a resource which is gone.
		id, err := create(token)
		if awscall.Code(err) == "IdempotentParameterMismatch" {
			deadIDs = append(deadIDs, "one whose ID is unknown")
			continue
		}
		if err != nil {
			return "", RequeueIfBusy(err, NotVisibleYet("a resource that it needs"))
		}

		state, err := checkLiveness(ctx, id)
		switch {
		case err != nil && state == resourceDead:
			return "", err
		case awscall.IsNotFound(err):
			return id, condition.Wait(NotVisibleYet(id))
		case err != nil:
			return id, fmt.Errorf("check the state of the new resource: %w", err)
		case state == resourceLive:
			return id, nil
		case state == resourceNotVisible:
			return id, condition.Wait(NotVisibleYet(id))
		}

		deadIDs = append(deadIDs, id)
	}
	return "", condition.Wait(condition.Of(condition.RepeatedlyDeleted, "ids", strings.Join(deadIDs, ", ")))
}
