//go:build soak

package reconcile_test

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/topology"
)

// TestMeasureRoll plays the roll of an HA cluster (three control-plane nodes with two kinds of etcd, six workers) in the
// simulated region, at the pace of the service, and measures it in simulated minutes against what nobody could
// do without. A benchmark cannot run in simulated time, so this is a test: run it with -v.
//
//   - boots-min is the sum of the boot times of the control-plane nodes, one after the other, and of the workers behind
//     them: from the moment an instance is ended until its successor serves. Control-plane nodes go one zone at a time, and
//     worker groups stay pinned until the control plane is done, so that neither can be beside the other.
//     Workers go in the rounds that maxSurge allows behind a first instance that shows whether the template works.
//   - bound-min adds for each control-plane node what its load balancers are told to give to open connections
//     (deregistration_delay of the target group).
//   - ratio is that of roll-min to bound-min, and boots-ratio that to boots-min.
func TestMeasureRoll(t *testing.T) {
	for name, surge := range map[string]int{"surge of one": 1, "surge of three": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				boots, drains := leastOf(t, surge)
				p := rolled(t, surge)
				p.table(t.Output())
				roll, bound := p.whole().Minutes(), (boots + drains).Minutes()
				t.Logf("roll-min %.1f, boots-min %.1f, bound-min %.1f, ratio %.2f, boots-ratio %.2f", roll, boots.Minutes(), bound, roll/bound, roll/boots.Minutes())
			})
		})
	}
}

func surging(manifest string, surge int) string {
	return strings.Replace(manifest, "  "+sixNodes, fmt.Sprintf("  rollingUpdate: {maxSurge: %d}\n  %s", surge, sixNodes), 1)
}

// phases are how long it was waited for what.
type phases struct {
	names []string
	took  map[string]time.Duration
}

// phaseOf names what the sentence of a reconcile waits for.
func phaseOf(reason string) string {
	for _, known := range []struct{ words, phase string }{
		{"waiting for a snapshot", "first snapshot of etcd"},
		{"are being drained", "control-plane nodes: connections end"},
		{"control plane", "control-plane nodes: one ends, another boots"},
		{"the first new instance", "workers: the first boots"},
		{"is detached", "workers: the first boots"},
	} {
		if strings.Contains(reason, known.words) {
			return known.phase
		}
	}
	return "workers: the others boot"
}

func (p *phases) add(phase string, took time.Duration) {
	if _, known := p.took[phase]; !known {
		p.names = append(p.names, phase)
	}
	p.took[phase] += took
}

func (p *phases) whole() (sum time.Duration) {
	for _, took := range p.took {
		sum += took
	}
	return sum
}

func (p *phases) table(out io.Writer) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, name := range p.names {
		fmt.Fprintf(t, "%s\t%.1f min\n", name, p.took[name].Minutes())
	}
	fmt.Fprintf(t, "all\t%.1f min\n", p.whole().Minutes())
	_ = t.Flush()
}

// rolled plays the roll, and tells what the service waited for.
func rolled(t *testing.T, surge int) phases {
	n := newScenario(t, surging(sixWorkers, surge))
	n.sim.software = software
	n.commits(surging(wholeSix, surge), "large")
	p := phases{took: map[string]time.Duration{}}
	for {
		before := n.sim.observed
		n.reconcile()
		if n.last.Report.State() == apply.Failed {
			t.Fatal(n.last.Report.Reason())
		}
		took := describing + time.Duration(n.sim.observed-before)*observing
		if n.well() {
			p.add(phaseOf(n.last.Report.Reason()), took)
			return p
		}
		took += betweenPasses
		p.add(phaseOf(n.last.Report.Reason()), took)
		advance(took)
	}
}

// leastOf replaces each control-plane node, and one worker, as somebody would who sees everything at once and waits for
// nothing but instances.
func leastOf(t *testing.T, surge int) (boots, drains time.Duration) {
	n := newScenario(t, sixWorkers)
	n.sim.software = software
	masters := 0
	for _, g := range topology.Of[topology.AutoScalingGroup](n.want.Topology) {
		if g.Role == topology.ControlPlane {
			masters++
			boots += n.replaced(g.Name, func() bool { return n.back(g.Ref()) })
		}
	}
	six := func() bool { return n.readyWorkers() == 6 }
	const workersBehindTheFirst = 5
	rounds := 1 + math.Ceil(workersBehindTheFirst/float64(surge))
	boots += time.Duration(rounds) * n.replaced(workers, six)
	for _, g := range topology.Of[topology.TargetGroup](n.want.Topology) {
		drains += time.Duration(masters*g.DeregistrationDelay) * time.Second
	}
	return boots, drains
}

// replaced ends the first instance of a group, from which clients are gone already, and says how long it took
// until another one does its work.
func (n *scenario) replaced(group string, well func() bool) time.Duration {
	n.Helper()
	instance := n.instanceOf(group)
	n.leaveBalancers(group, instance)
	began := time.Now()
	_, err := n.AutoScaling.TerminateInstanceInAutoScalingGroup(n.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	n.must(err)
	for advance(time.Second); !well(); advance(time.Second) {
		if n.waits(group, instance) {
			n.answer(group, instance)
		}
		if time.Since(began) > time.Hour {
			n.Fatalf("%s is not whole after an hour", group)
		}
	}
	return time.Since(began)
}

func (n *scenario) answer(group, instance string) {
	n.Helper()
	hooks, err := n.AutoScaling.DescribeLifecycleHooks(n.Context(), &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &group})
	n.must(err)
	for _, h := range hooks.LifecycleHooks {
		_, _ = n.AutoScaling.CompleteLifecycleAction(n.Context(), &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: &group, LifecycleHookName: h.LifecycleHookName, InstanceId: &instance, LifecycleActionResult: aws.String("CONTINUE"),
		}) // it may have been answered a second ago
	}
}

func (n *scenario) leaveBalancers(group, instance string) {
	n.Helper()
	for _, arn := range n.group(group).TargetGroupARNs {
		_, err := n.ELB.DeregisterTargets(n.Context(), &elb.DeregisterTargetsInput{TargetGroupArn: &arn, Targets: []elbtypes.TargetDescription{{Id: &instance}}})
		n.must(err)
	}
	advance(time.Minute)
}

// back asks the gate's own eye.
func (n *scenario) back(group topology.Ref) bool {
	n.Helper()
	watcher := apply.NewWatcher(apply.WatchConfig{Clients: n.Clients, Cluster: n.want.Name, Etcd: n.sim, Nodes: n.sim, Now: time.Now})
	seen, err := watcher.Observe(n.Context(), n.want.Topology, n.last.Planned.State.Bindings)
	n.must(err)
	return slices.ContainsFunc(seen.Nodes, func(m controlplane.Node) bool { return m.Group == group && m.Ready() })
}

func (n *scenario) readyWorkers() int {
	n.Helper()
	ready := 0
	nodes, err := n.sim.Nodes(n.Context())
	n.must(err)
	for _, i := range n.group(workers).Instances {
		if i.LifecycleState == "InService" && nodes[aws.ToString(i.InstanceId)].Ready {
			ready++
		}
	}
	return ready
}

// TestMeasureRollCalls replaces three control-plane nodes and six workers, with and without the cache.
func TestMeasureRollCalls(t *testing.T) {
	for _, name := range []string{"cached", "uncached"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				w := newWaiter(t, sixWorkers)
				if name == "uncached" {
					w.life.last = nil
				}
				callsPerMinute, minutes := w.rollAll(wholeSix)
				t.Logf("%.0f calls a minute for %.1f minutes", callsPerMinute, minutes)
			})
		})
	}
}
