package controlplane

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

type kubernetes = Nodes // an alias, because an embedded field named Nodes would hide the method Nodes

// fixedReadiness is a fake Kubernetes that reports the same readiness for every API server.
type fixedReadiness struct {
	kubernetes
	readiness kube.Readiness
}

func (f fixedReadiness) Readiness(context.Context, string) kube.Readiness { return f.readiness }

// fixedStatusChecks is a fake EC2 whose status checks all have the same result.
type fixedStatusChecks struct {
	Reader
	checks statusCheckResult
}

type statusCheckResult int

const (
	statusDenied statusCheckResult = iota
	statusPassed
	statusImpaired
)

func (c fixedStatusChecks) Impaired(context.Context, string) (bool, error) {
	if c.checks == statusDenied {
		return false, errors.New("denied")
	}
	return c.checks == statusImpaired, nil
}

// In every case, member b of etcd main does not respond. The cases differ in the results of the other health checks.
func TestNodeIsBrokenIfTwoChecksFailAndNoneSucceeds(t *testing.T) {
	const healthy, unhealthy = TargetHealthy, TargetUnhealthy
	ready, failing := kube.Readiness{Known: true, Ready: true}, kube.Readiness{Known: true, Reason: "its API server is not ready: etcd"}
	node := func(ready bool) map[string]kube.Node { return map[string]kube.Node{"i-b": {Name: "b", Ready: ready}} }
	for name, c := range map[string]struct {
		target     TargetState
		nodes      map[string]kube.Node
		kubeErr    string // the error from Kubernetes
		api        kube.Readiness
		checks     statusCheckResult
		detached   bool
		wantBroken bool
		wantReason string // part of the reason of one health check
	}{
		"nobody else can be asked":                     {wantReason: "there is no access to Kubernetes"},
		"Kubernetes is away, too":                      {nodes: node(false), kubeErr: "Kubernetes does not answer", wantReason: "Kubernetes does not answer"},
		"its API server may not be asked":              {nodes: map[string]kube.Node{}, kubeErr: "", api: kube.Readiness{Reason: "it takes get on pods/proxy"}, wantBroken: true, wantReason: "it takes get on pods/proxy"},
		"its load balancer finds it well":              {target: healthy, nodes: node(false), wantReason: "it is healthy at target-group/api"},
		"its load balancer misses it, too":             {target: unhealthy, wantBroken: true},
		"but its node is ready":                        {target: unhealthy, nodes: node(true), wantReason: "its node is ready"},
		"its node is not ready, either":                {nodes: node(false), wantBroken: true},
		"but its API server is ready":                  {target: unhealthy, nodes: node(false), api: ready, wantReason: "its API server is ready"},
		"its API server is not":                        {nodes: node(false), api: failing, wantBroken: true, wantReason: "not ready: etcd"},
		"a load balancer that has not asked it yet":    {target: "initial"},
		"EC2 cannot reach it":                          {checks: statusImpaired, wantBroken: true, wantReason: "status checks fail"},
		"that EC2 reaches it says nothing for it":      {target: unhealthy, checks: statusPassed, wantBroken: true},
		"EC2 cannot reach it, and its node is ready":   {checks: statusImpaired, nodes: node(true), wantReason: "its node is ready"},
		"EC2 cannot reach it, and clients can":         {checks: statusImpaired, target: healthy, wantReason: "it is healthy at"},
		"it does not have its volume":                  {detached: true, wantBroken: true, wantReason: "is not attached"},
		"it does not have it, and yet clients get on?": {target: healthy, detached: true, wantReason: "it is healthy at"},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthyStatus("1a", "1b", "1c").withHealth(1, "b", quorum.Unhealthy)
			s.Etcd[1].Unresponsive["b"] = true
			b, api := &s.Nodes[1], topology.Ref{Kind: topology.KindTargetGroup, Name: "api"}
			b.Instance, b.wanted.TargetGroups = "i-b", []topology.Ref{api}
			s.kubeNodes, s.kubeError, s.facts.Targets[api] = c.nodes, c.kubeErr, map[string]TargetState{"i-b": c.target}
			if c.detached {
				b.volumeProblems = []condition.Condition{reasonWithText("volume/b is not attached")}
			}
			o := Observer{Reader: fixedStatusChecks{checks: c.checks}}
			if c.nodes != nil {
				b.kubeProblem = s.checkKubeNode("i-b")
				o.Nodes = fixedReadiness{readiness: c.api}
			}
			o.collectHealthChecks(t.Context(), s)
			s.addEtcdChecks()

			var reasons []string
			for _, check := range s.Nodes[1].healthChecks {
				reasons = append(reasons, check.Name+": "+check.Reason)
			}
			if got := repair.IsConfirmedBroken(s.Nodes[1].healthChecks); got != c.wantBroken || !strings.Contains(strings.Join(reasons, "\n"), c.wantReason) {
				t.Errorf("IsConfirmedBroken() = %v; this result or a reason is unexpected:\n%s", got, strings.Join(reasons, "\n"))
			}
			want := quorum.Unknown
			if c.wantBroken {
				want = quorum.Unhealthy
			}
			if got := s.Etcd[1].Members[1]; got.Health != want || (want == quorum.Unknown) != strings.Contains(s.Etcd[1].Reasons["b"], "own connection") {
				t.Errorf("member %s is %s: %s; want unhealthy if confirmed broken, and otherwise unknown", got.Name, got.Health, s.Etcd[1].Reasons["b"])
			}
		})
	}
}

func TestRespondingUnhealthyMemberIsNotReportedAsUnknown(t *testing.T) {
	s := healthyStatus("1a", "1b", "1c").withHealth(1, "b", quorum.Unhealthy)
	b := &s.Nodes[1]
	b.Instance = "i-b"
	Observer{Reader: fixedStatusChecks{checks: statusPassed}}.collectHealthChecks(t.Context(), s)
	s.addEtcdChecks()
	if got := s.Etcd[1].Members[1]; got.Health != quorum.Unhealthy || repair.IsConfirmedBroken(b.healthChecks) {
		t.Errorf("member %s is %s, confirmed broken = %v; want unhealthy and false", got.Name, got.Health, repair.IsConfirmedBroken(b.healthChecks))
	}
}

// The rollout deregistered the instance from its load balancer, which was the only check that could confirm the etcd check.
func TestRolloutWithoutKubernetesTerminatesADeadDeregisteredNode(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.zones["a"].dead = true
	_ = s.reconcile(s.version, s.configureRun, func(r *Run) { r.Nodes, r.Reader = nil, fixedStatusChecks{s, statusPassed} })
	s.wantTerminated("i-1a")
}

func TestDeregisteredNodeIsKeptWhileAnotherHealthCheckExists(t *testing.T) {
	unresponsive := func(r *etcdclient.Report) { r.Members[0].Health, r.Unresponsive["a"] = quorum.Unhealthy, true }
	for name, other := range map[string]faults{
		"its node is ready":          {},
		"Kubernetes does not answer": {failingCalls: []string{"Nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.blockMidDrain()
			s.faults = other
			s.etcd = unresponsive
			_ = s.runMinutes(30)
			s.wantTerminated()
		})
	}
}

// fixedTargetHealth is a fake AWS whose load balancers report the given target states.
type fixedTargetHealth struct {
	fixedStatusChecks
	targets map[topology.Ref]map[string]TargetState
}

func (f fixedTargetHealth) Facts(context.Context, []string, []topology.Ref, []topology.Ref) (Facts, error) {
	return Facts{Targets: f.targets}, nil
}

func TestUnjoinedWorkerIsNotBrokenIfALoadBalancerReportsHealthy(t *testing.T) {
	web, api := topology.Ref{Kind: topology.KindTargetGroup, Name: "web"}, topology.Ref{Kind: topology.KindTargetGroup, Name: "api"}
	for name, c := range map[string]struct {
		web, api   TargetState
		checks     statusCheckResult
		wantBroken bool
	}{
		"unhealthy at both":          {TargetUnhealthy, TargetUnhealthy, statusPassed, true},
		"healthy at one":             {TargetUnhealthy, TargetHealthy, statusPassed, false},
		"healthy, whatever EC2 says": {TargetHealthy, TargetHealthy, statusImpaired, false},
		"unknown to all":             {"", "", statusDenied, false},
	} {
		o := Observer{Reader: fixedTargetHealth{fixedStatusChecks{checks: c.checks}, map[topology.Ref]map[string]TargetState{web: {"i-1": c.web}, api: {"i-1": c.api}}}}
		all, err := o.WorkerHealthChecks(t.Context(), topology.AutoScalingGroup{TargetGroups: []topology.Ref{web, api}}, "i-1")
		if err != nil || repair.IsConfirmedBroken(append(all, repair.HealthCheck{Name: "node", Result: repair.Unhealthy})) != c.wantBroken {
			t.Errorf("%s: unexpected result of WorkerHealthChecks(): %+v, error %v", name, all, err)
		}
	}
}
