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
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A handler creates, updates and deletes the resources of one kind. Each of its functions must:
//
//   - Be idempotent. Running it twice, or again after an interruption at any point, gives the same result. It does not touch
//     what is already correct.
//   - Return promptly, and never poll. If AWS needs time, it returns a [condition.WaitError], and the next reconcile retries.
//   - Set tags in the create call. If that call accepts a client token, send one derived from the cluster, commit and reference.
//   - Change only the resource that it was given.
//   - Wrap an error with the purpose of the call, if the function makes several. The error of an SDK call already names the
//     operation and the resource; see package awsapi.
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
	// updaters set everything else. They run in this order.
	updaters []fieldUpdater[T]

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
	// fields are paths as package diff reports them, without any "[key]" suffix, or [anyField].
	fields []string
	update func(context.Context, task[T]) error
	// afterCreate is set for fields that the create call cannot set. The updater then also runs after that call.
	afterCreate bool
}

// anyField matches every field except tags.
const anyField = "*"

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

// newKindHandler hides the type parameter of h, so that the handlers of all kinds fit in one map.
func newKindHandler[T topology.Resource](h handler[T]) kindHandler {
	return kindHandler{create: h.runCreate, update: h.runUpdate, remove: h.runDelete}
}

// runCreate creates or adopts the resource, and then sets the fields that the create call cannot set. It returns the new IDs
// even if it fails partway.
func (h handler[T]) runCreate(ctx context.Context, want topology.Resource, known topology.Bindings) (topology.Bindings, error) {
	wanted, err := asKind[T](want)
	if err != nil {
		return nil, err
	}
	if _, err := requireIDs(known, topology.Dependencies(want)); err != nil {
		return nil, err
	}

	t := task[T]{have: h.defaults, want: wanted, ids: known.Clone()}
	t.id, err = h.findOrCreate(ctx, t)
	if t.id != "" {
		t.ids[want.Ref()] = t.id
	}
	if err != nil {
		return t.changedIDs(known), h.requeueIfNotReady(err)
	}

	err = h.finishCreate(ctx, t)
	return t.changedIDs(known), h.requeueIfNotReady(err)
}

// finishCreate sets the fields that the create call cannot set.
func (h handler[T]) finishCreate(ctx context.Context, t task[T]) error {
	for _, updater := range h.updaters {
		if !updater.afterCreate {
			continue
		}
		if err := updater.update(ctx, t); err != nil {
			return fmt.Errorf("configure the new resource: %w", err)
		}
	}
	return nil
}

// findOrCreate returns the ID of the resource. It reuses one that already exists, for example because the response to an earlier
// request was lost, and otherwise creates it.
func (h handler[T]) findOrCreate(ctx context.Context, t task[T]) (string, error) {
	if h.find != nil {
		found, err := h.find(ctx, t)
		if err != nil {
			return "", fmt.Errorf("check whether it exists already: %w", err)
		}
		if len(found) > 1 { // choosing one would be a guess
			return "", fmt.Errorf("%s exists %d times with the cluster's tags (%s); remove all but one",
				t.want.Ref(), len(found), strings.Join(found, ", "))
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}

	id, err := h.create(ctx, t)
	if err == nil {
		return id, nil
	}
	if h.adopt != nil && awscall.IsAlreadyExists(err) {
		return h.adopt(ctx, t, err)
	}

	wait, isWait := errors.AsType[*condition.WaitError](err)
	notCreated := !isWait || wait.Refused
	if notCreated && !creation.CanDuplicate(t.want.Ref().Kind) {
		return "", err // the ID may be just the desired name, which does not prove that the resource exists
	}
	return id, err
}

// runUpdate applies a change. It returns the new IDs even if it fails partway.
func (h handler[T]) runUpdate(ctx context.Context, change diff.Change, known topology.Bindings) (topology.Bindings, error) {
	have, err := asKind[T](change.Have)
	if err != nil {
		return nil, err
	}
	want, err := asKind[T](change.Want)
	if err != nil {
		return nil, err
	}
	if _, err := requireIDs(known, append(topology.Dependencies(want), want.Ref())); err != nil {
		return nil, err
	}

	t := task[T]{have: have, want: want, change: change, ids: known.Clone()}
	t.id = aws.ToString(t.idOf(want.Ref()))

	err = h.updateChangedFields(ctx, t)
	return t.changedIDs(known), h.requeueIfNotReady(err)
}

// updateChangedFields updates the tags, and then runs the updaters of the changed fields until one fails.
func (h handler[T]) updateChangedFields(ctx context.Context, t task[T]) error {
	if tags := tagChangeOf(t.change); h.updateTags != nil && !tags.isEmpty() {
		if err := h.updateTags(ctx, t.id, tags); err != nil {
			return RequeueIfBusy(err, resourceNotPropagated)
		}
	}

	for _, updater := range h.updaters {
		if !updater.isChangedIn(t.change) {
			continue
		}
		if err := updater.update(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// runDelete deletes the resource. It returns nil if the resource is already gone, and a wait error if it is still in use.
func (h handler[T]) runDelete(ctx context.Context, have topology.Resource, known topology.Bindings) error {
	existing, err := asKind[T](have)
	if err != nil {
		return err
	}
	id, err := RequireID(known, have.Ref())
	if err != nil {
		return err
	}

	err = h.remove(ctx, task[T]{id: id, have: existing, ids: known})
	return IgnoreNotFound(err, h.inUse)
}

// requeueIfNotReady turns a "busy" or "not found" error into a wait error, if the handler has a notReady reason.
func (h handler[T]) requeueIfNotReady(err error) error {
	if !h.notReady.IsSet() {
		return err
	}
	return RequeueIfBusy(err, h.notReady)
}

// isChangedIn reports whether the change affects one of the updater's fields.
func (f fieldUpdater[T]) isChangedIn(change diff.Change) bool {
	matchesAny := slices.Contains(f.fields, anyField)
	return slices.ContainsFunc(change.Fields, func(changed diff.FieldChange) bool {
		path, _, _ := strings.Cut(changed.Path, "[")
		return slices.Contains(f.fields, path) || (matchesAny && path != "tags")
	})
}

// changedIDs returns the task's IDs that are missing from known or differ from it.
func (t task[T]) changedIDs(known topology.Bindings) topology.Bindings {
	changed := maps.Clone(t.ids)
	maps.DeleteFunc(changed, func(ref topology.Ref, id string) bool { return known[ref] == id })
	return changed
}

// asKind converts a resource to the concrete type of its handler.
func asKind[T topology.Resource](r topology.Resource) (T, error) {
	typed, ok := r.(T)
	if !ok {
		return typed, fmt.Errorf("the handler of %T was given %T", typed, r)
	}
	return typed, nil
}
