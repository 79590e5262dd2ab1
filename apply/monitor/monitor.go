// Package monitor answers: what has got worse during this rollout, as far as this reconcile can see?
//
// A [Monitor] reads nodes, pods, addons and checks once per reconcile, and keeps the record of apply/validation in the
// state store. The decisions are those of [validation.Tracker].
package monitor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Records holds the record of a cluster's latest rollout, in the state store.
type Records interface {
	// Load returns the zero record if there is none.
	Load(ctx context.Context) (validation.Record, error)
	Save(ctx context.Context, r validation.Record) error
}

// Kubernetes is what a monitor reads; [kube.Cluster] implements it.
type Kubernetes interface {
	// Nodes lists the nodes by EC2 instance ID.
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	// Pods lists all pods, and InstalledAddons the manifest hashes of kops's addons by name.
	Pods(ctx context.Context) ([]kube.Pod, error)
	InstalledAddons(ctx context.Context) (map[string]string, error)
}

// Timeout bounds the requests for nodes, pods and addons. Listing the pods of a large cluster takes tens of seconds.
const Timeout = time.Minute

// A Monitor is the [validation.Tracker] of one reconcile, with its storage. It is safe for concurrent use once
// [Monitor.Observe] has returned.
type Monitor struct {
	// Kubernetes is nil without access to it. Records is required with it.
	Kubernetes Kubernetes
	Records    Records
	Checks     validation.Checks
	// ReadOnly is for a caller that only asks what would be done. Nothing is saved then.
	ReadOnly bool

	nodes    map[string]kube.Node
	nodesErr error
	pods     []kube.Pod

	mu sync.Mutex
	// tracker is nil without access to Kubernetes, and if there is an err.
	tracker *validation.Tracker
	// saved is the record as the store has it.
	saved []byte
	// err is why the record could not be read or written. No replacement begins then.
	err error
}

// Observe adds what Kubernetes says to the input. The baseline is on record before it returns.
func (m *Monitor) Observe(ctx context.Context, in validation.Input) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if in.Creates {
		in.Err = errors.New("the cluster has no control plane yet")
	} else {
		m.nodes, m.nodesErr = m.Kubernetes.Nodes(ctx)
		in.Nodes = m.nodes
		in.Err = m.nodesErr
	}
	if m.Records == nil {
		m.err = errors.New("there is no store for the record of a rollout")
		return
	}
	store := context.WithoutCancel(ctx) // Kubernetes may have used up the time
	record, err := m.Records.Load(store)
	if m.err = err; err != nil || m.ReadOnly && !record.Active {
		return
	}
	m.ReadWorkloads(ctx, &in, record)
	m.pods = in.Pods
	m.saved, _ = json.Marshal(record) // plain values; the worst outcome is a needless write
	if m.tracker = validation.Observe(record, in); !m.ReadOnly {
		m.save(store)
	}
}

// Nodes returns the nodes as [Monitor.Observe] saw them, or why they are unknown. Both are nil if Kubernetes was not asked.
func (m *Monitor) Nodes() (map[string]kube.Node, error) { return m.nodes, m.nodesErr }

// Pods returns the pods as [Monitor.Observe] saw them; nil if it did not list them.
func (m *Monitor) Pods() []kube.Pod { return m.pods }

// ReadWorkloads adds pods, addons and the results of checks to the input.
func (m *Monitor) ReadWorkloads(ctx context.Context, in *validation.Input, record validation.Record) {
	if in.Err != nil {
		return
	}
	if in.Pods, in.Err = m.Kubernetes.Pods(ctx); in.Err != nil {
		return
	}
	if record.NeedsAddons(*in) {
		in.InstalledAddons, in.AddonsErr = m.Kubernetes.InstalledAddons(ctx)
	}
	if m.Checks.Evaluate != nil && in.Proceeds {
		in.Checks = m.Checks.Evaluate(ctx)
	}
}

// save gives up the tracker if that fails: what is decided must not rest on something that is forgotten. The caller holds m.mu,
// or is alone.
func (m *Monitor) save(ctx context.Context) {
	data, err := json.Marshal(m.tracker.Record)
	if err == nil && !bytes.Equal(data, m.saved) {
		err = m.Records.Save(ctx, m.tracker.Record)
	}
	if m.saved, m.err = data, err; err != nil {
		m.tracker = nil
	}
}

// Suspend is [validation.Tracker.Suspend]. The restarted time limits are on record before it returns.
func (m *Monitor) Suspend(ctx context.Context) {
	if m.tracker == nil {
		return
	}
	if m.tracker.Suspend(errors.New(condition.Of(condition.EtcdReadOnly).String())); !m.ReadOnly {
		m.save(ctx)
	}
}

func (m *Monitor) storeError() condition.Condition {
	if m.err == nil {
		return condition.Condition{}
	}
	return condition.Of(condition.StateUnreadable, "why", awsapi.Explain(m.err))
}

// MayReplace is [validation.Tracker.MayReplace].
func (m *Monitor) MayReplace(group topology.Ref, instance string, drains bool) condition.Condition {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracker == nil {
		return m.storeError()
	}
	return m.tracker.MayReplace(group, instance, drains)
}

// RecordDrain stores what runs on a node before its first pod is evicted. It returns a [*condition.WaitError] if that fails.
func (m *Monitor) RecordDrain(ctx context.Context, node kube.Node) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracker == nil || node.Name == "" || !node.Draining.IsZero() {
		return nil
	}
	m.tracker.RecordDrain(node.Instance)
	m.save(ctx)
	return condition.WaitIdle(m.storeError())
}

// Update calls a method of the tracker, and stores what it has changed in the record. It returns a [*condition.WaitError]
// if the method returns a condition, or the record cannot be stored. Without access to Kubernetes it does nothing.
func (m *Monitor) Update(ctx context.Context, method func(*validation.Tracker) condition.Condition) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var wait condition.Condition
	if m.tracker != nil {
		wait = method(m.tracker)
		m.save(ctx)
	}
	if m.err != nil {
		wait = m.storeError()
	}
	return condition.WaitIdle(wait)
}

// Health is what repairs need to know of a group.
func (m *Monitor) Health(group topology.Ref) repair.Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tracker
	if t == nil {
		return repair.Health{Unproven: m.err != nil}
	}
	overdue := t.Overdue(group)
	halt := t.HaltCause(group)
	return repair.Health{
		Unproven: !t.IsGroupValidated(group), Overdue: overdue.Text, Instance: overdue.Instance, Since: overdue.Since,
		HaltCause: halt.Long(), RollsBack: halt.Exists() && (halt.Instance == "" || !t.IsHealthy(halt.Instance)),
	}
}

// ChangedAddons are those of the rollout's record.
func (m *Monitor) ChangedAddons() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracker == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(m.tracker.Record.Addons))
}

// IsValidated is [validation.Tracker.IsValidated].
func (m *Monitor) IsValidated(instance string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tracker == nil || m.tracker.IsValidated(instance)
}

// ExplainWait adds to a wait for a group's budget what its new instances lack.
func (m *Monitor) ExplainWait(group topology.Ref, wait condition.Condition) condition.Condition {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracker == nil || wait.Code != condition.CanaryFirst && wait.Code != condition.PaceWaits {
		return wait
	}
	switch why := m.tracker.AwaitNewInstances(group); {
	case why.Who.Person(), m.tracker.HasFailingPod(group): // as a suffix, a commit status would cut it off
		return why
	case why.Code != "":
		return wait.Suffix(": "+why.String()).Lasting(why.Since, why.Until)
	}
	return wait
}

// Waits is [validation.Tracker.Waits]. It is called when no step runs, and so is what follows.
func (m *Monitor) Waits() []condition.Condition {
	switch {
	case m.err != nil:
		return []condition.Condition{m.storeError()}
	case m.tracker == nil:
		return nil
	}
	return m.tracker.Waits()
}

// IsTracking reports whether the cluster was compared with a record.
func (m *Monitor) IsTracking() bool { return m.tracker != nil }

// Summarize is [validation.Tracker.Summarize]; zero unless [Monitor.IsTracking].
func (m *Monitor) Summarize() validation.Summary {
	if m.tracker == nil {
		return validation.Summary{}
	}
	return m.tracker.Summarize()
}

// FinishRollout ends the rollout on record, if there is one. It returns what to wait for if that could not be saved.
func (m *Monitor) FinishRollout(ctx context.Context) []condition.Condition {
	if m.Kubernetes == nil && m.Records != nil {
		// A rollout that ends unobserved leaves no baseline, or access to Kubernetes would revive it weeks later. If this
		// fails, the next reconcile does it.
		_ = m.Records.Save(ctx, validation.Record{})
	}
	if m.tracker == nil || !m.tracker.Record.Active {
		return nil
	}
	m.tracker.Finish()
	m.save(ctx)
	return m.Waits()
}
