package node

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
)

// disruptionPhase classifies the replacement's next action as starting, repairing or finishing a disruption. That determines
// whether a pause blocks it.
func (r *replacer) disruptionPhase() disruption.Phase {
	switch {
	case r.facts.Leaving:
		return disruption.Finish
	case r.broken != nil, r.Input.Paused.IsSet() && r.facts.Unhealthy: // the rollout takes the place of a repair here
		return disruption.Repair
	}
	return disruption.Start
}

// permitAction issues the permit for one AWS call of the replacement's current action, from the status that the action was chosen
// on.
func (r *replacer) permitAction(ctx context.Context) (*disruption.Permit, error) {
	return r.Gate.PermitRemoval(ctx, r.status, r.group.Ref(), r.disruptionPhase())
}

// permitWithFreshStatus issues a permit like permitAction, but observes again if the status is more than a few seconds old. It is
// for actions that make many calls, such as updating the group's settings.
func (r *replacer) permitWithFreshStatus(ctx context.Context) (*disruption.Permit, error) {
	status := r.status
	if status.IsStale() {
		fresh, err := r.Gate.Observe(ctx)
		if err != nil {
			return nil, fmt.Errorf("check quorum again: %w", err)
		}
		status = fresh
	}
	if r.remove != nil {
		r.status = status // observing a dead zone is slow, and more calls follow
	}

	if err := quorum.CheckScaledUp(status); err != nil {
		return nil, err
	}
	return r.Gate.PermitRemoval(ctx, status, r.group.Ref(), r.disruptionPhase())
}

// confirmGate returns an error unless the quorum gate allows the node's removal. It is for a step that needs no permit.
func (r *replacer) confirmGate(ctx context.Context) error {
	_, err := r.permitWithFreshStatus(ctx)
	return err
}
