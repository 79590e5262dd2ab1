package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/chaos/observer"
)

// A Scenario injects a fault at a specific moment. It runs on a testbed.
type Scenario struct {
	Name string
	// Workers is the number of workers that the cluster starts with.
	Workers int
	// run commits a change and injects the fault.
	run func(ctx context.Context, t *testbed) error
}

// scenarioTimeout is how long a rollout may take in simulated time, including the delays that faults cause.
const scenarioTimeout = 2 * time.Hour

// Scenarios each depend on a single safety rule. Each is modeled on a real incident.
var Scenarios = []Scenario{
	{"a roll without faults", 0, func(ctx context.Context, t *testbed) error {
		return t.runRollout(ctx)
	}},
	{"a zone fails while AWS throttles the end of a control-plane node in another", 0, func(ctx context.Context, t *testbed) error {
		injected := false
		t.intercept = func(c awssim.Call) awssim.Outcome {
			if injected || !strings.HasPrefix(c.Operation, "Terminate") {
				return awssim.Proceed
			}
			injected = true
			t.killControlPlaneNode("c")
			return awssim.Throttle
		}
		return t.runRollout(ctx)
	}},
	{"a zone fails after the first check of a control-plane node that goes, and before the last", 0, func(ctx context.Context, t *testbed) error {
		t.onLeaderTransfer = func() { t.killControlPlaneNode("c") }
		return t.runRollout(ctx)
	}},
	{"a zone fails after the plan has seen a control-plane node that goes, and before anything is done", 0, func(ctx context.Context, t *testbed) error {
		injected := false
		t.intercept = func(c awssim.Call) awssim.Outcome {
			if !injected && c.Operation == "DescribeSnapshots" && t.isDeregistered("a") {
				injected = true
				t.killControlPlaneNode("c")
			}
			return awssim.Proceed
		}
		if err := t.runRollout(ctx); err != nil || injected {
			return err
		}
		return errors.New("the moment never came")
	}},
	{"a commit is taken back while its first control-plane node is out of service", 0, func(ctx context.Context, t *testbed) error {
		types := []string{machineTypes[1], machineTypes[1], machineTypes[0]}
		t.manifest = testbedManifest(types, 0)
		first := -1
		leaving := func() bool {
			first = strings.IndexFunc(Roll.After, func(member rune) bool { return t.isDeregistered(string(member)) })
			return first >= 0
		}
		if err := t.await(ctx, "the first control-plane node is out of service", leaving); err != nil {
			return err
		}
		types[first] = machineTypes[0]
		t.manifest = testbedManifest(types, 0)
		return t.await(ctx, "the second is replaced, and the first goes on", t.isConverged)
	}},
	{"control-plane nodes are put in another order while one is out of service", 0, func(ctx context.Context, t *testbed) error {
		t.manifest = t.wantLargeManifest()
		leaving := func() bool { return t.isDeregistered("b") }
		if err := t.await(ctx, "the second control-plane node is out of service", leaving); err != nil {
			return err
		}
		t.unknownDuringPlan = true // from now on, nodes are ordered by zone
		return t.await(ctx, "the roll is done", t.isConverged)
	}},
	{"a kubelet is silent while others are to go", 0, func(ctx context.Context, t *testbed) error {
		t.setKubelets("us-east-1c", false)
		t.watch.SetDesiredType(machineTypes[1])
		t.manifest = testbedManifest([]string{machineTypes[1], machineTypes[1], machineTypes[0]}, 0) // if c changed too, it would be replaced first
		if err := t.runFor(ctx, 10*time.Minute); err != nil {
			return err
		}
		t.setKubelets("us-east-1c", true)
		return t.await(ctx, "the roll is done", t.isConverged)
	}},
	{"only the service cannot reach a control-plane node", 0, func(ctx context.Context, t *testbed) error {
		t.mu.Lock()
		t.unreachableZone = "us-east-1b"
		t.mu.Unlock()
		t.watch.SetDesiredType(machineTypes[0])
		if err := t.runFor(ctx, 40*time.Minute); err != nil {
			return err
		}
		t.mu.Lock()
		t.unreachableZone = ""
		t.mu.Unlock()
		return t.await(ctx, "it is reached again", t.isConverged)
	}},
	{"AWS answers with nothing when it is asked for volumes", 0, func(ctx context.Context, t *testbed) error {
		t.manifest = t.wantLargeManifest()
		left := 3
		t.intercept = func(c awssim.Call) awssim.Outcome {
			if c.Operation == "DescribeVolumes" && left > 0 {
				left--
				return awssim.EmptyResponse
			}
			return awssim.Proceed
		}
		return t.await(ctx, "the roll is done", t.isConverged)
	}},
	{"somebody deletes the volume of a member", 0, func(ctx context.Context, t *testbed) error {
		if err := t.loseVolume(ctx, "b"); err != nil {
			return err
		}
		return t.runFor(ctx, 30*time.Minute)
	}},
	{"a group is to have fewer workers", 3, func(ctx context.Context, t *testbed) error {
		t.manifest = testbedManifest([]string{machineTypes[0], machineTypes[0], machineTypes[0]}, 1)
		return t.await(ctx, "one worker is left", t.isConverged)
	}},
	{"a member is to have another name", 0, func(ctx context.Context, t *testbed) error {
		t.manifest = strings.ReplaceAll(t.manifest, "{name: b, instanceGroup", "{name: x, instanceGroup")
		t.intercept = func(call awssim.Call) awssim.Outcome { // unlike the region's call count, this skips lease renewals
			if call.Mutating {
				t.watch.AddFinding(observer.UnsafeDisruption, "a change that cannot finish was started with %s", call.Operation)
			}
			return awssim.Proceed
		}
		return t.runFor(ctx, 10*time.Minute)
	}},
}

// RunScenario builds a cluster, runs the scenario, and returns the observer's findings. An error means that the scenario could not be
// run. log receives the service's status messages.
func RunScenario(ctx context.Context, k Kops, s Scenario, seed uint64, log func(string)) ([]observer.Finding, error) {
	t, err := newTestbed(ctx, k)
	if err != nil {
		return nil, err
	}
	t.log, t.rng = log, rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // a seed must give the same scenario again
	defer t.close()
	small := machineTypes[0]
	t.manifest = testbedManifest([]string{small, small, small}, s.Workers)
	if err := t.await(ctx, "the cluster is built", t.isConverged); err != nil {
		return nil, err
	}
	t.watch = t.observer.WatchManually()
	t.watch.Sample(ctx)
	if err := s.run(ctx, t); err != nil {
		t.watch.AddFinding(observer.Unfinished, "%v", err)
	}
	return t.watch.End(ctx)
}

func (t *testbed) wantLargeManifest() string {
	large := machineTypes[1]
	t.watch.SetDesiredType(large)
	return testbedManifest([]string{large, large, large}, 0)
}

// testbedManifest returns a manifest with three control-plane nodes of the given instance types, and the given number of
// workers.
func testbedManifest(types []string, workers int) string {
	text := manifest(Roll.After, "TYPE")
	for _, machineType := range types {
		text = strings.Replace(text, "TYPE", machineType, 1)
	}
	return strings.Replace(text, "  minSize: 0\n  maxSize: 1\n", fmt.Sprintf("  minSize: %d\n  maxSize: %d\n", workers, max(workers, 1)), 1)
}

func (t *testbed) isConverged() bool { return t.lastResult.Status.Converged }

func (t *testbed) runRollout(ctx context.Context) error {
	t.manifest = t.wantLargeManifest()
	return t.await(ctx, "the roll is done", t.isConverged)
}

// await reconciles until cond is true. It returns an error after scenarioTimeout.
func (t *testbed) await(ctx context.Context, what string, cond func() bool) error {
	done, err := t.runUntil(ctx, scenarioTimeout, cond)
	if err == nil && !done {
		err = fmt.Errorf("%s: not within %s; at last it was said: %s", what, scenarioTimeout, t.lastMessage)
	}
	return err
}

// runFor reconciles for d of simulated time.
func (t *testbed) runFor(ctx context.Context, d time.Duration) error {
	_, err := t.runUntil(ctx, d, func() bool { return false })
	return err
}

// isDeregistered reports whether the member's zone has exactly one control-plane node, and that node is deregistered from the
// load balancer.
func (t *testbed) isDeregistered(member string) bool {
	instances := t.observer.ControlPlaneInstances()[region+member]
	return len(instances) == 1 && !t.region.Registered(instances[0].ID)
}

// killControlPlaneNode crashes the control-plane node in the member's zone.
func (t *testbed) killControlPlaneNode(member string) {
	for _, m := range t.observer.ControlPlaneInstances()[region+member] {
		t.region.KillInstance(m.ID)
	}
}

// loseVolume crashes the control-plane node in the member's zone, and destroys the volume of its main etcd member.
func (t *testbed) loseVolume(ctx context.Context, member string) error {
	t.killControlPlaneNode(member)
	for _, item := range t.region.Inventory() {
		if item.Type == "volume" && strings.HasPrefix(item.Tags["k8s.io/etcd/main"], member+"/") {
			t.region.LoseVolume(item.ID)
		}
	}
	return t.advanceMinute(ctx)
}
