package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos/observer"
)

// A Scene is one bad moment on a cluster on which time is moved by hand.
type Scene struct {
	Name string
	// Workers is how many there are.
	Workers int
	// play commits, and lets the moment come.
	play func(ctx context.Context, t *table) error
}

// sceneLimit is how long a roll may take, with whatever comes in between.
const sceneLimit = 2 * time.Hour

// Scenes are those in which a single rule decides, each in the spirit of a bad day that somebody had.
var Scenes = []Scene{
	{"a roll on a good day", 0, func(ctx context.Context, t *table) error {
		return t.rolls(ctx)
	}},
	{"a zone fails while AWS throttles the end of a control-plane node in another", 0, func(ctx context.Context, t *table) error {
		struck := false
		t.call = func(c awssim.Call) awssim.Fate {
			if struck || !strings.HasPrefix(c.Operation, "Terminate") {
				return awssim.Proceed
			}
			struck = true
			t.kill("c")
			return awssim.Throttle
		}
		return t.rolls(ctx)
	}},
	{"a zone fails after the first check of a control-plane node that goes, and before the last", 0, func(ctx context.Context, t *table) error {
		t.between = func() { t.kill("c") }
		return t.rolls(ctx)
	}},
	{"a zone fails after the plan has seen a control-plane node that goes, and before anything is done", 0, func(ctx context.Context, t *table) error {
		struck := false
		t.call = func(c awssim.Call) awssim.Fate {
			if !struck && c.Operation == "DescribeSnapshots" && t.outOfService("a") {
				struck = true
				t.kill("c")
			}
			return awssim.Proceed
		}
		if err := t.rolls(ctx); err != nil || struck {
			return err
		}
		return errors.New("the moment never came")
	}},
	{"a commit is taken back while its first control-plane node is out of service", 0, func(ctx context.Context, t *table) error {
		types := []string{machineTypes[1], machineTypes[1], machineTypes[0]}
		t.text = tableManifest(types, 0)
		first := -1
		leaving := func() bool {
			first = strings.IndexFunc(Roll.After, func(member rune) bool { return t.outOfService(string(member)) })
			return first >= 0
		}
		if err := t.await(ctx, "the first control-plane node is out of service", leaving); err != nil {
			return err
		}
		types[first] = machineTypes[0]
		t.text = tableManifest(types, 0)
		return t.await(ctx, "the second is replaced, and the first goes on", t.well)
	}},
	{"control-plane nodes are put in another order while one is out of service", 0, func(ctx context.Context, t *table) error {
		t.text = t.large()
		leaving := func() bool { return t.outOfService("b") }
		if err := t.await(ctx, "the second control-plane node is out of service", leaving); err != nil {
			return err
		}
		t.blind = true // from now on they go by zone
		return t.await(ctx, "the roll is done", t.well)
	}},
	{"a kubelet is silent while others are to go", 0, func(ctx context.Context, t *table) error {
		t.mu.Lock()
		t.unready = "us-east-1c"
		t.mu.Unlock()
		t.watch.Wants(machineTypes[1])
		t.text = tableManifest([]string{machineTypes[1], machineTypes[1], machineTypes[0]}, 0) // if it changed too, it would go first
		if err := t.lasts(ctx, 10*time.Minute); err != nil {
			return err
		}
		t.mu.Lock()
		t.unready = ""
		t.mu.Unlock()
		return t.await(ctx, "the roll is done", t.well)
	}},
	{"only the service cannot reach a control-plane node", 0, func(ctx context.Context, t *table) error {
		t.mu.Lock()
		t.cut = "us-east-1b"
		t.mu.Unlock()
		t.watch.Wants(machineTypes[0])
		if err := t.lasts(ctx, 40*time.Minute); err != nil {
			return err
		}
		t.mu.Lock()
		t.cut = ""
		t.mu.Unlock()
		return t.await(ctx, "it is reached again", t.well)
	}},
	{"AWS answers with nothing when it is asked for volumes", 0, func(ctx context.Context, t *table) error {
		t.text = t.large()
		left := 3
		t.call = func(c awssim.Call) awssim.Fate {
			if c.Operation == "DescribeVolumes" && left > 0 {
				left--
				return awssim.EmptyAnswer
			}
			return awssim.Proceed
		}
		return t.await(ctx, "the roll is done", t.well)
	}},
	{"somebody deletes the volume of a member", 0, func(ctx context.Context, t *table) error {
		if err := t.loseVolume(ctx, "b"); err != nil {
			return err
		}
		return t.lasts(ctx, 30*time.Minute)
	}},
	{"a group is to have fewer workers", 3, func(ctx context.Context, t *table) error {
		t.text = tableManifest([]string{machineTypes[0], machineTypes[0], machineTypes[0]}, 1)
		return t.await(ctx, "one worker is left", t.well)
	}},
	{"a member is to have another name", 0, func(ctx context.Context, t *table) error {
		t.text = strings.ReplaceAll(t.text, "{name: b, instanceGroup", "{name: x, instanceGroup")
		t.call = func(call awssim.Call) awssim.Fate { // unlike the region's count, it leaves out the renewals of the lease
			if call.Mutating {
				t.watch.Tell(observer.NoSteps, "a change that cannot finish was started with %s", call.Operation)
			}
			return awssim.Proceed
		}
		return t.lasts(ctx, 10*time.Minute)
	}},
}

// PlayScene builds a cluster, lets the moment come, and gives what the observer has against it. The error is for what kept
// it from being played. Whoever listens is told what the service says.
func PlayScene(ctx context.Context, k Kops, s Scene, seed uint64, tell func(string)) ([]observer.Finding, error) {
	t, err := newTable(ctx, k)
	if err != nil {
		return nil, err
	}
	t.tell, t.dice = tell, rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // a seed must give the same scene again
	defer t.close()
	small := machineTypes[0]
	t.text = tableManifest([]string{small, small, small}, s.Workers)
	if err := t.await(ctx, "the cluster is built", t.well); err != nil {
		return nil, err
	}
	t.watch = t.observer.Follow()
	t.watch.Sample(ctx)
	if err := s.play(ctx, t); err != nil {
		t.watch.Tell(observer.Unfinished, "%v", err)
	}
	return t.watch.End(ctx)
}

func (t *table) large() string {
	large := machineTypes[1]
	t.watch.Wants(large)
	return tableManifest([]string{large, large, large}, 0)
}

// tableManifest is one of three control-plane nodes, each of a type of its own, and some workers.
func tableManifest(types []string, workers int) string {
	text := manifest(Roll.After, "TYPE")
	for _, machineType := range types {
		text = strings.Replace(text, "TYPE", machineType, 1)
	}
	return strings.Replace(text, "  minSize: 0\n  maxSize: 1\n", fmt.Sprintf("  minSize: %d\n  maxSize: %d\n", workers, max(workers, 1)), 1)
}

func (t *table) well() bool { return t.last.Status.Converged }

func (t *table) rolls(ctx context.Context) error {
	t.text = t.large()
	return t.await(ctx, "the roll is done", t.well)
}

// await makes passes until something is so.
func (t *table) await(ctx context.Context, what string, so func() bool) error {
	done, err := t.until(ctx, sceneLimit, so)
	if err == nil && !done {
		err = fmt.Errorf("%s: not within %s; at last it was said: %s", what, sceneLimit, t.said)
	}
	return err
}

// lasts makes passes for so long.
func (t *table) lasts(ctx context.Context, d time.Duration) error {
	_, err := t.until(ctx, d, func() bool { return false })
	return err
}

// outOfService reports that no clients are sent to the one control-plane node of a zone.
func (t *table) outOfService(member string) bool {
	instances := t.observer.Masters()[region+member]
	return len(instances) == 1 && !t.region.Registered(instances[0].ID)
}

// kill stops the control-plane node of a zone dead.
func (t *table) kill(member string) {
	for _, m := range t.observer.Masters()[region+member] {
		t.region.KillInstance(m.ID)
	}
}

// loseVolume kills the control-plane node of a zone, and takes the volume of its main member away for good.
func (t *table) loseVolume(ctx context.Context, member string) error {
	t.kill(member)
	for _, item := range t.region.Inventory() {
		if item.Type == "volume" && strings.HasPrefix(item.Tags["k8s.io/etcd/main"], member+"/") {
			t.region.LoseVolume(item.ID)
		}
	}
	return t.minute(ctx)
}
