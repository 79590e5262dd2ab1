package apply

import (
	"context"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/topology"
)

// A statusRecorder lets steps that run in parallel use the statuses of the groups, and the record of the backstops. One write saves both.
type statusRecorder struct {
	mu        netutil.Mutex
	statuses  groupstatus.ByGroup
	backstops backstop.Record
	save      func(context.Context, backstop.Record, groupstatus.ByGroup) error
}

// use calls a function that may read and change both. It saves nothing.
func (r *statusRecorder) use(f func(*statusRecorder)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r)
}

// update is like use, and then saves. It returns a [*condition.WaitError] if that fails.
func (r *statusRecorder) update(ctx context.Context, change func(*statusRecorder)) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	change(r)
	if r.save == nil {
		return nil
	}

	if err := r.save(ctx, r.backstops, r.statuses); err != nil {
		return condition.WaitIdle(rollout.ExplainStoreFailure(err))
	}
	return nil
}

// rememberMark copies a mark that has been written to the group's status, from which it is restored if kops deletes the tag.
func (r *statusRecorder) rememberMark(group topology.Ref, key, value string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses = r.statuses.WithTag(group, key, value)
}

// forgetMarks takes marks out of a group's status, which would otherwise publish them again. So no attempt ends while its
// record cannot be read.
func (r *statusRecorder) forgetMarks(ctx context.Context, unmark action.Unmark) error {
	group := topology.AutoScalingGroup{Name: unmark.Group}.Ref()
	return r.update(ctx, func(r *statusRecorder) {
		for _, key := range unmark.Keys {
			r.statuses = r.statuses.WithTag(group, key, "")
		}
	})
}

// rememberProtections adds those that have been set to the group's status.
func (r *statusRecorder) rememberProtections(group topology.Ref, set groupstatus.Protections) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses = r.statuses.WithProtections(group, r.statuses[group].Protections.With(set))
}

// rememberCordon copies a cordon to the group's status. It saves nothing, because no node may stay out of service while the state store
// is down.
func (r *statusRecorder) rememberCordon(group topology.Ref, instance string, cordon groupstatus.CordonCopy) {
	r.use(func(r *statusRecorder) { r.statuses = r.statuses.WithCordon(group, instance, cordon) })
}

// forgetProtections takes those that are about to be lifted out of the group's status. It saves nothing if that lists none of them.
func (r *statusRecorder) forgetProtections(ctx context.Context, group topology.Ref, lifted groupstatus.Protections) error {
	var isListed bool
	r.use(func(r *statusRecorder) {
		listed := r.statuses[group].Protections
		isListed = !listed.Among(lifted).IsZero()
	})
	if !isListed {
		return nil
	}

	return r.update(ctx, func(r *statusRecorder) {
		r.statuses = r.statuses.WithProtections(group, r.statuses[group].Protections.Without(lifted))
	})
}

// forgetBefore takes out of the statuses what an action is about to remove.
func (r *statusRecorder) forgetBefore(ctx context.Context, a action.Action) error {
	switch a := a.(type) {
	case action.Unmark:
		return r.forgetMarks(ctx, a)
	case action.Unprotect:
		return r.forgetProtections(ctx, topology.AutoScalingGroup{Name: a.Group}.Ref(), groupstatus.Protections{ScaleIn: a.Instances})
	}
	return nil
}

// restoreMarks writes the marks again that kops has deleted. If it returns a repair, the plan was made without them, and must not
// be applied.
func (e *executor) restoreMarks(ctx context.Context) []Repair {
	writes := rollout.PublishStatuses(e.in.Cluster)
	if len(writes) == 0 {
		return nil
	}

	err := e.doAll(ctx, writes, &Outcome{})
	reason := condition.Of(condition.LeftToNext,
		"why", "Quorate is restoring a group's rollout tags, which kops update cluster may have deleted",
	)
	return []Repair{newWait(reason).withError(err)}
}
