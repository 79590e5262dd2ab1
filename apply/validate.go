package apply

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Records holds the record of a cluster's latest rollout, in the state store.
type Records interface {
	// Load returns the zero record if there is none.
	Load(ctx context.Context) (validation.Record, error)
	Save(ctx context.Context, r validation.Record) error
}

// observeLimit bounds the requests for nodes, pods and addons. Listing the pods of a large cluster takes tens of seconds.
const observeLimit = time.Minute

// A validator is the [validation.Tracker] of one run, with its storage. It is safe for concurrent use.
type validator struct {
	records Records

	mu sync.Mutex
	// tracker is nil without access to Kubernetes, and if there is an err.
	tracker *validation.Tracker
	// saved is the record as the store has it.
	saved []byte
	// err is why the record could not be read or written. No replacement begins then.
	err error
}

// validate observes the cluster's health. If saves is set, the baseline is on record before it returns.
func (r *run) validate(ctx context.Context, saves bool) {
	a, v := r.applier, r.validator
	if a.nodes == nil && (r.hasControlPlane() || a.records == nil) { // the keys of a new cluster give access later
		return
	}
	ctx, cancel := context.WithTimeout(ctx, observeLimit)
	defer cancel()
	in := r.validationInput()
	if in.Creates {
		in.Err = errors.New("the cluster has no control plane yet")
	} else {
		r.nodes, r.nodesErr = a.nodes.Nodes(ctx)
		in.Nodes, in.Err = r.nodes, r.nodesErr
	}
	if a.records == nil {
		v.err = errors.New("there is no store for the record of a rollout")
		return
	}
	store := context.WithoutCancel(ctx) // Kubernetes may have used up the time
	record, err := a.records.Load(store)
	if v.err = err; err != nil || !saves && !record.Active {
		return
	}
	r.observeWorkloads(ctx, &in, record)
	v.saved, _ = json.Marshal(record) // plain values; the worst outcome is a needless write
	if v.tracker = validation.Observe(record, in); saves {
		v.save(store)
	}
}

func (r *run) observeWorkloads(ctx context.Context, in *validation.Input, record validation.Record) {
	if in.Err != nil {
		return
	}
	if in.Pods, in.Err = r.applier.nodes.Pods(ctx); in.Err != nil {
		return
	}
	if record.NeedsAddons(*in) {
		in.InstalledAddons, in.AddonsErr = r.applier.nodes.InstalledAddons(ctx)
	}
	if r.in.Checks.Evaluate != nil && in.Proceeds {
		in.Checks = r.in.Checks.Evaluate(ctx)
	}
}

func (r *run) validationInput() validation.Input {
	in := validation.Input{
		Cluster: validation.Cluster{At: r.now(), Instances: r.in.Instances}, Old: map[string]bool{}, Digest: rolloutDigest(r.in.Want), Retries: len(r.in.EndedHalts) > 0,
		Proceeds: r.proceeds(), Changes: !r.in.Plan.Empty(), Creates: !r.hasControlPlane() || r.isStopped(), Bake: r.in.Checks.Bake,
		WantedAddons: diff.AddonHashes(r.in.Want), StoredAddons: diff.AddonHashes(r.in.Have),
	}
	if in.Creates {
		in.StoredAddons = nil // none of them is installed
	}
	for _, c := range r.in.Plan.Changes {
		for _, m := range c.Old {
			in.Old[m.ID] = true
		}
	}
	turn := map[topology.Ref]int{}
	for i, s := range r.in.Steps {
		turn[s.Change.Ref] = i
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](r.in.Plan.BeforeReplacements(r.in.Want)) {
		in.Groups, in.Ignore = append(in.Groups, r.validationGroup(g)), append(in.Ignore, r.in.Rolling[g.Ref()].IgnoreHealth...)
	}
	slices.SortStableFunc(in.Groups, func(a, b validation.Group) int { return cmp.Compare(turn[a.Ref], turn[b.Ref]) })
	return in
}

// rolloutDigest stands for what a rollout puts on the cluster: the templates and the addons.
func rolloutDigest(want topology.Topology) string {
	sum := sha256.New()
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		fmt.Fprintln(sum, group.Name, group.Template)
	}
	fmt.Fprintln(sum, diff.AddonHashes(want))
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

func (r *run) validationGroup(want topology.AutoScalingGroup) validation.Group {
	ref := want.Ref()
	have, _ := r.in.Have.Get(ref)
	pinned, _ := have.(topology.AutoScalingGroup)
	change, marks, settings := r.in.Plan.Change(ref), r.control.ReadMarks(ref, r.in.Marks[ref]), r.in.Rolling[ref]
	replaced := func(m diff.OldInstance) bool { return !m.Surplus && !m.Warm() }
	return validation.Group{
		Ref: ref, Role: want.Role, Template: pinned.Template, Min: strength(have, want, change), Desired: r.in.Desired[ref], Limit: settings.RecoveryLimit(),
		Replaces: slices.ContainsFunc(change.Old, replaced) && !settings.SurgeOnly && want.Role != topology.Bastion,
		Begun:    marks.From.Set(), Halted: marks.Halt.Set(), Parallel: settings.ParallelGroups,
	}
}

// save gives up the tracker if that fails: what is decided must not rest on something that is forgotten. The caller holds v.mu,
// or is alone.
func (v *validator) save(ctx context.Context) {
	data, err := json.Marshal(v.tracker.Record)
	if err == nil && !bytes.Equal(data, v.saved) {
		err = v.records.Save(ctx, v.tracker.Record)
	}
	if v.saved, v.err = data, err; err != nil {
		v.tracker = nil
	}
}

// suspendValidation is [validation.Tracker.Suspend]. If saves is set, the restarted time limits are on record before it returns.
func (r *run) suspendValidation(ctx context.Context, saves bool) {
	v := r.validator
	if v.tracker == nil {
		return
	}
	if v.tracker.Suspend(errors.New(condition.Of(condition.EtcdReadOnly).String())); saves {
		v.save(ctx)
	}
}

func (v *validator) storeError() condition.Condition {
	if v.err == nil {
		return condition.Condition{}
	}
	return condition.Of(condition.StateUnreadable, "why", awsapi.Explain(v.err))
}

// MayReplace is [validation.Tracker.MayReplace].
func (v *validator) MayReplace(group topology.Ref, instance string, drains bool) condition.Condition {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.tracker == nil {
		return v.storeError()
	}
	return v.tracker.MayReplace(group, instance, drains)
}

// RecordDrain stores what runs on a node before its first pod is evicted. It returns a [*condition.WaitError] if that fails.
func (v *validator) RecordDrain(ctx context.Context, node kube.Node) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.tracker == nil || node.Name == "" || !node.Draining.IsZero() {
		return nil
	}
	v.tracker.RecordDrain(node.Instance)
	v.save(ctx)
	return waitIdle(v.storeError())
}

// Health is what repairs need to know of a group.
func (v *validator) Health(group topology.Ref) repair.Health {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := v.tracker
	if t == nil {
		return repair.Health{Unproven: v.err != nil}
	}
	overdue, halt := t.Overdue(group), t.HaltCause(group)
	return repair.Health{
		Unproven: !t.IsGroupValidated(group), Overdue: overdue.Text, Instance: overdue.Instance, Since: overdue.Since,
		HaltCause: halt.Long(), RollsBack: halt.Exists() && (halt.Instance == "" || !t.IsHealthy(halt.Instance)),
	}
}

// ChangedAddons are those of the rollout's record.
func (v *validator) ChangedAddons() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.tracker == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(v.tracker.Record.Addons))
}

func (v *validator) isValidated(instance string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.tracker == nil || v.tracker.IsValidated(instance)
}

// explainWait adds to a wait for a group's budget what its new instances lack.
func (v *validator) explainWait(group topology.Ref, wait condition.Condition) condition.Condition {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.tracker == nil || wait.Code != condition.CanaryFirst && wait.Code != condition.PaceWaits {
		return wait
	}
	switch why := v.tracker.AwaitNewInstances(group); {
	case why.Who.Person(), v.tracker.HasFailingPod(group): // as a suffix, a commit status would cut it off
		return why
	case why.Code != "":
		return wait.Suffix(": "+why.String()).Lasting(why.Since, why.Until)
	}
	return wait
}

// waits is called when no step runs, and so is what follows.
func (v *validator) waits() []condition.Condition {
	switch {
	case v.err != nil:
		return []condition.Condition{v.storeError()}
	case v.tracker == nil:
		return nil
	}
	return v.tracker.Waits()
}

// finishValidation adds the cluster's health to the report, and ends the rollout if nothing is left of it.
func (r *run) finishValidation(ctx context.Context, report *Report) {
	v := r.validator
	if r.proceeds() && r.in.Plan.Empty() && !report.Halted {
		told := func(c condition.Condition) bool {
			return c.Code == condition.GroupShort && slices.ContainsFunc(report.Settling, c.Same)
		}
		report.Settling = append(report.Settling, slices.DeleteFunc(v.waits(), told)...)
	}
	report.Halted = report.Halted || report.Why().Code == condition.HealthRegressed
	complete := r.proceeds() && r.in.Plan.Empty() && r.in.Plan.UpgradeStep.Last() && report.State() == Done
	if complete && r.applier.nodes == nil && v.records != nil {
		// A rollout that ends unobserved leaves no baseline, or access to Kubernetes would revive it weeks later. If this
		// fails, the next reconcile does it.
		_ = v.records.Save(ctx, validation.Record{})
	}
	if v.tracker == nil {
		return
	}
	report.Health = v.tracker.Summarize()
	if v.tracker.Record.Active && complete {
		v.tracker.Finish()
		v.save(ctx)
		report.Settling = v.waits()
	}
}

// proceeds is false if the run only repairs, and finishes what was begun.
func (r *run) proceeds() bool { return r.in.Paused.Code == "" && !r.in.recovers }

// waitIdle is nil for the zero condition.
func waitIdle(reason condition.Condition) error {
	if reason.Code == "" {
		return nil
	}
	return &condition.WaitError{Reason: reason, Idle: true}
}
