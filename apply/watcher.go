package apply

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/monitor"
	repairop "github.com/quorate/quorate/apply/operation/repair"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A Watcher observes the control plane in the same way as the quorum gate, the check before a control-plane node is taken out of
// service. It is read-only: its AWS clients need no callback that approves writes, and without one they reject every mutating
// call.
type Watcher struct {
	rolling map[topology.Ref]topology.RollingUpdate
	cfg     Config
	etcd    controlplane.Etcd
}

// WatchConfig configures a [Watcher].
type WatchConfig struct {
	Clients awsapi.Clients
	Cluster string
	// Etcd is nil if the caller cannot reach the etcd members. Their health is then unknown.
	Etcd controlplane.Etcd
	// Nodes is the cluster's Kubernetes API, which is only read. It is nil without access to Kubernetes.
	Nodes Nodes
	// Records stores the record of the latest rollout. It is only read.
	Records monitor.Records
	// Rolling has the rolling update settings of each group. The gate allows the removal of a cluster's only control-plane
	// node if they allow downtime.
	Rolling map[topology.Ref]topology.RollingUpdate
	// Now returns the current time. If nil, AWS's clock is used.
	Now func() time.Time
}

// NewWatcher returns a Watcher. It makes no API call.
func NewWatcher(c WatchConfig) Watcher {
	if c.Now == nil {
		c.Now = awsapi.Now
	}
	return Watcher{rolling: c.Rolling, etcd: c.Etcd, cfg: Config{Clients: c.Clients, Cluster: c.Cluster, Nodes: c.Nodes, Records: c.Records, Now: c.Now}}
}

// newScope returns the shared state of a reconcile in read-only mode, without clients that could change the control plane.
func (w Watcher) newScope(in Input) *scope.Scope {
	s := scope.New(w.cfg, in, scope.Advise)
	s.ControlPlane.Etcd = w.etcd
	return s
}

// Observe returns the status of the control plane. It makes four describe calls to AWS, plus one for each load balancer of the
// control plane, and queries every etcd member twice.
func (w Watcher) Observe(ctx context.Context, want topology.Topology, ids topology.Bindings) (controlplane.Status, error) {
	return w.newScope(Input{Observed: Observed{Bindings: ids}, Target: Target{Rolling: w.rolling}}).ControlPlane.Observe(ctx, want)
}

// Refresh probes Kubernetes and etcd again, and reuses the AWS data of the last status. It makes no request to AWS.
func (w Watcher) Refresh(ctx context.Context, last controlplane.Status) controlplane.Status {
	var nodes map[string]kube.Node
	var err error
	if w.cfg.Nodes != nil {
		nodes, err = w.cfg.Nodes.Nodes(ctx)
	}
	return controlplane.Observer{Etcd: w.etcd, Now: w.cfg.Now}.Refresh(ctx, last, nodes, err)
}

// HasKubernetes reports whether there are credentials for the cluster's API.
func (w Watcher) HasKubernetes() bool { return w.cfg.Nodes != nil }

// ListPods lists the pods in the given namespaces, or in all namespaces if none is given. Call it only if
// [Watcher.HasKubernetes] is true.
func (w Watcher) ListPods(ctx context.Context, namespaces ...string) (pods []kube.Pod, _ error) {
	ctx, cancel := context.WithTimeout(ctx, monitor.Timeout)
	defer cancel()
	api, canListByNamespace := w.cfg.Nodes.(*kube.Cluster)
	if len(namespaces) == 0 || !canListByNamespace {
		return w.cfg.Nodes.Pods(ctx)
	}
	for _, namespace := range namespaces {
		listed, err := api.PodsIn(ctx, namespace)
		if err != nil {
			return nil, err
		}
		pods = append(pods, listed...)
	}
	return pods, nil
}

// ListCriticalWorkloads is like [Watcher.ListPods] for the controllers of system-critical pods.
func (w Watcher) ListCriticalWorkloads(ctx context.Context, namespaces ...string) (workloads []kube.Workload, _ error) {
	ctx, cancel := context.WithTimeout(ctx, monitor.Timeout)
	defer cancel()
	if len(namespaces) == 0 {
		return w.cfg.Nodes.CriticalWorkloads(ctx, "")
	}
	for _, namespace := range namespaces {
		listed, err := w.cfg.Nodes.CriticalWorkloads(ctx, namespace)
		if err != nil {
			return nil, fmt.Errorf("namespace %s: %w", namespace, err)
		}
		workloads = append(workloads, listed...)
	}
	return workloads, nil
}

// HaltedRemoval returns what a user must confirm to resume a removal of workers that has halted because their pods may have
// nowhere to run. halted is false if no removal has halted.
func (w Watcher) HaltedRemoval(ctx context.Context, confirmations confirm.Scope) (request confirm.Request, halted bool, err error) {
	if w.cfg.Records == nil {
		return request, false, nil
	}
	record, err := w.cfg.Records.Load(ctx)
	request, halted = record.Removal.ConfirmationRequest(confirmations)
	return request, halted, err
}

// LastLaunch returns the Auto Scaling group's latest attempt to launch an instance.
func (w Watcher) LastLaunch(ctx context.Context, group string) (repair.Launch, error) {
	return w.newScope(Input{}).Resources.Groups.LastLaunch(ctx, group)
}

// Advise observes the control plane, and returns what is wrong with the cluster's groups and what the next run would do about
// it. It changes nothing, and makes the same describe calls as [Applier.Run] makes before its first step. If a group cannot be
// observed, its advice is to wait, with the error as the reason.
//
// in is the input that the run would get. Its plan must not delete the cluster.
func (w Watcher) Advise(ctx context.Context, in Input) (controlplane.Status, []repair.Advice, error) {
	s := w.newScope(in)
	if !s.HasControlPlane() {
		return controlplane.Status{At: s.Now()}, nil, nil
	}
	var validating sync.WaitGroup
	validating.Go(func() { s.ObserveHealth(ctx) })
	status, err := s.ControlPlane.ObserveNow(ctx)
	validating.Wait()
	if err != nil {
		return controlplane.Status{}, nil, err
	}
	if status.ReadOnly() {
		s.Health.Suspend(ctx)
	}
	advice := collectAdvice(s.ControlPlane.DecideRepairs(ctx, status))
	advice = append(advice, collectAdvice(repairop.Operation{Scope: s}.DecideWorkerRepairs(ctx, status.Ready()))...)
	if s.Health.IsTracking() && len(advice) == 0 && status.Ready() {
		for _, wait := range s.Health.WaitReasons() {
			// GroupShort is reported separately, and Validating is not a fault.
			if wait.Code != condition.GroupShort && wait.Code != condition.Validating {
				advice = append(advice, repair.Advice{Verb: repair.Wait, Reason: wait})
			}
		}
	}
	for _, report := range status.Etcd {
		if len(report.NoSpace) > 0 {
			advice = append(advice, repair.Advice{Verb: repair.Wait, Reason: in.Maintenance.DiagnoseNoSpace(report)})
		}
	}
	return status, advice, nil
}

// collectAdvice returns the advice of the repair decisions that a real run would report: all except empty advice and the removal
// of obsolete tags. It clears the time span of a problem that is not recorded on its group yet, because its start is unknown.
func collectAdvice(decisions iter.Seq[controlplane.RepairDecision]) []repair.Advice {
	var all []repair.Advice
	for decision := range decisions {
		if decision.Err != nil {
			decision.Advice.Reason = decision.Advice.Reason.Suffix(": " + ReasonOf(decision.Err).String())
		}
		if decision.Advice.Verb == repair.RecordUnhealthy {
			decision.Advice.Reason = decision.Advice.Reason.WithPeriod(time.Time{}, time.Time{})
		}
		if !decision.Advice.IsEmpty() && decision.Advice.Verb != repair.ClearMarks {
			all = append(all, decision.Advice)
		}
	}
	return all
}
