package planning

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/rotation"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// planRotation sets the state of the key rotation. If a step is due, it becomes the first change of the plan.
func (p Planner) planRotation(ctx context.Context, d *draft) error {
	if !d.Compared {
		return nil
	}

	in := rotation.Input{
		Cluster:       describeForRotation(d.Planned),
		Request:       d.manifests.Policy.RotateKeys,
		Accepted:      d.Accepted.RotateKeys(),
		IsFirst:       d.Accepted.Digest == "" || !d.State.HasControlPlane(),
		Confirmations: d.Confirmations,
	}

	// Most clusters have no rotation, and must not pay for one. The rollout's record is read only for a request or a next step.
	record := d.Accepted.Rotation
	if in.Request.Value != "" || rotation.HasStep(in, record) {
		stored, err := p.Store.LoadRollout(ctx, d.Cluster)
		in.IsRolloutActive = stored.Active || err != nil // applying the plan reports the error
		record = rotation.Recall(record, stored.Rotation)
	}

	decision := rotation.Next(in, record)
	if decision.NeedsLive {
		live, err := p.observeForRotation(ctx, d.Planned)
		if err != nil {
			return err
		}
		in.Live = &live
		decision = rotation.Next(in, record)
	}
	d.Rotation = decision

	// Between two steps, no rollout of keys is in progress, so the status of another commit may advise a revert.
	awaitsPerson := decision.IsOwed && decision.Wait.NeedsPerson()
	isAtRest := d.Plan.Empty() && !in.IsRolloutActive
	if d.Drift != nil && awaitsPerson && isAtRest {
		d.Drift.Irreversible = false
	}

	d.describeRotation()
	if decision.Write.IsSet() {
		d.Plan.SetChange(diff.NewRotationChange(decision.Write))
		d.Plan.SortChanges()
		if d.Drift != nil {
			d.Drift.PreviouslyApplied = false // a confirmed step is a change, and no maintenance
		}
	}
	return nil
}

func describeForRotation(planned Planned) rotation.Cluster {
	cluster := rotation.Cluster{
		At:         planned.At,
		Keysets:    planned.Cluster.Keysets,
		State:      planned.State,
		Want:       planned.Comparison.Want,
		Plan:       planned.Plan,
		Lifecycles: planned.Comparison.Policy.Lifecycles,
		Stopped:    planned.Cluster.Policy.Stopped,
		Restoring:  planned.Restore.IsActive(),
	}
	if planned.Drift != nil {
		cluster.Reported = planned.Drift.Blocked
	}
	return cluster
}

// observeForRotation returns [rotation.Cluster.Live]. What cannot be observed makes the step wait.
func (p Planner) observeForRotation(ctx context.Context, planned Planned) (live rotation.Live, err error) {
	if live.Kubeconfig, err = p.Kubeconfig(planned.Cluster.Name); err != nil {
		return rotation.Live{}, err
	}

	var seen health.ControlPlane
	err = ErrNoKubernetes // as for a pull request
	if p.ControlPlane != nil {
		seen, err = p.ControlPlane(ctx, planned.Cluster, planned.State.Bindings, planned.Nodes)
	}
	live.ControlPlane = seen.CheckReady()
	if err != nil {
		live.ControlPlane = condition.Of(condition.ControlPlaneNoAnswer, "why", err)
	}

	live.KarpenterKnows = planned.knowsDrifted
	if wanted := addons.Hashes(planned.Comparison.Want)[topology.KarpenterAddon]; wanted != "" && planned.knowsDrifted {
		live.KarpenterKnows = p.readInstalledAddons(ctx, planned.State)[topology.KarpenterAddon] == wanted
	}
	return live, nil
}

// describeRotation has the plan say what a rotation does to the nodes, which its changes do not show before the keysets are written.
func (d *draft) describeRotation() {
	decision := d.Rotation
	if decision.IsIgnored && d.State.HasControlPlane() {
		d.Plan.Warnf("quorate.dev/rotate-keys starts no rotation, because its value is an old one, " +
			"or Quorate has no record of earlier ones; to rotate the keys, give it a new value once this is applied")
	}
	if d.Cluster.Policy.Stopped || d.Restore.IsActive() {
		return
	}

	changed := diff.KeyRotation{}
	for _, keyset := range d.Cluster.Keysets {
		if keyset.Changed {
			changed.Keysets = append(changed.Keysets, keyset.Name)
		}
	}
	next := diff.KeyRotation{Step: decision.Step, Keysets: decision.Keysets, Begins: decision.Step == kopskeyset.Add}

	// The commit that asks for a step needs its approvals, also if the step is blocked now. Later commits do not begin a rotation.
	isBlockedAtStart := next.Begins && decision.Wait.NeedsPerson()

	switch {
	case decision.IsNew && next.IsSet(), decision.IsApproved && !isBlockedAtStart:
		d.Plan.RecordRotation(next, d.predictKeyRolls(next))
	case changed.IsSet():
		d.Plan.RecordRotation(changed, d.predictKeyRolls(changed))
	default:
		if rolling := findRollingStep(d.Planned); rolling.IsSet() {
			d.Plan.RecordRotation(rolling, nil)
		}
	}
}

// predictKeyRolls returns [diff.Plan.KeyRolls].
func (d *draft) predictKeyRolls(rotated diff.KeyRotation) []diff.Change {
	in := diff.Input{Policy: d.Comparison.Policy, Want: d.Comparison.Want, Have: d.State.Topology, Instances: d.State.Instances}
	return planner.PredictKeyRolls(in, d.Plan, rotated)
}

// findRollingStep returns the step that the plan takes to the nodes, or zero. It has the keysets that were written after the launch of
// an outdated instance which boots with them.
func findRollingStep(planned Planned) (rolling diff.KeyRotation) {
	var outdated []diff.OldInstance
	for _, change := range planned.Plan.Changes {
		outdated = append(outdated, change.Old...)
	}

	for _, keyset := range planned.Cluster.Keysets {
		alone := diff.KeyRotation{Keysets: []string{keyset.Name}}
		lacksIt := func(old diff.OldInstance) bool {
			return old.Outdated && alone.Reaches(old.Role) && old.Launched.Before(keyset.Modified)
		}
		if !keyset.WasRotated || !slices.ContainsFunc(outdated, lacksIt) {
			continue
		}

		rolling.Keysets = append(rolling.Keysets, keyset.Name)
		if step := keyset.LastStep(); slices.Index(kopskeyset.Steps, step) > slices.Index(kopskeyset.Steps, rolling.Step) {
			rolling.Step = step // the later a step, the more it can cut off
		}
	}
	return rolling
}

// PlanRotationStep returns the write for an operator who asks for a step, for all keysets or only one. The write is zero if no keyset is
// ready for that step. It fails unless every node has the keysets as they are.
func (p Planner) PlanRotationStep(ctx context.Context, planned Planned, step kopskeyset.Step, only string) (kopskeyset.Write, error) {
	if forbidden := planned.Plan.Forbidden(); len(forbidden) > 0 {
		return kopskeyset.Write{}, fmt.Errorf("no keyset is changed while the plan is refused: %s", forbidden[0].Reason)
	}

	keysets := slices.DeleteFunc(slices.Clone(planned.Cluster.Keysets), func(keyset kopskeyset.State) bool {
		return only != "" && keyset.Name != only
	})
	if len(keysets) == 0 {
		return kopskeyset.Write{}, errors.New("the cluster has no such keyset; only certificate authorities and service-account can be rotated")
	}

	stored, err := p.Store.LoadRollout(ctx, planned.Cluster)
	if err != nil {
		return kopskeyset.Write{}, err
	}
	live, err := p.observeForRotation(ctx, planned)
	if err != nil {
		return kopskeyset.Write{}, err
	}

	cluster := describeForRotation(planned)
	cluster.IsRolloutActive = stored.Active
	cluster.Live = &live

	write, wait := rotation.Request(cluster, planned.Confirmations, step, keysets)
	if wait.IsSet() {
		return kopskeyset.Write{}, fmt.Errorf("no keyset was changed: %s", wait.WithRemedy())
	}
	return write, nil
}
