package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/apply/creation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// create creates a resource, unless an earlier run did and AWS does not show it yet. A resource with a unique name is
// requested again in any case: AWS refuses a second one, and a user may have deleted the first.
func (r *run) create(ctx context.Context, c diff.Change) error {
	row := r.applier.rows[c.Ref.Kind]
	if !creation.Logged(c.Ref.Kind) {
		return r.learn(row.create(ctx, c.Want, r.known()))
	}
	earlier, logged := r.in.Created[c.Ref]
	// The client token of a launch template would only return the same id again.
	if logged && creation.Repeatable(c.Ref.Kind) || earlier.ID != "" && c.Ref.Kind == topology.KindLaunchTemplate {
		return &condition.WaitError{Reason: notShownUntil(c.Ref, earlier), Idle: true}
	}
	entry := earlier.Renew("", r.now())
	if err := r.logStart(ctx, c.Ref, entry); err != nil {
		return err
	}
	learned, err := row.create(ctx, c.Want, r.known())
	switch id := learned[c.Ref]; {
	case earlier.ID != "": // a retry does not extend the wait
	case id != "":
		r.creations.set(c.Ref, entry.Renew(id, r.now()))
	case awsapi.LostAnswer(err):
		r.creations.set(c.Ref, entry)
	default:
		r.creations.set(c.Ref, earlier)
	}
	if logged && awsapi.AlreadyExists(err) {
		err = &condition.WaitError{Reason: notShownUntil(c.Ref, earlier), Idle: true}
	}
	return r.learn(learned, err)
}

func notShownUntil(ref topology.Ref, e creation.Entry) condition.Condition {
	return notShown(cmp.Or(e.ID, ref.String())).Lasting(e.Started, e.Expires)
}

// creations are the changes that one run makes to the cluster's [creation.Log].
type creations struct {
	// saving serializes the writes, so that the steps of a run do not conflict with each other. It has room for one value.
	saving chan struct{}

	mu sync.Mutex
	// unsaved is nil until the run starts to create something.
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
func (r *run) logStart(ctx context.Context, ref topology.Ref, e creation.Entry) error {
	l := &r.creations
	l.mu.Lock()
	first := l.unsaved == nil
	if first {
		l.unsaved, l.announced = creation.Log{}, map[topology.Ref]bool{}
		for _, c := range r.in.Plan.Changes {
			if earlier := r.in.Created[c.Ref]; c.Effect == diff.Create && earlier.ID == "" && creation.Logged(c.Ref.Kind) && !creation.Repeatable(c.Ref.Kind) {
				l.unsaved[c.Ref], l.announced[c.Ref] = earlier.Renew("", r.now()), true
			}
		}
	}
	l.mu.Unlock()
	if creation.Repeatable(ref.Kind) {
		l.set(ref, e)
	} else if !first {
		return nil
	}
	if err := r.saveCreations(ctx); err != nil && creation.Repeatable(ref.Kind) {
		l.set(ref, creation.Entry{})
		return fmt.Errorf("not created, because that could not be recorded in the state store first: %w", err)
	}
	return nil
}

// saveCreations returns nil once the state store has every change that was made before the call.
func (r *run) saveCreations(ctx context.Context) error {
	l := &r.creations
	l.saving <- struct{}{}
	defer func() { <-l.saving }()
	l.mu.Lock()
	changes := maps.Clone(l.unsaved)
	l.mu.Unlock()
	if len(changes) == 0 || r.in.SaveCreated == nil {
		return nil
	}
	// These requests are no part of the step that happens to send them.
	if err := r.in.SaveCreated(awsapi.Collect(ctx, new(awsapi.Requests)), changes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.unsaved, func(ref topology.Ref, e creation.Entry) bool { saved, was := changes[ref]; return was && saved == e })
	return nil
}

// finishCreations saves the ids, and withdraws what was logged in advance and never requested. It runs after the last step.
func (r *run) finishCreations(ctx context.Context) {
	for ref := range r.creations.announced {
		r.creations.set(ref, r.in.Created[ref])
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveLimit)
	defer cancel()
	_ = r.saveCreations(ctx) // the entries without ids protect just as well
}

// StaleRead names a resource that Quorate has created and that the plan does not know of; zero if there is none. Such a
// plan may take references to it for foreign ones, so nothing is removed or replaced on its word.
func (in Input) StaleRead() condition.Condition {
	for _, ref := range slices.SortedFunc(maps.Keys(in.Created), topology.CompareRefs) {
		e := in.Created[ref]
		_, wanted := in.Want.Get(ref)
		if e.ID != "" && wanted && (!in.Plan.EndsCluster() || creation.Repeatable(ref.Kind)) {
			return notShownUntil(ref, e)
		}
	}
	return condition.Condition{}
}

// checkStaleRead lets only creations and changes in place proceed from a stale observation.
func (r *run) checkStaleRead(c diff.Change) error {
	if c.Effect == diff.Create || c.Effect == diff.InPlace || r.in.Plan.EndsCluster() {
		return nil
	}
	if reason := r.in.StaleRead(); reason.Code != "" {
		return &condition.WaitError{Reason: reason, Idle: true}
	}
	return nil
}
