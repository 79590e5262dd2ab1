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

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/topology"
)

const (
	// instanceStartupTime is the time from kernel start to a ready node, as observed with kops on general-purpose instances.
	instanceStartupTime = 2 * time.Minute
	// reconcileInterval is the average of the shortest delay after a waiting reconcile: five seconds plus up to 10% of jitter.
	reconcileInterval = 5250 * time.Millisecond
	// describeDuration is how long the concurrent Describe calls of a reconcile take.
	describeDuration = time.Second
	// etcdCheckDuration is how long one check of etcd takes: its two rounds are a second apart.
	etcdCheckDuration = time.Second
	// maxRollRatio is how much longer than the lower bound a rollout may take.
	maxRollRatio = 1.25
)

// TestMeasureRoll measures the rollout of an HA cluster (three control-plane nodes, two etcd clusters, six workers) in
// simulated minutes, and compares it with a lower bound. A benchmark cannot run in simulated time, so this is a test: run it
// with -v.
//
//   - boots-min is the sum of the boot times, each from the termination of an instance until its replacement is ready.
//     Nothing overlaps: control-plane nodes are replaced one zone at a time, and worker groups wait until the control
//     plane is done. Workers are replaced in batches of maxSurge, after one canary.
//   - bound-min adds the connection draining time of each control-plane node (deregistration_delay of the target group).
//   - ratio is roll-min / bound-min, and boots-ratio is roll-min / boots-min.
func TestMeasureRoll(t *testing.T) {
	for name, surge := range map[string]int{"surge of one": 1, "surge of three": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				boots, drains := measureLowerBound(t, surge)
				p := measureRollout(t, surge)
				p.writeTable(t.Output())
				roll, bound := p.total().Minutes(), (boots + drains).Minutes()
				t.Logf("roll-min %.1f, boots-min %.1f, bound-min %.1f, ratio %.2f, boots-ratio %.2f", roll, boots.Minutes(), bound, roll/bound, roll/boots.Minutes())
				if roll/bound > maxRollRatio {
					t.Errorf("the rollout took %.2f times the lower bound, want at most %.2f", roll/bound, maxRollRatio)
				}
			})
		})
	}
}

func withMaxSurge(manifest string, surge int) string {
	return strings.Replace(manifest, "  "+sixNodes, fmt.Sprintf("  rollingUpdate: {maxSurge: %d}\n  %s", surge, sixNodes), 1)
}

// phases records the time that a rollout spent in each phase.
type phases struct {
	names []string
	took  map[string]time.Duration
}

// phaseOf returns the phase that the reason of a reconcile belongs to.
func phaseOf(reason string) string {
	for _, known := range []struct{ words, phase string }{
		{"taking a snapshot", "first snapshot of etcd"},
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

func (p *phases) total() (sum time.Duration) {
	for _, took := range p.took {
		sum += took
	}
	return sum
}

func (p *phases) writeTable(out io.Writer) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, name := range p.names {
		fmt.Fprintf(t, "%s\t%.1f min\n", name, p.took[name].Minutes())
	}
	fmt.Fprintf(t, "all\t%.1f min\n", p.total().Minutes())
	_ = t.Flush()
}

// measureRollout runs the rollout, and returns the time spent in each phase.
func measureRollout(t *testing.T, surge int) phases {
	n := newScenario(t, withMaxSurge(sixWorkers, surge))
	n.sim.startupDelay = instanceStartupTime
	n.commitManifest(withMaxSurge(sixWorkersAllLarge, surge), "large")
	callsBefore := n.process.calls.Total()
	p := phases{took: map[string]time.Duration{}}
	for {
		before := n.sim.observeCalls
		n.reconcile()
		if n.last.Report.State() == apply.Failed {
			t.Fatal(n.last.Report.Reason())
		}
		took := describeDuration + time.Duration(n.sim.observeCalls-before)*etcdCheckDuration
		if n.isConverged() {
			p.add(phaseOf(n.last.Report.Reason()), took)
			t.Logf("%.0f AWS calls a minute", float64(n.process.calls.Total()-callsBefore)/p.total().Minutes())
			return p
		}
		took += n.last.Status.RequeueDelay(reconcileInterval)
		p.add(phaseOf(n.last.Report.Reason()), took)
		advance(took)
	}
}

// measureLowerBound replaces each control-plane node and one worker like an ideal operator, who sees every change immediately and
// waits only for instances. It returns the total boot and connection draining times of such a rollout.
func measureLowerBound(t *testing.T, surge int) (boots, drains time.Duration) {
	n := newScenario(t, sixWorkers)
	n.sim.startupDelay = instanceStartupTime
	controlPlaneNodes := 0
	for _, g := range topology.Of[topology.AutoScalingGroup](n.want.Topology) {
		if g.Role == topology.ControlPlane {
			controlPlaneNodes++
			boots += n.measureReplacement(g.Name, func() bool { return n.isControlPlaneNodeReady(g.Ref()) })
		}
	}
	hasSixWorkers := func() bool { return n.readyWorkers() == 6 }
	const workersAfterCanary = 5
	rounds := 1 + math.Ceil(workersAfterCanary/float64(surge))
	boots += time.Duration(rounds) * n.measureReplacement(workers, hasSixWorkers)
	for _, g := range topology.Of[topology.TargetGroup](n.want.Topology) {
		drains += time.Duration(controlPlaneNodes*g.DeregistrationDelay) * time.Second
	}
	return boots, drains
}

// measureReplacement deregisters and terminates the first instance of a group. It returns the time from the termination until
// isReady returns true.
func (n *scenario) measureReplacement(group string, isReady func() bool) time.Duration {
	n.Helper()
	instance := n.instanceOf(group)
	n.deregisterTargets(group, instance)
	began := time.Now()
	_, err := n.AutoScaling.TerminateInstanceInAutoScalingGroup(n.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	n.must(err)
	for advance(time.Second); !isReady(); advance(time.Second) {
		if n.isInTerminatingWait(group, instance) {
			n.completeLifecycleActions(group, instance)
		}
		if time.Since(began) > time.Hour {
			n.Fatalf("group %s has not recovered after an hour", group)
		}
	}
	return time.Since(began)
}

func (n *scenario) completeLifecycleActions(group, instance string) {
	n.Helper()
	hooks, err := n.AutoScaling.DescribeLifecycleHooks(n.Context(), &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &group})
	n.must(err)
	for _, h := range hooks.LifecycleHooks {
		_, _ = n.AutoScaling.CompleteLifecycleAction(n.Context(), &autoscaling.CompleteLifecycleActionInput{
			AutoScalingGroupName: &group, LifecycleHookName: h.LifecycleHookName, InstanceId: &instance, LifecycleActionResult: aws.String("CONTINUE"),
		}) // the action may already have been completed
	}
}

func (n *scenario) deregisterTargets(group, instance string) {
	n.Helper()
	for _, arn := range n.group(group).TargetGroupARNs {
		_, err := n.ELB.DeregisterTargets(n.Context(), &elb.DeregisterTargetsInput{TargetGroupArn: &arn, Targets: []elbtypes.TargetDescription{{Id: &instance}}})
		n.must(err)
	}
	advance(time.Minute)
}

// isControlPlaneNodeReady reports whether the group's node is ready, according to the watcher that the gate uses.
func (n *scenario) isControlPlaneNodeReady(group topology.Ref) bool {
	n.Helper()
	observer := actual.Observer{Cluster: n.want.Name, AWS: actual.AWSReader{Clients: n.Clients, Cluster: n.want.Name}, Etcd: n.sim, Kubernetes: n.sim.client, Now: time.Now}
	seen, err := observer.ReadControlPlane(n.Context(), n.want.Topology, n.last.Planned.State.Bindings)
	n.must(err)
	return slices.ContainsFunc(health.AssessControlPlane(*seen, nil).Nodes, func(m health.Node) bool { return m.Group == group && m.Ready() })
}

func (n *scenario) readyWorkers() int {
	n.Helper()
	ready := 0
	nodes := n.nodes()
	for _, i := range n.group(workers).Instances {
		if i.LifecycleState == "InService" && nodes[aws.ToString(i.InstanceId)].Ready {
			ready++
		}
	}
	return ready
}
