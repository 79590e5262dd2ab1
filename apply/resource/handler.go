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

// A handler makes, changes and removes the resources of one kind. Every verb
//
//   - is idempotent: done twice, or cut off anywhere and done again, it ends in the
//     same world. What is already so is left alone.
//   - returns at once. It never waits for AWS to settle; where AWS must settle
//     first it returns a [condition.WaitError], and the next reconcile tries again.
//   - sets tags in the creating call, and gives a token derived from cluster, commit
//     and reference to every creating call that takes one.
//   - touches nothing but the resource it was given.
//
// Only make and remove have to be there.
type handler[T topology.Resource] struct {
	// find lists what the cluster has under the wanted name already. It is for creating calls that take no token,
	// and would gladly make a second one.
	find func(context.Context, task[T]) (ids []string, err error)
	// make returns the id also if it is made and something has to be waited for.
	make func(context.Context, task[T]) (id string, err error)
	// takeUp is asked when AWS has something of that name. It returns the id if that is the cluster's own.
	takeUp func(ctx context.Context, t task[T], conflict error) (id string, err error)
	// fresh is what a new resource is like where the creating call does not say it.
	fresh T
	// tag sets tags, and takes those away that are too many.
	tag func(ctx context.Context, id string, tags tagChange) error
	// fields are set in this order.
	fields []field[T]
	// remove may meet that the resource is gone.
	remove func(context.Context, task[T]) error
	// late is waited for while AWS does not know everywhere yet what a call needs, and inUse is what keeps a resource
	// that is to be removed.
	late, inUse condition.Condition
}

// A field is one or several fields of a resource that are set together.
type field[T topology.Resource] struct {
	// paths are those of the diff file of the kind, without what is in brackets. A star stands for all but the tags.
	paths string
	set   func(context.Context, task[T]) error
	when  when
}

// when is true for what the creating call cannot set, so that it is set after that, too.
type when bool

const (
	later  when = false // only when it changes
	always when = true
)

// A task is what one verb is about.
type task[T topology.Resource] struct {
	id string
	// have is [handler.fresh] for a resource that was just made.
	have, want T
	change     diff.Change
	// ids are the task's own. What else is learned is written into them.
	ids topology.Bindings
}

// idOf is the id of something that the resource needs, all of which is known before a verb begins; nil for no reference.
func (t task[T]) idOf(ref topology.Ref) *string {
	id, _ := t.ids.ID(ref)
	return awsapi.Present(id)
}

func (t task[T]) idsOf(refs []topology.Ref) []string { return awsapi.Texts(refs, t.idOf) }

// calling makes a verb of one call of the SDK, of whose answer nothing is needed.
func calling[T topology.Resource, In, Out, Option any](call func(context.Context, *In, ...func(*Option)) (*Out, error), fill func(task[T], *In)) func(context.Context, task[T]) error {
	return func(ctx context.Context, t task[T]) error {
		in := new(In)
		fill(t, in)
		_, err := call(ctx, in)
		return err
	}
}

// idFrom makes one call of the SDK, of whose answer only an id is needed.
func idFrom[In, Out, Option any](ctx context.Context, call func(context.Context, *In, ...func(*Option)) (*Out, error), in *In, id func(*Out) *string) (string, error) {
	out, err := call(ctx, in)
	if err != nil {
		return "", err
	}
	return aws.ToString(id(out)), nil
}

func handled[T topology.Resource](h handler[T]) row { return row{h.create, h.update, h.delete} }

func (h handler[T]) create(ctx context.Context, want topology.Resource, known topology.Bindings) (topology.Bindings, error) {
	t := task[T]{have: h.fresh, ids: known.Clone()}
	var err error
	if t.want, err = as[T](want); err == nil {
		err = allKnown(known, topology.Needs(want))
	}
	if err != nil {
		return nil, err
	}
	if t.id, err = h.bring(ctx, t); t.id != "" {
		t.ids[want.Ref()] = t.id
	}
	for _, f := range h.fields {
		if err == nil && f.when == always {
			err = f.set(ctx, t)
		}
	}
	return t.learned(known), h.waitIfLate(err)
}

// bring takes up what an earlier call has made whose answer was lost, or makes the resource.
func (h handler[T]) bring(ctx context.Context, t task[T]) (string, error) {
	if h.find != nil {
		switch found, err := h.find(ctx, t); {
		case err != nil:
			return "", err
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1: // choosing one would be a guess
			return "", fmt.Errorf("AWS has %d of %s with the cluster's tags (%s); remove all but one", len(found), t.want.Ref(), strings.Join(found, ", "))
		}
	}
	id, err := h.make(ctx, t)
	if err != nil && h.takeUp != nil && awsapi.AlreadyExists(err) {
		return h.takeUp(ctx, t, err)
	}
	if wait, waits := errors.AsType[*condition.WaitError](err); err != nil && (!waits || wait.Refused) && !creation.Repeatable(t.want.Ref().Kind) {
		return "", err // a name is no proof that the resource exists
	}
	return id, err
}

func (h handler[T]) update(ctx context.Context, change diff.Change, known topology.Bindings) (topology.Bindings, error) {
	t := task[T]{change: change, ids: known.Clone()}
	var err error
	if t.have, err = as[T](change.Have); err == nil {
		t.want, err = as[T](change.Want)
	}
	if err == nil {
		err = allKnown(known, append(topology.Needs(change.Want), change.Want.Ref()))
	}
	if err != nil {
		return nil, err
	}
	t.id = aws.ToString(t.idOf(change.Want.Ref()))
	if tags := tagChangeOf(change); h.tag != nil && len(tags.set)+len(tags.drop) > 0 {
		err = WaitIfBusy(h.tag(ctx, t.id, tags), tagsLate)
	}
	for _, f := range h.fields {
		if err == nil && f.touchedBy(change) {
			err = f.set(ctx, t)
		}
	}
	return t.learned(known), h.waitIfLate(err)
}

func (h handler[T]) delete(ctx context.Context, have topology.Resource, known topology.Bindings) error {
	t := task[T]{ids: known}
	var err error
	if t.have, err = as[T](have); err == nil {
		t.id, err = RequireID(known, have.Ref())
	}
	if err != nil {
		return err
	}
	return IgnoreNotFound(h.remove(ctx, t), h.inUse)
}

func (h handler[T]) waitIfLate(err error) error {
	if h.late.Code == "" {
		return err
	}
	return WaitIfBusy(err, h.late)
}

func (f field[T]) touchedBy(c diff.Change) bool {
	return slices.ContainsFunc(c.Fields, func(changed diff.FieldChange) bool {
		path, _, _ := strings.Cut(changed.Path, "[")
		return slices.ContainsFunc(strings.Fields(f.paths), func(own string) bool { return own == path || own == "*" && path != "tags" })
	})
}

// learned are the ids that are new.
func (t task[T]) learned(known topology.Bindings) topology.Bindings {
	maps.DeleteFunc(t.ids, func(ref topology.Ref, id string) bool { return known[ref] == id })
	return t.ids
}

// as is the one place where an untyped resource meets the type of its row.
func as[T topology.Resource](r topology.Resource) (T, error) {
	typed, ok := r.(T)
	if !ok {
		return typed, fmt.Errorf("the handler of %T was given %T", typed, r)
	}
	return typed, nil
}
