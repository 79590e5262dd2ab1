//go:build soak

package randomuser

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
)

var (
	first       = flag.Int("first", 1, "the first seed")
	seeds       = flag.Int("seeds", 3, "how many seeds to play")
	worlds      = flag.Int("worlds", 1, "how many clusters play seeds at the same time")
	waitTimeout = flag.Duration("patience", 3*time.Minute, "how long the user waits for anything before the seed fails")
)

const actionsPerSeed = 6

func TestMain(m *testing.M) {
	if code, isMember := kopsnode.Main(); isMember {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

func TestRandomUser(t *testing.T) {
	var taken atomic.Int64
	var wg sync.WaitGroup
	for range *worlds {
		wg.Go(func() {
			var e *testEnv
			for n := int(taken.Add(1)); n <= *seeds; n = int(taken.Add(1)) {
				seed := *first + n - 1
				t.Run(fmt.Sprint("seed=", seed), func(seedT *testing.T) {
					fresh := e == nil || e.t.Failed() || e.t.Skipped() // the state that a failed seed leaves would fail the next one too
					if fresh {
						e = &testEnv{t: seedT, began: time.Now(), manualChanges: map[string]func() bool{}, terminated: map[string]bool{}}
					}
					defer e.report(seedT, seed)
					if fresh {
						e.create(t)
					}
					e.runSeed(seedT, seed)
				})
			}
		})
	}
	wg.Wait()
}

func (e *testEnv) runSeed(t *testing.T, seed int) {
	e.t, e.commits = t, []tree{e.head()}
	e.logFrom += len(e.readLog())
	e.mu.Lock()
	e.began, e.events = time.Now(), nil
	e.mu.Unlock()
	defer e.watchQuorum()()

	random := rand.New(rand.NewPCG(uint64(seed), 0))
	start := tree{
		controlPlaneType: e.head().controlPlaneType, workerType: e.head().workerType, workerMax: 2,
		spare: random.IntN(2) == 0, drift: choose(random, "fix", "report", "report"),
	}
	e.commit(fmt.Sprintf("begins with drift=%s spare=%t", start.drift, start.spare), start)
	e.converge()
	for range actionsPerSeed {
		chooseAction(random)(e, rand.New(rand.NewPCG(random.Uint64(), 0)))
		if random.IntN(3) > 0 {
			e.awaitReaction()
		} else { // the next action overlaps with the service's reaction to this one
			<-time.After(time.Duration(random.IntN(1500)) * time.Millisecond)
		}
	}
	e.awaitReaction()
	e.logEvent("the faults end")
	e.outage = false
	e.Region.SetLaunchHook(nil)
	e.converge()
	if output, empty := e.run("quorate", "plan", "clone/clusters"); !empty {
		t.Fatalf("the service says that the cluster has converged, but the plan is not empty:\n%s", output)
	}
}

// watchQuorum samples the etcd members until the returned function is called.
func (e *testEnv) watchQuorum() (stop func()) {
	ctx, cancel := context.WithCancel(e.t.Context())
	watch := e.etcd.WatchManually()
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for ; ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
			watch.Sample(ctx)
		}
	})
	return func() {
		cancel()
		sampler.Wait()
		findings, err := watch.End(e.t.Context())
		if err != nil || len(findings) > 0 || len(watch.Fewest) == 0 {
			e.t.Errorf("etcd observer: fewest running members = %q, findings = %v, error = %v; want samples, no findings and no error", watch.Fewest, findings, err)
		}
	}
}

var (
	needsUser  = regexp.MustCompile(`(?m)^quorate/(apply/|manifests)\S* (failure|error): |paused: `)
	notManaged = regexp.MustCompile(`\[ManifestGone\]`)
)

// awaitReaction waits until the service has seen the last action and has finished, needs the user, or cannot finish.
func (e *testEnv) awaitReaction() {
	if e.converged {
		return
	}
	since := e.readView().reconciles
	e.await("the service to react", func(v view) bool {
		seen := v.reconciles >= since+2 // the first may have begun before the action
		e.markIfConverged(v, seen)
		return e.converged || notManaged.MatchString(v.statuses) || seen && needsUser.MatchString(v.statuses) ||
			v.reconciles >= since+5 && (e.outage || e.pausedCLI || e.head().paused != "" || len(e.manualChanges) > 0 && v.applied()) ||
			seen && strings.Contains(v.statuses, "confirm: drift-")
	})
}

// markIfConverged records that the head has converged, if it has. From then on, earlier commits no longer justify a removal.
func (e *testEnv) markIfConverged(v view, current bool) {
	corrected := len(e.manualChanges) == 0 || e.head().drift != "fix" && strings.Contains(v.statuses, "confirm: drift-")
	if !current || !v.applied() || !corrected || e.outage || e.pausedCLI || e.head().paused != "" || !v.ready && len(e.manualChanges) == 0 {
		return
	}
	if !e.etcd.QueryMembers(e.t.Context()).AllServeExcept("") || !slices.ContainsFunc(e.liveInstances(), func(i awssim.Instance) bool { return groupOf(i) == "nodes" && i.Up }) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.candidates, e.converged = []tree{e.head()}, true
}

// remedies are the user's reactions to statuses. They use only what is printed.
var remedies = []struct {
	status *regexp.Regexp
	follow func(e *testEnv, value string)
}{
	{regexp.MustCompile(`(?m)^quorate/manifests\S* failure: .*(\b\w+\.yaml|\[Manifest\w+\])`), (*testEnv).correctManifests},
	{regexp.MustCompile(`(?m)^quorate/apply\S* failure: .*(\[Manifest(?:Invalid|Refused)\])`), (*testEnv).correctManifests},
	{regexp.MustCompile(`(put the manifest back)`), func(e *testEnv, _ string) {
		e.edit("puts the manifests back", func(t *tree) { t.allDeleted, t.clusterDeleted = false, false })
	}},
	{regexp.MustCompile(`quorate.dev/kops-version: "([0-9.]+)"`), func(e *testEnv, version string) {
		e.edit("sets quorate.dev/kops-version", func(t *tree) { t.kopsVersion = version })
	}},
	{regexp.MustCompile(`(remove quorate.dev/paused|success: .*paused: lunch)`), func(e *testEnv, _ string) {
		e.edit("removes quorate.dev/paused", func(t *tree) { t.paused = "" })
	}},
	{regexp.MustCompile(`(autoscaling-group/\w+) is unmanaged.*remove-unmanaged`), func(e *testEnv, group string) {
		e.edit("sets quorate.dev/remove-unmanaged", func(t *tree) { t.removeUnmanaged = group + ".*" })
	}},
	{regexp.MustCompile(`quorate.dev/confirm: (drift-[0-9a-f]{12})`), func(e *testEnv, answer string) {
		e.edit("sets quorate.dev/confirm", func(t *tree) { t.confirm = answer })
	}},
}

// correctManifests runs quorate validate, which must find the fault that the service reports, and corrects it.
func (e *testEnv) correctManifests(string) {
	head := e.head()
	output, valid := e.run("quorate", "validate", "clone/clusters")
	if valid && !strings.Contains(output, "warning: spec.machineType") { // only AWS knows that there is no such type
		e.t.Fatalf("the service refuses the manifests, but quorate validate accepts them:\n%s", output)
	}
	if head.typo.file != "" && !head.clusterDeleted && !(head.spare && head.spareMoved) && !strings.Contains(output, head.typo.file) {
		e.t.Fatalf("quorate validate does not name %s:\n%s", head.typo.file, output)
	}
	e.edit("corrects the manifests", func(t *tree) { t.typo, t.clusterDeleted, t.spareMoved = typo{}, false, false })
}

// converge follows the printed remedies until the service reports convergence and the checks confirm it.
func (e *testEnv) converge() {
	if e.pausedCLI {
		e.togglePauseCommand(nil)
	}
	const maxRemedies = 8 // more than one of each remedy
	for range maxRemedies {
		var follow func()
		since := e.readView().reconciles
		e.await("the cluster to converge, or a remedy to be shown", func(v view) bool {
			e.converged = false
			e.markIfConverged(v, v.reconciles >= since+2)
			for _, r := range remedies {
				if m := r.status.FindStringSubmatch(v.statuses); m != nil && follow == nil {
					follow = func() { r.follow(e, m[1]) }
				}
			}
			return follow != nil || e.converged && (v.noDrift() || upToDate.MatchString(v.statuses)) && v.ready
		})
		if follow == nil {
			e.logEvent("converged")
			return
		}
		follow()
	}
	e.t.Fatalf("the cluster has not converged after %d remedies", maxRemedies)
}

// report prints the event log, which go test shows for a failed seed or with -v.
func (e *testEnv) report(t *testing.T, seed int) {
	e.mu.Lock()
	t.Logf("the user:\n%s", strings.Join(e.events, "\n"))
	e.mu.Unlock()
	if t.Failed() && e.service != nil {
		e.stop()
		lines := strings.Split(e.readLog(), "\n")
		t.Logf("the last statuses:\n%s\nthe end of the service's log:\n%s", e.shown, strings.Join(lines[max(0, len(lines)-25):], "\n"))
		t.Logf("to replay: make soak ONLY=random-user SEEDS=1 FIRST=%d", seed)
	}
}
