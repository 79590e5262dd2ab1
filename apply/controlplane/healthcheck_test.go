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

type kubernetes = Nodes // by another name, for a field would hide the method

// judged is a Kubernetes whose API servers are all as ready as this.
type judged struct {
	kubernetes
	says kube.Readiness
}

func (j judged) Readiness(context.Context, string) kube.Readiness { return j.says }

// checked is an EC2 whose status checks all end like this.
type checked struct {
	Reader
	checks checks
}

type checks int

const (
	denied checks = iota
	passed
	impaired
)

func (c checked) Impaired(context.Context, string) (bool, error) {
	if c.checks == denied {
		return false, errors.New("denied")
	}
	return c.checks == impaired, nil
}

// TestAControlPlaneNodeIsBrokenOnTheWordOfTwoAndAgainstNone has a control-plane node of whose member b of main nothing is heard.
func TestAControlPlaneNodeIsBrokenOnTheWordOfTwoAndAgainstNone(t *testing.T) {
	const healthy, unhealthy = TargetHealthy, TargetUnhealthy
	ready, failing := kube.Readiness{Known: true, Ready: true}, kube.Readiness{Known: true, Reason: "its API server is not ready: etcd"}
	node := func(ready bool) map[string]kube.Node { return map[string]kube.Node{"i-b": {Name: "b", Ready: ready}} }
	for name, c := range map[string]struct {
		target    TargetState
		nodes     map[string]kube.Node
		silent    string // Kubernetes
		api       kube.Readiness
		checks    checks
		detached  bool
		condemned bool
		why       string // of some witness
	}{
		"nobody else can be asked":                     {why: "there is no access to Kubernetes"},
		"Kubernetes is away, too":                      {nodes: node(false), silent: "Kubernetes does not answer", why: "Kubernetes does not answer"},
		"its API server may not be asked":              {nodes: map[string]kube.Node{}, silent: "", api: kube.Readiness{Reason: "it takes get on pods/proxy"}, condemned: true, why: "it takes get on pods/proxy"},
		"its load balancer finds it well":              {target: healthy, nodes: node(false), why: "it is healthy at target-group/api"},
		"its load balancer misses it, too":             {target: unhealthy, condemned: true},
		"but its node is ready":                        {target: unhealthy, nodes: node(true), why: "its node is ready"},
		"its node is not ready, either":                {nodes: node(false), condemned: true},
		"but its API server is ready":                  {target: unhealthy, nodes: node(false), api: ready, why: "its API server is ready"},
		"its API server is not":                        {nodes: node(false), api: failing, condemned: true, why: "not ready: etcd"},
		"a load balancer that has not asked it yet":    {target: "initial"},
		"EC2 cannot reach it":                          {checks: impaired, condemned: true, why: "status checks fail"},
		"that EC2 reaches it says nothing for it":      {target: unhealthy, checks: passed, condemned: true},
		"EC2 cannot reach it, and its node is ready":   {checks: impaired, nodes: node(true), why: "its node is ready"},
		"EC2 cannot reach it, and clients can":         {checks: impaired, target: healthy, why: "it is healthy at"},
		"it does not have its volume":                  {detached: true, condemned: true, why: "is not attached"},
		"it does not have it, and yet clients get on?": {target: healthy, detached: true, why: "it is healthy at"},
	} {
		t.Run(name, func(t *testing.T) {
			s := plane("1a", "1b", "1c").being(1, "b", quorum.Unhealthy)
			s.Etcd[1].Unresponsive["b"] = true
			b, api := &s.Nodes[1], topology.Ref{Kind: topology.KindTargetGroup, Name: "api"}
			b.Instance, b.wanted.TargetGroups = "i-b", []topology.Ref{api}
			s.kubeNodes, s.kubeError, s.facts.Targets[api] = c.nodes, c.silent, map[string]TargetState{"i-b": c.target}
			if c.detached {
				b.volumeProblems = []condition.Condition{worded("volume/b is not attached")}
			}
			o := Observer{Reader: checked{checks: c.checks}}
			if c.nodes != nil {
				b.kubeProblem = s.checkKubeNode("i-b")
				o.Nodes = judged{says: c.api}
			}
			o.collectHealthChecks(t.Context(), s)
			s.addEtcdChecks()

			var said []string
			for _, w := range s.Nodes[1].healthChecks {
				said = append(said, w.Name+": "+w.Reason)
			}
			if got := repair.IsConfirmedBroken(s.Nodes[1].healthChecks); got != c.condemned || !strings.Contains(strings.Join(said, "\n"), c.why) {
				t.Errorf("condemned: %v, by\n%s", got, strings.Join(said, "\n"))
			}
			want := quorum.Unknown
			if c.condemned {
				want = quorum.Unhealthy
			}
			if got := s.Etcd[1].Members[1]; got.Health != want || (want == quorum.Unknown) != strings.Contains(s.Etcd[1].Reasons["b"], "own connection") {
				t.Errorf("%s is %s: %s", got.Name, got.Health, s.Etcd[1].Reasons["b"])
			}
		})
	}
}

func TestAMemberThatSpeaksIsNotDoubted(t *testing.T) {
	s := plane("1a", "1b", "1c").being(1, "b", quorum.Unhealthy)
	b := &s.Nodes[1]
	b.Instance = "i-b"
	Observer{Reader: checked{checks: passed}}.collectHealthChecks(t.Context(), s)
	s.addEtcdChecks()
	if got := s.Etcd[1].Members[1]; got.Health != quorum.Unhealthy || repair.IsConfirmedBroken(b.healthChecks) {
		t.Errorf("%s is %s, and its instance is to end: %v", got.Name, got.Health, repair.IsConfirmedBroken(b.healthChecks))
	}
}

// The roll took the instance out of its load balancer, which was the only second witness.
func TestWithoutKubernetesARollEndsANodeThatDiesWhileItIsOutOfService(t *testing.T) {
	s := newScene(t, "2")
	s.halfway()
	s.sites["a"].dead = true
	_ = s.reconcile(s.version, s.wire, func(r *Run) { r.Nodes, r.Reader = nil, checked{s, passed} })
	s.wantEnded("i-1a")
}

func TestANodeThatIsOutOfServiceStaysUnknownWhileAWitnessCanBeAsked(t *testing.T) {
	silent := func(r *etcdclient.Report) { r.Members[0].Health, r.Unresponsive["a"] = quorum.Unhealthy, true }
	for name, other := range map[string]trouble{
		"its node is ready":          {},
		"Kubernetes does not answer": {fails: []string{"Nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, "2")
			s.halfway()
			s.trouble = other
			s.etcd = silent
			_ = s.minutes(30)
			s.wantEnded()
		})
	}
}

// balanced is an AWS whose load balancers say this.
type balanced struct {
	checked
	targets map[topology.Ref]map[string]TargetState
}

func (b balanced) Facts(context.Context, []string, []topology.Ref, []topology.Ref) (Facts, error) {
	return Facts{Targets: b.targets}, nil
}

func TestAWorkerWithoutANodeIsCondemnedByItsLoadBalancersUnlessOneCallsItHealthy(t *testing.T) {
	web, api := topology.Ref{Kind: topology.KindTargetGroup, Name: "web"}, topology.Ref{Kind: topology.KindTargetGroup, Name: "api"}
	for name, c := range map[string]struct {
		web, api  TargetState
		checks    checks
		condemned bool
	}{
		"unhealthy at both":          {TargetUnhealthy, TargetUnhealthy, passed, true},
		"healthy at one":             {TargetUnhealthy, TargetHealthy, passed, false},
		"healthy, whatever EC2 says": {TargetHealthy, TargetHealthy, impaired, false},
		"unknown to all":             {"", "", denied, false},
	} {
		o := Observer{Reader: balanced{checked{checks: c.checks}, map[topology.Ref]map[string]TargetState{web: {"i-1": c.web}, api: {"i-1": c.api}}}}
		all, err := o.WorkerHealthChecks(t.Context(), topology.AutoScalingGroup{TargetGroups: []topology.Ref{web, api}}, "i-1")
		if err != nil || repair.IsConfirmedBroken(append(all, repair.HealthCheck{Name: "node", Result: repair.Unhealthy})) != c.condemned {
			t.Errorf("%s: %+v, %v", name, all, err)
		}
	}
}
