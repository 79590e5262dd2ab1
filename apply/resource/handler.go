package resource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A handler creates, updates and deletes the resources of one kind. Each of its functions must:
//
//   - Be idempotent. Running it twice, or again after an interruption at any point, gives the same result. It does not touch
//     what is already correct.
//   - Return promptly, and never poll. If AWS needs time, it returns a [condition.WaitError], and the next reconcile retries.
//   - Set tags in the create call. If that call accepts a client token, send one derived from the cluster, commit and reference.
//   - Change only the resource that it was given.
//
// Only create and remove are required.
type handler[T topology.Resource] struct {
	// find returns the IDs of existing resources that the cluster owns under the desired name. It runs before create, and is for
	// APIs that accept no client token and would create a duplicate.
	find func(context.Context, task[T]) (ids []string, err error)
	// create creates the resource. If it was created but is not ready yet, create returns both the ID and a wait error.
	create func(context.Context, task[T]) (id string, err error)
	// adopt is called when create fails because the resource already exists. It returns the ID if the cluster owns that
	// resource.
	adopt func(ctx context.Context, t task[T], conflict error) (id string, err error)

	// defaults holds the values that AWS gives to the fields which the create call does not set.
	defaults T
	// updateTags sets and removes tags. In an update it runs before the field updaters.
	updateTags func(ctx context.Context, id string, tags tagChange) error
	// fields are the updaters for everything else. They run in this order.
	fields []fieldUpdater[T]

	// remove deletes the resource. A "not found" error from it counts as success.
	remove func(context.Context, task[T]) error

	// notReady is the reason to wait if AWS answers a create or update with "busy" or "not found", typically because a
	// dependency has not propagated yet. If it is zero, those errors are returned unchanged.
	notReady condition.Condition
	// inUse is the reason to wait if AWS refuses a deletion because the resource is busy or still in use.
	inUse condition.Condition
}

// A fieldUpdater sets one or more fields of a resource together.
type fieldUpdater[T topology.Resource] struct {
	// paths is a space-separated list of field paths as package diff reports them, without any "[key]" suffix. "*" matches every
	// field except tags.
	paths string
	set   func(context.Context, task[T]) error
	when  updateTrigger
}

// An updateTrigger says when a [fieldUpdater] runs.
type updateTrigger bool

const (
	onChange          updateTrigger = false // the create call sets the field
	onCreateAndChange updateTrigger = true  // the create call cannot set the field, so the updater also runs after it
)

// A task holds the inputs of one create, update or delete.
type task[T topology.Resource] struct {
	id string
	// have is the observed state, or [handler.defaults] during a create. want is the desired state.
	have, want T
	change     diff.Change
	// ids maps references to AWS IDs. A create or update gets its own copy, and adds any new IDs to it.
	ids topology.Bindings
}

// idOf returns the AWS ID for ref, or nil if ref is zero or unknown. The IDs of all dependencies are known before a create or
// update starts.
func (t task[T]) idOf(ref topology.Ref) *string {
	id, _ := t.ids.ID(ref)
	return awsapi.StringOrNil(id)
}

func (t task[T]) idsOf(refs []topology.Ref) []string { return awsapi.MapToStrings(refs, t.idOf) }

// sdkCall returns a handler function that makes one SDK call and discards the response. fill populates the request.
func sdkCall[T topology.Resource, In, Out, Option any](
	call func(context.Context, *In, ...func(*Option)) (*Out, error),
	fill func(task[T], *In),
) func(context.Context, task[T]) error {
	return func(ctx context.Context, t task[T]) error {
		in := new(In)
		fill(t, in)
		_, err := call(ctx, in)
		return err
	}
}

// callForID makes one SDK call, and returns the string that id extracts from the response.
func callForID[In, Out, Option any](
	ctx context.Context,
	call func(context.Context, *In, ...func(*Option)) (*Out, error),
	in *In,
	id func(*Out) *string,
) (string, error) {
	out, err := call(ctx, in)
	if err != nil {
		return "", err
	}
	return aws.ToString(id(out)), nil
}

// newKindHandler hides the type parameter of h, so that the handlers of all kinds fit in one map.
func newKindHandler[T topology.Resource](h handler[T]) kindHandler {
	return kindHandler{h.runCreate, h.runUpdate, h.runDelete}
}

// runCreate creates or adopts the resource, and then sets the fields that the create call cannot set. It returns the new IDs
// even if it fails partway.
func (h handler[T]) runCreate(ctx context.Context, want topology.Resource, known topology.Bindings) (topology.Bindings, error) {
	t := task[T]{have: h.defaults, ids: known.Clone()}
	var err error
	if t.want, err = asKind[T](want); err != nil {
		return nil, err
	}
	if err := requireIDs(known, topology.Dependencies(want)); err != nil {
		return nil, err
	}

	t.id, err = h.findOrCreate(ctx, t)
	if t.id != "" {
		t.ids[want.Ref()] = t.id
	}

	for _, updater := range h.fields {
		if err == nil && updater.when == onCreateAndChange {
			err = updater.set(ctx, t)
		}
	}
	return t.changedIDs(known), h.waitIfNotReady(err)
}

// findOrCreate returns the ID of the resource. It reuses one that already exists, for example because the response to an earlier
// request was lost, and otherwise creates it.
func (h handler[T]) findOrCreate(ctx context.Context, t task[T]) (string, error) {
	if h.find != nil {
		switch found, err := h.find(ctx, t); {
		case err != nil:
			return "", err
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1: // choosing one would be a guess
			return "", fmt.Errorf("AWS has %d of %s with the cluster's tags (%s); remove all but one",
				len(found), t.want.Ref(), strings.Join(found, ", "))
		}
	}

	id, err := h.create(ctx, t)
	if err != nil && h.adopt != nil && awsapi.IsAlreadyExists(err) {
		return h.adopt(ctx, t, err)
	}

	wait, isWait := errors.AsType[*condition.WaitError](err)
	notCreated := err != nil && (!isWait || wait.Refused)
	if notCreated && !creation.CanDuplicate(t.want.Ref().Kind) {
		return "", err // the ID may be just the desired name, which does not prove that the resource exists
	}
	return id, err
}

// runUpdate updates the tags, and then runs the updaters of the changed fields until one fails. It returns any new IDs.
func (h handler[T]) runUpdate(ctx context.Context, change diff.Change, known topology.Bindings) (topology.Bindings, error) {
	t := task[T]{change: change, ids: known.Clone()}
	var err error
	if t.have, err = asKind[T](change.Have); err != nil {
		return nil, err
	}
	if t.want, err = asKind[T](change.Want); err != nil {
		return nil, err
	}
	if err := requireIDs(known, append(topology.Dependencies(change.Want), change.Want.Ref())); err != nil {
		return nil, err
	}

	t.id = aws.ToString(t.idOf(change.Want.Ref()))
	if tags := tagChangeOf(change); h.updateTags != nil && len(tags.set)+len(tags.drop) > 0 {
		err = WaitIfBusy(h.updateTags(ctx, t.id, tags), resourceNotPropagated)
	}

	for _, updater := range h.fields {
		if err == nil && updater.isChangedIn(change) {
			err = updater.set(ctx, t)
		}
	}
	return t.changedIDs(known), h.waitIfNotReady(err)
}

// runDelete deletes the resource. It returns nil if the resource is already gone, and a wait error if it is still in use.
func (h handler[T]) runDelete(ctx context.Context, have topology.Resource, known topology.Bindings) error {
	t := task[T]{ids: known}
	var err error
	if t.have, err = asKind[T](have); err != nil {
		return err
	}
	if t.id, err = RequireID(known, have.Ref()); err != nil {
		return err
	}

	return IgnoreNotFound(h.remove(ctx, t), h.inUse)
}

// waitIfNotReady turns a "busy" or "not found" error into a wait error, if the handler has a notReady reason.
func (h handler[T]) waitIfNotReady(err error) error {
	if !h.notReady.IsSet() {
		return err
	}
	return WaitIfBusy(err, h.notReady)
}

// isChangedIn reports whether the change affects one of the updater's fields.
func (f fieldUpdater[T]) isChangedIn(c diff.Change) bool {
	return slices.ContainsFunc(c.Fields, func(changed diff.FieldChange) bool {
		path, _, _ := strings.Cut(changed.Path, "[")
		return slices.ContainsFunc(strings.Fields(f.paths), func(pattern string) bool {
			return pattern == path || (pattern == "*" && path != "tags")
		})
	})
}

// changedIDs returns the task's IDs that are missing from known or differ from it. It removes the others from t.ids.
func (t task[T]) changedIDs(known topology.Bindings) topology.Bindings {
	maps.DeleteFunc(t.ids, func(ref topology.Ref, id string) bool { return known[ref] == id })
	return t.ids
}

// asKind converts a resource to the concrete type of its handler.
func asKind[T topology.Resource](r topology.Resource) (T, error) {
	typed, ok := r.(T)
	if !ok {
		return typed, fmt.Errorf("the handler of %T was given %T", typed, r)
	}
	return typed, nil
}
