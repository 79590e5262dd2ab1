package history

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

var (
	churnRollouts = flag.Int("rollouts", 1, "how many rollouts TestChurnHaltsNoRollout plays")
	churnWorkers  = flag.Int("workers", 20, "the number of workers in the tests with churn or labels")
)

func TestMaxSurgeSetsThePaceOfDrains(t *testing.T) {
	t.Parallel()
	withBigCluster(t, shape{workers: 12, surge: 4}, func(t *testing.T, b *bigCluster) {
		b.rollWithQuorate()

		// The first old node drains while the other three successors still boot, so the four may never drain at the same time.
		if b.mostDrains < 3 || b.mostDrains > 4 {
			t.Errorf("%d nodes were drained at once, want 3 or 4", b.mostDrains)
		}
		for _, application := range b.applications {
			replicas := int(*application.Spec.Replicas)
			if lost := replicas - b.fewestReady[application.Name]; lost > replicas/4 {
				t.Errorf("%s lost %d of %d pods, want at most a quarter", application.Name, lost, replicas)
			}
		}

		probes := int(time.Since(b.began) / (30 * time.Second))
		if lists, reconciles := int(b.nodeLists.Load()), b.checker.reached["reconcile"]; lists > reconciles+probes {
			t.Errorf("the nodes were listed %d times in %d reconciles and at most %d probes", lists, reconciles, probes)
		}
	})
}

func TestAPodThatCrashesOnAnOldNodeStopsNoRollout(t *testing.T) {
	t.Parallel()
	for name, prefix := range map[string]string{"a pod of an application": "app-0-", "a node-critical pod": "cni-"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBigCluster(t, shape{workers: 8, groups: []string{"nodes", "web"}, surge: 2}, func(t *testing.T, b *bigCluster) {
				b.startQuorate()
				b.commitType(goodTypes[1])
				b.runUntil(10*time.Minute, func() bool { return b.countReplaced() > 0 })

				node := find(b.old, func(i *instance) bool { return i.group.name == "web" })
				b.kube.SetFaults(kubesim.Faults{Crashes: func(pod corev1.Pod, _ string) bool {
					return pod.Spec.NodeName == node.ID && strings.HasPrefix(pod.Name, prefix)
				}})

				isReported := false
				b.runUntil(25*time.Minute, func() bool {
					shown := b.status.SyncReason().String() + b.status.Health.WorstFinding().String()
					isReported = isReported || strings.Contains(shown, "CrashLoopBackOff")
					return b.isRolled()
				})

				if !isReported {
					t.Error("the status never named the pod")
				}
			})
		})
	}
}

func TestASlowListOfPodsOnlySlowsARollout(t *testing.T) {
	t.Parallel()
	withBigCluster(t, shape{workers: 100, surge: 1}, func(_ *testing.T, b *bigCluster) {
		b.startQuorate()
		b.bandwidth.Store(280) // all pods then take 75 seconds

		b.commitType(goodTypes[1])
		b.runUntil(20*time.Minute, func() bool { return b.countReplaced() > 0 })
	})
}

func TestAllWorkersGetATagAndALabelWithinTenMinutes(t *testing.T) {
	t.Parallel()
	withBigCluster(t, shape{workers: *churnWorkers, surge: 1}, measureRelabeling)
}

func churnShape() shape {
	return shape{workers: *churnWorkers, groups: []string{"nodes", "web"}, surge: *churnWorkers / 8}
}

func TestChurnHaltsNoRollout(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*churnRollouts; seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			t.Parallel()
			withBigCluster(t, churnShape(), func(t *testing.T, b *bigCluster) {
				b.startQuorate()
				life := b.startChurn(seed, nil)

				b.commitType(goodTypes[1])
				b.runUntil(2*time.Hour, func() bool { return b.isRolled() || b.status.Sync == status.Blocked })
				if b.isRolled() {
					life.outlastBrokenRelease()
				}

				b.act(func() {
					saveTrace(t, fmt.Sprint("churn-", seed), nil, outcome{trace: strings.Join(b.trace, "\n")})
					t.Logf("%s with %v", time.Since(b.began), life.counts)
					if !b.isRolled() {
						t.Errorf("the rollout has halted: %s", b.status.SyncReason())
					}
					for _, n := range b.notices {
						// The churn does crash system pods, so that alarm is true.
						if isAlarm(n.Notice) && n.Code != condition.CodeSystemPodFailing {
							t.Errorf("the operator was notified: %s [%s] %s", n.Kind, n.Code, n.Sentence)
						}
					}
				})
			})
		})
	}
}

func TestChurnHidesNoBadTemplate(t *testing.T) {
	t.Parallel()
	size := churnShape()
	for name, c := range map[string]struct {
		// crashesAfter is the age at which a pod of the application crashes on a new node.
		crashesAfter time.Duration
		batches      int
	}{
		"the application does not start":        {batches: 1},
		"it crashes after some minutes of work": {crashesAfter: 4 * time.Minute, batches: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBigCluster(t, size, func(t *testing.T, b *bigCluster) {
				b.startQuorate()
				b.startChurn(*firstSeed, func(pod corev1.Pod, instanceType string) bool {
					isDue := time.Since(pod.CreationTimestamp.Time) >= c.crashesAfter
					return instanceType == typeBadApp && pod.Labels["app"] == "app-2" && isDue // 30 replicas, and no budget
				})

				b.commitType(typeBadApp)
				b.runUntil(time.Hour, func() bool { return b.status.Operation.Halted || b.isRolled() })

				saveTrace(t, "churn-"+name, nil, outcome{trace: strings.Join(b.trace, "\n")})
				t.Logf("%d nodes were drained: %s", len(b.drained), b.status.SyncReason())
				if most := 1 + c.batches*size.surge; len(b.drained) > most {
					t.Errorf("%d nodes were drained, want at most %d", len(b.drained), most)
				}
			})
		})
	}
}

// A churner is the ordinary life of a busy cluster.
type churner struct {
	*bigCluster
	random *rand.Rand
	counts map[string]int
	// crashing has the time until which each stray pod crashes, by its name.
	crashing sync.Map
	// outdated has the pods that each deployment has yet to replace, by the index of its application.
	outdated map[int][]corev1.Pod
	// mendAt has the time at which the owner replaces each broken release, by the index of its application.
	mendAt   map[int]time.Time
	releases int
}

// startChurn begins the churn. breaks selects more pods that crash, and may be nil.
func (b *bigCluster) startChurn(seed int, breaks func(corev1.Pod, string) bool) *churner {
	c := &churner{
		bigCluster: b,
		random:     rand.New(rand.NewPCG(uint64(seed), 0)),
		counts:     map[string]int{},
		outdated:   map[int][]corev1.Pod{},
		mendAt:     map[int]time.Time{},
	}
	b.onTick = c.advance

	b.kube.SetFaults(kubesim.Faults{Crashes: func(pod corev1.Pod, instanceType string) bool {
		until, isStray := c.crashing.Load(pod.Name)
		return (isStray && time.Now().Before(until.(time.Time))) || hasBrokenImage(pod) || (breaks != nil && breaks(pod, instanceType))
	}})
	return c
}

func (c *churner) advance() {
	for _, kind := range []struct {
		name  string
		every time.Duration
		play  func()
	}{
		{name: "Spot losses", every: 10 * time.Minute, play: func() { c.terminate(c.pickWorker()) }},
		{name: "scale-outs", every: 6 * time.Minute, play: func() { c.scaleOut(pick(c.random, c.shape.groups)) }},
		{name: "scale-ins", every: 6 * time.Minute, play: func() { c.scaleIn(c.pickWorker()) }},
		{name: "deployments", every: 2 * time.Minute, play: c.beginDeployment},
		{name: "short crashes", every: 2 * time.Minute, play: c.crashBriefly},
		{name: "lasting crashes", every: 10 * time.Minute, play: c.crashForGood},
		{name: "broken releases", every: 8 * time.Minute, play: func() { c.breakRelease(time.Duration(2+c.random.IntN(24)) * time.Minute) }},
		{name: "fewer replicas", every: 8 * time.Minute, play: c.scaleDown},
	} {
		if c.random.Int64N(int64(kind.every)) < int64(tick) {
			c.counts[kind.name]++
			kind.play()
		}
	}
	c.advanceDeployments()
	c.mendReleases()
}

// pickOwned returns the index of an application that its owner may edit. That of a budget, if broken, would rightly block the drains.
func (c *churner) pickOwned() int {
	const sparedByOwner = 2 // TestChurnHidesNoBadTemplate needs it whole
	for {
		if application := c.random.IntN(len(c.applications)); !hasBudget(application) && application != sparedByOwner {
			return application
		}
	}
}

func (c *churner) breakRelease(lasting time.Duration) {
	application := c.pickOwned()
	if _, isBroken := c.mendAt[application]; !isBroken {
		c.mendAt[application] = time.Now().Add(lasting)
		c.ship(application, true)
	}
}

func (c *churner) mendReleases() {
	for _, application := range slices.Sorted(maps.Keys(c.mendAt)) {
		if time.Now().After(c.mendAt[application]) {
			delete(c.mendAt, application)
			c.ship(application, false)
		}
	}
}

func (c *churner) ship(application int, isBroken bool) {
	deployment := c.applications[application]
	c.logf("%s gets a new revision (broken %t)", deployment.Name, isBroken)
	c.releases++
	setRelease(deployment, c.releases, isBroken)
	c.kube.ReviseDeployment(deployment)
}

func (c *churner) scaleDown() {
	deployment := c.applications[c.pickOwned()]
	deployment.Spec.Replicas = new(max(2, *deployment.Spec.Replicas*3/4))
	c.logf("%s is scaled to %d", deployment.Name, *deployment.Spec.Replicas)
	c.kube.ApplyDeployment(deployment)
}

// outlastBrokenRelease goes on after a rollout, while an owner leaves a moved application broken for longer than a pod may take.
func (c *churner) outlastBrokenRelease() {
	c.act(func() {
		c.breakRelease(readyWithin + reactionTime)
		c.scaleDown()
	})

	end := time.Now().Add(readyWithin + slack)
	c.runUntil(time.Hour, func() bool {
		state, description := statustext.CommitStatus(c.status, 0)
		if state == commitstatus.Failure {
			c.t.Errorf("the commit has failed after its success: %s", description)
		}
		return state == commitstatus.Failure || (time.Now().After(end) && c.isRolled())
	})
}

// pickWorker returns a serving worker that its group still lists.
func (c *churner) pickWorker() *instance {
	isOther := func(i *instance) bool {
		return i.isControlPlane() || !i.isReady() || !i.countsAsCapacity() || c.drained[i.ID]
	}
	return pick(c.random, slices.DeleteFunc(slices.Clone(c.instances), isOther))
}

func (c *churner) listPods(application int) []corev1.Pod {
	deployment := c.applications[application]
	return slices.DeleteFunc(c.kube.Pods(deployment.Namespace), func(pod corev1.Pod) bool { return pod.Labels["app"] != deployment.Name })
}

func (c *churner) beginDeployment() {
	application := c.random.IntN(len(c.applications))
	c.outdated[application] = c.listPods(application)
}

// advanceDeployments replaces pods while no more than a quarter are unavailable, as a Deployment does.
func (c *churner) advanceDeployments() {
	for application, pods := range c.outdated {
		deployment := c.applications[application]
		replicas := int(*deployment.Spec.Replicas)
		spare := c.kube.CountReady(deployment.Namespace, deployment.Name) - (replicas - replicas/4)

		next := min(len(pods), max(0, spare))
		for _, pod := range pods[:next] {
			c.kube.DeletePod(pod.Namespace, pod.Name)
		}
		c.outdated[application] = pods[next:]
	}
}

func (c *churner) crashBriefly() {
	pod := pick(c.random, c.kube.Pods(""))
	c.crashing.Store(pod.Name, time.Now().Add(time.Duration(20+c.random.IntN(80))*time.Second))
}

// crashForGood breaks a ready pod of an application with many replicas. That of a small one may use up its budget, or be the only one
// on the new nodes. docs/concepts/rolling-updates.md#health-checks says that both stop a rollout.
func (c *churner) crashForGood() {
	// A successor that crashes seconds after its start cannot be told from one that does not run.
	hasNotRun := func(pod corev1.Pod) bool {
		return !kubesim.IsPodReady(pod) || time.Since(pod.CreationTimestamp.Time) < 2*time.Minute
	}

	for {
		if pods := slices.DeleteFunc(c.listPods(c.random.IntN(len(c.applications))), hasNotRun); len(pods) >= 20 {
			pod := pick(c.random, pods)
			c.logf("%s crashes for good on %s", pod.Name, pod.Spec.NodeName)
			c.crashing.Store(pod.Name, time.Now().Add(24*time.Hour))
			return
		}
	}
}
