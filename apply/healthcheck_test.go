package apply

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// fixedReadiness is a client that reports the same readiness for every API server.
type fixedReadiness struct {
	Kubernetes
	readiness kube.Readiness
}

func (f fixedReadiness) Readiness(context.Context, string) kube.Readiness { return f.readiness }

// fixedStatusChecks is a fake EC2 whose status checks all have the same result.
type fixedStatusChecks struct {
	actual.Reader
	checks statusCheckResult
}

type statusCheckResult int

const (
	statusDenied statusCheckResult = iota
	statusPassed
	statusImpaired
)

// In every case, member b of etcd main does not respond. The cases differ in the results of the other health checks.
func TestNodeIsBrokenIfTwoChecksFailAndNoneSucceeds(t *testing.T) {
	const healthy, unhealthy = actual.TargetHealthy, actual.TargetUnhealthy
	ready, failing := kube.Readiness{Known: true, Ready: true}, kube.Readiness{Known: true, Reason: "its API server is not ready: etcd"}
	readyNode := &kubernetesFaults{}
	silentNode := &kubernetesFaults{silentKubelet: "i-2b"}
	noNode := &kubernetesFaults{missingNode: "i-2b"}
	for name, c := range map[string]struct {
		target     actual.TargetState
		nodes      *kubernetesFaults // nil without access to Kubernetes
		kubeErr    string            // the error from Kubernetes
		api        kube.Readiness
		checks     statusCheckResult
		detached   bool
		wantBroken bool
		wantReason string // part of the reason of one health check
	}{
		"nobody else can be asked":                     {wantReason: "there is no access to Kubernetes"},
		"Kubernetes is away, too":                      {nodes: silentNode, kubeErr: "Kubernetes does not answer", wantReason: "Kubernetes does not answer"},
		"its API server may not be asked":              {nodes: noNode, kubeErr: "", api: kube.Readiness{Reason: "it takes get on pods/proxy"}, wantBroken: true, wantReason: "it takes get on pods/proxy"},
		"its load balancer finds it well":              {target: healthy, nodes: silentNode, wantReason: "it is healthy at target-group/api"},
		"its load balancer misses it, too":             {target: unhealthy, wantBroken: true},
		"but its node is ready":                        {target: unhealthy, nodes: readyNode, wantReason: "its node is ready"},
		"its node is not ready, either":                {nodes: silentNode, wantBroken: true},
		"but its API server is ready":                  {target: unhealthy, nodes: silentNode, api: ready, wantReason: "its API server is ready"},
		"its API server is not":                        {nodes: silentNode, api: failing, wantBroken: true, wantReason: "not ready: etcd"},
		"a load balancer that has not asked it yet":    {target: "initial"},
		"EC2 cannot reach it":                          {checks: statusImpaired, wantBroken: true, wantReason: "status checks fail"},
		"that EC2 reaches it says nothing for it":      {target: unhealthy, checks: statusPassed, wantBroken: true},
		"EC2 cannot reach it, and its node is ready":   {checks: statusImpaired, nodes: readyNode, wantReason: "its node is ready"},
		"EC2 cannot reach it, and clients can":         {checks: statusImpaired, target: healthy, wantReason: "it is healthy at"},
		"it does not have its volume":                  {detached: true, wantBroken: true, wantReason: "is not attached"},
		"it does not have it, and yet clients get on?": {target: healthy, detached: true, wantReason: "it is healthy at"},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := newScenario(t, "1")
			cluster.etcd = func(r *etcdstatus.Report) { r.Members[1].Health, r.Unresponsive["b"] = topology.MemberUnhealthy, true }
			cluster.aws = func(f *actual.Resources) {
				f.Targets[api]["i-2b"] = c.target
				if c.detached {
					f.Volumes[mainVolume("b")] = actual.Volume{ID: "vol-bmain"}
				}
			}
			if c.kubeErr != "" {
				cluster.failingCalls = []string{"Nodes"}
			}
			r := cluster.nextRun()
			r.reader, r.cfg.Kubernetes = fixedStatusChecks{cluster, c.checks}, nil
			if c.nodes != nil {
				cluster.kubernetesFaults = *c.nodes
				r.cfg.Kubernetes = fixedReadiness{cluster.client, c.api}
			}
			s := cluster.status(r)
			if r.ControlPlane.Reports[1].Members[1].Health != topology.MemberUnhealthy {
				t.Error("judging the observation has changed it")
			}

			var reasons []string
			for _, check := range s.Nodes[1].Checks {
				reasons = append(reasons, check.Name+": "+check.Reason)
			}
			if got := health.IsConfirmedBroken(s.Nodes[1].Checks); got != c.wantBroken || !strings.Contains(strings.Join(reasons, "\n"), c.wantReason) {
				t.Errorf("IsConfirmedBroken() = %v; this result or a reason is unexpected:\n%s", got, strings.Join(reasons, "\n"))
			}
			want := topology.MemberUnknown
			if c.wantBroken {
				want = topology.MemberUnhealthy
			}
			if got := s.Etcd[1].Members[1]; got.Health != want || (want == topology.MemberUnknown) != strings.Contains(s.Etcd[1].Reasons["b"], "own connection") {
				t.Errorf("member %s is %s: %s; want unhealthy if confirmed broken, and otherwise unknown", got.Name, got.Health, s.Etcd[1].Reasons["b"])
			}
		})
	}
}

// The rollout deregistered the instance from its load balancer, which was the only check that could confirm the etcd check.
func TestRolloutWithoutKubernetesTerminatesADeadDeregisteredNode(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.zones["a"].dead = true
	_ = s.reconcile(s.version, s.configureRun, func(r *run) { r.cfg.Kubernetes, r.reader = nil, fixedStatusChecks{s, statusPassed} })
	s.wantTerminated("i-1a")
}

// silence makes a member stop answering for as long as its zone has the old instance.
func (s *scenario) silence(etcd, letter string) {
	s.etcd = func(r *etcdstatus.Report) {
		if r.Name == etcd && s.zones[letter].version == "1" {
			setMemberHealth(etcd, letter, topology.MemberUnhealthy)(r)
			r.Unresponsive[letter] = true
		}
	}
}

func TestASilentMemberDoesNotExcuseTheDrain(t *testing.T) {
	s := newScenario(t, "2")
	s.blockMidDrain()
	s.faults = faults{failingCalls: []string{"Nodes"}}
	s.silence("main", "a")

	_ = s.runMinutes(30)
	s.wantTerminated()

	s.failingCalls = nil
	s.runUntil(s.anyTerminated)
	s.wantTerminated("i-1a")
}

// Only etcd misses the member, as when its disk is full. The leader is in zone c.
func TestARollTakesTheNodeWithASilentMemberFirst(t *testing.T) {
	for name, c := range map[string]struct {
		etcd, silentKubelet string
	}{
		"of events":                       {etcd: "events"},
		"of main":                         {etcd: "main"},
		"before a node that is not Ready": {etcd: "events", silentKubelet: "i-1a"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, "2")
			s.silence(c.etcd, "b")
			s.silentKubelet = c.silentKubelet
			s.runUntil(s.anyTerminated)

			s.silentKubelet = ""
			s.runUntil(s.convergedTo("2"))
			s.wantTerminated("i-2b", "i-1a", "i-3c")
		})
	}
}

func TestAnUnreachableLeaderStaysWhileItsNodeIsReady(t *testing.T) {
	s := newScenario(t, "2")
	s.silence("main", "c")

	if reason := condition.WaitReason(s.runMinutes(30)); !reason.Is(condition.EtcdLeaderUnreachable) {
		t.Errorf("wait reason = %s, want EtcdLeaderUnreachable", reason)
	}
	s.wantInService(zoneLetters...)

	s.faults = faults{}
	s.runUntil(s.convergedTo("2"))
}

func TestALeaderBehindADeadKubeletGoesWithoutATransfer(t *testing.T) {
	s := newScenario(t, "2")
	s.silence("main", "c")
	s.silentKubelet = "i-3c"
	s.failingCalls = []string{"TransferLeadership"}

	s.runUntil(s.anyTerminated)
	s.wantTerminated("i-3c")

	// Both steps need the kubelet. No other may be skipped.
	if want := []string{"i-3c ends with its pods", "i-3c ends and leads"}; !slices.Equal(s.violations, want) {
		t.Errorf("skipped steps: %q, want %q", s.violations, want)
	}
	s.violations = nil
}

func (c fixedStatusChecks) StatusChecks(_ context.Context, ids ...string) map[string]actual.StatusCheck {
	if c.checks == statusDenied {
		return map[string]actual.StatusCheck{ids[0]: {Err: errRefused}}
	}
	return map[string]actual.StatusCheck{ids[0]: {Impaired: c.checks == statusImpaired}}
}
