//go:build integration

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
	first    = flag.Int("first", 1, "the first seed")
	seeds    = flag.Int("seeds", 3, "how many seeds to play")
	worlds   = flag.Int("worlds", 1, "how many clusters play seeds at the same time")
	patience = flag.Duration("patience", 3*time.Minute, "how long the user waits for anything before the seed fails")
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
	var players sync.WaitGroup
	for range *worlds {
		players.Go(func() {
			var w *world
			for n := int(taken.Add(1)); n <= *seeds; n = int(taken.Add(1)) {
				seed := *first + n - 1
				t.Run(fmt.Sprint("seed=", seed), func(own *testing.T) {
					fresh := w == nil || w.t.Failed() || w.t.Skipped() // what a failed seed leaves would fail the next one, too
					if fresh {
						w = &world{t: own, began: time.Now(), tampering: map[string]func() bool{}, terminated: map[string]bool{}}
					}
					defer w.report(own, seed)
					if fresh {
						w.create(t)
					}
					w.play(own, seed)
				})
			}
		})
	}
	players.Wait()
}

func (w *world) play(t *testing.T, seed int) {
	w.t, w.commits = t, []tree{w.head()}
	w.logFrom += len(w.readLog())
	w.mu.Lock()
	w.began, w.story = time.Now(), nil
	w.mu.Unlock()
	defer w.watchQuorum()()

	random := rand.New(rand.NewPCG(uint64(seed), 0))
	start := tree{
		controlPlaneType: w.head().controlPlaneType, workerType: w.head().workerType, workerMax: 2,
		spare: random.IntN(2) == 0, drift: choose(random, "fix", "report", "report"),
	}
	w.commit(fmt.Sprintf("begins with drift=%s spare=%t", start.drift, start.spare), start)
	w.converge()
	for range actionsPerSeed {
		chooseAction(random)(w, rand.New(rand.NewPCG(random.Uint64(), 0)))
		if random.IntN(3) > 0 {
			w.watch()
		} else { // the next action meets whatever this one has begun
			<-time.After(time.Duration(random.IntN(1500)) * time.Millisecond)
		}
	}
	w.watch()
	w.tell("the faults end")
	w.outage = false
	w.Region.SetLaunches(nil)
	w.converge()
	if output, empty := w.run("quorate", "plan", "clone/clusters"); !empty {
		t.Fatalf("the service says that the cluster has converged, but the plan is not empty:\n%s", output)
	}
}

// watchQuorum samples the etcd members until the returned function is called.
func (w *world) watchQuorum() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	watch := w.etcd.Follow()
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for ; ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
			watch.Sample(ctx)
		}
	})
	return func() {
		cancel()
		sampler.Wait()
		findings, err := watch.End(w.t.Context())
		if err != nil || len(findings) > 0 || len(watch.Fewest) == 0 {
			w.t.Errorf("the observer of etcd (fewest members: %s): %v %v", watch.Fewest, findings, err)
		}
	}
}

var (
	needsUser  = regexp.MustCompile(`(?m)^quorate/(apply/|manifests)\S* (failure|error): |paused: `)
	notManaged = regexp.MustCompile(`\[ManifestGone\]`)
)

// watch waits until the service has seen the last action and has finished, or needs the user, or cannot finish.
func (w *world) watch() {
	if w.settled {
		return
	}
	since := w.readView().reconciles
	w.await("the service to react", func(v view) bool {
		seen := v.reconciles >= since+2 // the first may have begun before the action
		w.settle(v, seen)
		return w.settled || notManaged.MatchString(v.statuses) || seen && needsUser.MatchString(v.statuses) ||
			v.reconciles >= since+5 && (w.outage || w.pausedCLI || w.head().paused != "" || len(w.tampering) > 0 && v.applied()) ||
			seen && strings.Contains(v.statuses, "confirm: drift-")
	})
}

// settle notes that the head has converged, if it has: from then on, earlier commits allow no removal.
func (w *world) settle(v view, current bool) {
	corrected := len(w.tampering) == 0 || w.head().drift != "fix" && strings.Contains(v.statuses, "confirm: drift-")
	if !current || !v.applied() || !corrected || w.outage || w.pausedCLI || w.head().paused != "" || !v.ready && len(w.tampering) == 0 {
		return
	}
	if !w.etcd.Look(w.t.Context()).Whole("") || !slices.ContainsFunc(w.liveInstances(), func(i awssim.Instance) bool { return groupOf(i) == "nodes" && i.Up }) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.candidates, w.settled = []tree{w.head()}, true
}

// remedies are what the user does on reading a status. They act only on what is printed.
var remedies = []struct {
	status *regexp.Regexp
	follow func(w *world, value string)
}{
	{regexp.MustCompile(`(?m)^quorate/manifests\S* failure: .*(\b\w+\.yaml|\[Manifest\w+\])`), (*world).correctManifests},
	{regexp.MustCompile(`(?m)^quorate/apply\S* failure: .*(\[Manifest(?:Invalid|Refused)\])`), (*world).correctManifests},
	{regexp.MustCompile(`(put the manifest back)`), func(w *world, _ string) {
		w.edit("puts the manifests back", func(t *tree) { t.allDeleted, t.clusterDeleted = false, false })
	}},
	{regexp.MustCompile(`quorate.dev/kops-version: "([0-9.]+)"`), func(w *world, version string) {
		w.edit("sets quorate.dev/kops-version", func(t *tree) { t.kopsVersion = version })
	}},
	{regexp.MustCompile(`(remove quorate.dev/paused|success: .*paused: lunch)`), func(w *world, _ string) {
		w.edit("removes quorate.dev/paused", func(t *tree) { t.paused = "" })
	}},
	{regexp.MustCompile(`(autoscaling-group/\w+) is unmanaged.*remove-unmanaged`), func(w *world, group string) {
		w.edit("sets quorate.dev/remove-unmanaged", func(t *tree) { t.removeUnmanaged = group + ".*" })
	}},
	{regexp.MustCompile(`quorate.dev/confirm: (drift-[0-9a-f]{12})`), func(w *world, answer string) {
		w.edit("sets quorate.dev/confirm", func(t *tree) { t.confirm = answer })
	}},
}

// correctManifests runs quorate validate, which must find the fault that the service reports, and corrects it.
func (w *world) correctManifests(string) {
	head := w.head()
	output, valid := w.run("quorate", "validate", "clone/clusters")
	if valid && !strings.Contains(output, "warning: spec.machineType") { // only AWS knows that there is no such type
		w.t.Fatalf("the service refuses the manifests, but quorate validate accepts them:\n%s", output)
	}
	if head.typo.file != "" && !head.clusterDeleted && !(head.spare && head.spareMoved) && !strings.Contains(output, head.typo.file) {
		w.t.Fatalf("quorate validate does not name %s:\n%s", head.typo.file, output)
	}
	w.edit("corrects the manifests", func(t *tree) { t.typo, t.clusterDeleted, t.spareMoved = typo{}, false, false })
}

// converge follows the printed remedies until the service says that all is well, and it is.
func (w *world) converge() {
	if w.pausedCLI {
		w.togglePauseCommand(nil)
	}
	const most = 8 // more than one of each remedy
	for range most {
		var follow func()
		since := w.readView().reconciles
		w.await("the cluster to converge, or a remedy to be shown", func(v view) bool {
			w.settled = false
			w.settle(v, v.reconciles >= since+2)
			for _, r := range remedies {
				if m := r.status.FindStringSubmatch(v.statuses); m != nil && follow == nil {
					follow = func() { r.follow(w, m[1]) }
				}
			}
			return follow != nil || w.settled && (v.noDrift() || upToDate.MatchString(v.statuses)) && v.ready
		})
		if follow == nil {
			w.tell("converged")
			return
		}
		follow()
	}
	w.t.Fatalf("the cluster has not converged after %d remedies", most)
}

// report logs the story, which go test shows for a failed seed or with -v.
func (w *world) report(t *testing.T, seed int) {
	w.mu.Lock()
	t.Logf("the user:\n%s", strings.Join(w.story, "\n"))
	w.mu.Unlock()
	if t.Failed() && w.service != nil {
		w.stop()
		lines := strings.Split(w.readLog(), "\n")
		t.Logf("the last statuses:\n%s\nthe end of the service's log:\n%s", w.shown, strings.Join(lines[max(0, len(lines)-25):], "\n"))
		t.Logf("to replay: make soak ONLY=random-user SEEDS=1 FIRST=%d", seed)
	}
}
