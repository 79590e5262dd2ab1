package apply

import (
	"context"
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

// A Watcher sees the control plane as the gate does, and can change nothing: its clients need no guard, and without one they
// refuse every changing call.
type Watcher struct {
	rolling map[topology.Ref]topology.RollingUpdate
	cfg     Config
	etcd    controlplane.Etcd
}

// WatchConfig is what a [Watcher] works with.
type WatchConfig struct {
	Clients awsapi.Clients
	Cluster string
	// Etcd is nil for who cannot reach the members; all of them are unknown then.
	Etcd controlplane.Etcd
	// Nodes is the cluster's Kubernetes API, which is only read; nil without
	// access to it.
	Nodes Nodes
	// Records are only read.
	Records monitor.Records
	// Rolling is the pace of each group; the gate lets an only control-plane node go if that allows downtime.
	Rolling map[topology.Ref]topology.RollingUpdate
	// Now is the time; nil means AWS's clock.
	Now func() time.Time
}

// NewWatcher makes a Watcher. It makes no call.
func NewWatcher(c WatchConfig) Watcher {
	if c.Now == nil {
		c.Now = awsapi.Now
	}
	return Watcher{rolling: c.Rolling, etcd: c.Etcd, cfg: Config{Clients: c.Clients, Cluster: c.Cluster, Nodes: c.Nodes, Records: c.Records, Now: c.Now}}
}

// newScope has nothing that could change the control plane.
func (w Watcher) newScope(in Input) *scope.Scope {
	s := scope.New(w.cfg, in, scope.Advise)
	s.ControlPlane.Etcd = w.etcd
	return s
}

// Observe checks the control plane: by four describing calls, and one for each load balancer in front of it; and it asks every
// etcd member twice.
func (w Watcher) Observe(ctx context.Context, want topology.Topology, ids topology.Bindings) (controlplane.Status, error) {
	return w.newScope(Input{Observed: Observed{Bindings: ids}, Target: Target{Rolling: w.rolling}}).ControlPlane.Observe(ctx, want)
}

// Refresh probes Kubernetes and etcd again, and takes AWS's part from the last status. It makes no request to AWS.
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

// ListPods lists the pods of the namespaces, or of all if none is given. It needs [Watcher.HasKubernetes].
func (w Watcher) ListPods(ctx context.Context, namespaces ...string) (pods []kube.Pod, _ error) {
	ctx, cancel := context.WithTimeout(ctx, monitor.Timeout)
	defer cancel()
	api, hasNamespaces := w.cfg.Nodes.(*kube.Cluster)
	if len(namespaces) == 0 || !hasNamespaces {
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

// HaltedRemoval returns the confirmation that lets a halted removal of nodes go on. halted is false if there is none.
func (w Watcher) HaltedRemoval(ctx context.Context, confirmations confirm.Scope) (request confirm.Request, halted bool, err error) {
	if w.cfg.Records == nil {
		return request, false, nil
	}
	record, err := w.cfg.Records.Load(ctx)
	request, halted = record.Removal.Request(confirmations)
	return request, halted, err
}

// LastLaunch is the newest attempt of a group to launch an instance.
func (w Watcher) LastLaunch(ctx context.Context, group string) (repair.Launch, error) {
	return w.newScope(Input{}).Resources.Groups.LastLaunch(ctx, group)
}

// Advise checks the control plane, and says what is wrong with the groups of the cluster and what the next run would do about
// it. It does nothing: the calls are describing ones, and as many as those of [Applier.Run] before its first step. What cannot
// be found out about one group is an advice to wait, with the reason. The input is that of the run, of a plan that does not end
// the cluster.
func (w Watcher) Advise(ctx context.Context, in Input) (controlplane.Status, []repair.Advice, error) {
	s := w.newScope(in)
	if !s.HasControlPlane() {
		return controlplane.Status{At: s.Now()}, nil, nil
	}
	var validating sync.WaitGroup
	validating.Go(func() { s.ObserveHealth(ctx) })
	seen, err := s.ControlPlane.Check(ctx)
	if validating.Wait(); err != nil {
		return controlplane.Status{}, nil, err
	}
	if seen.ReadOnly() {
		s.Health.Suspend(ctx)
	}
	advice := append(advised(s.ControlPlane.Judge(ctx, seen)), advised(repairop.Operation{Scope: s}.JudgeWorkers(ctx, seen.Ready()))...)
	if s.Health.IsTracking() && len(advice) == 0 && seen.Ready() {
		for _, wait := range s.Health.Waits() {
			if wait.Code != condition.GroupShort && wait.Code != condition.Validating { // the first is told anyway, and the second is no fault
				advice = append(advice, repair.Advice{Verb: repair.Wait, Reason: wait})
			}
		}
	}
	for _, report := range seen.Etcd {
		if len(report.NoSpace) > 0 {
			advice = append(advice, repair.Advice{Verb: repair.Wait, Reason: in.Maintenance.DiagnoseNoSpace(report)})
		}
	}
	return seen, advice, nil
}

// advised leaves out what is not worth reporting, as [controlplane.Run.Follow] does. The start of what has not been
// written down yet is not known.
func advised(judged iter.Seq[controlplane.Judgement]) []repair.Advice {
	var all []repair.Advice
	for j := range judged {
		if j.Err != nil {
			j.Advice.Reason = j.Advice.Reason.Suffix(": " + ReasonOf(j.Err).String())
		}
		if j.Advice.Verb == repair.Notice {
			j.Advice.Reason = j.Advice.Reason.Lasting(time.Time{}, time.Time{})
		}
		if !j.Advice.Nothing() && j.Advice.Verb != repair.Forget {
			all = append(all, j.Advice)
		}
	}
	return all
}
