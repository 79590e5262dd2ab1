//go:build integration && soak

package scenario

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

// Only make soak runs these tests. In make test-all, those of test/history check one rollout under churn.
var rollouts = flag.Int("rollouts", 3, "how many rollouts each TestChurn runs")

// churn simulates routine disturbances in a cluster. None of them is caused by the rollout.
type churn struct {
	*scenario
	random *rand.Rand
	// hasFailingPods adds critical pods that are broken, or that fail for a few minutes.
	hasFailingPods bool
	// failsUntil is keyed by node, and applies to the node's DaemonSet pod.
	failsUntil map[string]time.Time
	counts     map[string]int
	// readyOn has the nodes with a ready pod of each workload. lostAt is when all of those last went down without a drain.
	readyOn map[string][]string
	lostAt  map[string]time.Time
	// shop is the application whose owner edits it. mendAt is zero unless its release is broken.
	shop   *appsv1.Deployment
	mendAt time.Time

	mu gosync.Mutex
	// brokenPods has the pod that is never ready, by workload.
	brokenPods map[string]string
}

// churnWorkloads cover each combination of critical and broken. A broken workload has one pod that is never ready.
var churnWorkloads = []struct {
	name             string
	replicas         int
	critical, broken bool
}{{"coredns", 2, true, false}, {"metrics", 2, true, true}, {"web", 5, false, false}, {"batch", 3, false, true}}

func TestChurnHaltsNoRollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newChurn(t, true)
		for seed := 1; seed <= *rollouts; seed++ {
			warned := false
			c.roll(seed, func() { warned = warned || len(c.last.Report.Rollout.Warnings) > 0 })
			if !warned {
				t.Errorf("rollout %d does not warn of the critical pod that was broken before", seed)
			}
		}
		c.wantQuorum()
		t.Logf("%d rollouts without a halt: %v", *rollouts, c.counts)
	})
}

func TestChurnRaisesNoIncident(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newChurn(t, false)
		var incidents status.Incidents
		for seed := 1; seed <= *rollouts; seed++ {
			c.roll(seed, func() {
				c.recordLostWorkloads()
				for _, event := range incidents.Observe(c.last.Status, time.Now()) {
					if c.isAboutLostWorkload(event) {
						t.Logf("rollout %d rightly notifies %s: %s", seed, event.Kind, event.Cause)
						continue
					}
					t.Errorf("rollout %d notifies %s: %s", seed, event.Kind, event.Cause)
				}
			})
		}
		t.Logf("%d rollouts without an alarm: %v", *rollouts, c.counts)
	})
}

func newChurn(t *testing.T, hasFailingPods bool) *churn {
	t.Helper()
	c := &churn{
		scenario:       newScenario(t, string(examples.HA)),
		hasFailingPods: hasFailingPods,
		failsUntil:     map[string]time.Time{},
		counts:         map[string]int{},
		lostAt:         map[string]time.Time{},
		brokenPods:     map[string]string{},
		shop:           kubesim.NewDeployment("default", "shop", 4),
	}

	// A pod is ready within three minutes.
	startups := rand.New(rand.NewPCG(1, 0))
	c.sim.podStartup = func() time.Duration { return time.Duration(startups.IntN(4)) * time.Minute }

	for _, w := range churnWorkloads {
		deployment := kubesim.NewDeployment("default", w.name, w.replicas)
		if w.critical {
			deployment.Spec.Template.Spec.PriorityClassName = "system-cluster-critical"
		}
		c.sim.kubernetes.ApplyDeployment(deployment)
	}
	c.sim.kubernetes.ApplyDeployment(c.shop)
	advance(3 * time.Minute)

	c.sim.onKubernetesRequest = func(*http.Request) { c.breakPods() }
	return c
}

// roll replaces the workers, and with every third seed the control plane. It calls observe after each reconcile.
func (c *churn) roll(seed int, observe func()) {
	c.Helper()
	c.random = rand.New(rand.NewPCG(uint64(seed), 0))
	c.reasons = nil
	types := []string{"t3.medium", "m5.large", "t3.large"}
	pace := []string{"{maxSurge: 1}", "{maxSurge: 0}", "{maxSurge: 2, maxUnavailable: 1}"}[c.random.IntN(3)]
	controlPlane, nodes, _ := strings.Cut(string(examples.HA), "  role: Node\n")
	controlPlane = strings.ReplaceAll(controlPlane, "t3.medium", types[seed/3%3])
	nodes = strings.Replace(nodes, "t3.medium", types[seed%3], 1)
	c.commitManifest(controlPlane+"  role: Node\n  rollingUpdate: "+pace+"\n"+nodes, fmt.Sprint("rollout-", seed))
	isDone := func() bool {
		if c.last.Report.Halted() || c.hasReported("did not recover") {
			c.Fatalf("rollout %d halted:\n%s", seed, strings.Join(c.reasons, "\n"))
		}
		if state, description := statustext.CommitStatus(c.last.Status, 0); state == commitstatus.Failure {
			c.Fatalf("the commit of rollout %d has failed: %s", seed, description)
		}
		observe()
		c.disturb()
		return c.isConverged()
	}
	c.until(fmt.Sprint("rollout ", seed), 8*time.Hour, isDone)

	// The watch goes on after a rollout. This release stays broken for longer than a pod may take to start.
	if seed%5 == 1 {
		c.breakShop(20 * time.Minute)
		c.until("the owner has mended the application", 2*time.Hour, func() bool { return isDone() && c.mendAt.IsZero() })
	}
}

const brokenImage = "broken"

func (c *churn) breakShop(lasting time.Duration) {
	if c.mendAt.IsZero() {
		c.counts["broken releases"]++
		c.ship(brokenImage)
	}
	c.mendAt = time.Now().Add(lasting)
}

// ship gives the application a new revision.
func (c *churn) ship(image string) {
	c.shop.Spec.Template.Spec.Containers = []corev1.Container{{Name: "app", Image: image}}
	c.sim.kubernetes.ReviseDeployment(c.shop)
}

// disturb is called once a simulated minute.
func (c *churn) disturb() {
	if !c.mendAt.IsZero() && time.Now().After(c.mendAt) {
		c.mendAt = time.Time{}
		c.ship(fmt.Sprint("release-", c.counts["broken releases"]))
	}

	nodes := c.workerNodes()
	node := nodes[c.random.IntN(len(nodes))]
	switch c.random.IntN(30) {
	case 0, 1:
		c.counts["scalings"]++
		_, err := c.AutoScaling.SetDesiredCapacity(c.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: aws.String(workers), DesiredCapacity: aws.Int32(3 + c.random.Int32N(4))})
		c.must(err)
	case 2:
		if len(nodes) > 1 {
			c.counts["spot interruptions"]++
			c.terminate(node)
		}
	case 3:
		if !c.hasFailingPods {
			return
		}
		c.counts["passing failures of a critical pod"]++
		c.failsUntil[node] = time.Now().Add(time.Duration(1+c.random.IntN(5)) * time.Minute)
	case 4:
		if c.mendAt.IsZero() {
			c.breakShop(time.Duration(2+c.random.IntN(20)) * time.Minute)
		}
	case 5:
		c.counts["changes of replicas"]++
		c.shop.Spec.Replicas = new(2 + c.random.Int32N(4))
		c.sim.kubernetes.ApplyDeployment(c.shop)
	}
}

// recordLostWorkloads finds the workloads whose last ready pods went down with their nodes, as in a spot interruption. An
// eviction does not count.
func (c *churn) recordLostWorkloads() {
	isUp := func(node string) bool { return slices.Contains(c.workerNodes(), node) }
	for workload, nodes := range c.readyOn {
		if !slices.ContainsFunc(nodes, isUp) {
			c.lostAt[workload] = time.Now()
		}
	}

	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	c.readyOn = map[string][]string{}
	for _, pod := range c.sim.kubernetes.Pods("default") {
		if app := pod.Labels["app"]; pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, isReady) {
			c.readyOn[app] = append(c.readyOn[app], pod.Spec.NodeName)
		}
	}
}

// isAboutLostWorkload reports whether an event is a true alarm, or its end.
func (c *churn) isAboutLostWorkload(event status.Event) bool {
	for workload, at := range c.lostAt {
		isDown := strings.Contains(event.Cause, "default/"+workload+" has 0 of") ||
			strings.Contains(event.Cause, "2 of 2 pods are not ready: system pod default/"+workload+"-")
		if time.Since(at) < 15*time.Minute && isDown {
			return true
		}
	}
	return false
}

func (c *churn) workerNodes() []string {
	c.sim.mu.Lock()
	defer c.sim.mu.Unlock()
	return slices.Sorted(maps.Keys(c.sim.workers))
}

// breakPods keeps one pod of each broken workload from being ready. When that pod goes, its replacement fails.
func (c *churn) breakPods() {
	c.mu.Lock()
	defer c.mu.Unlock()

	replicas := map[string][]string{} // oldest first
	for _, pod := range c.sim.kubernetes.Pods("default") {
		if app := pod.Labels["app"]; pod.DeletionTimestamp == nil {
			replicas[app] = append(replicas[app], pod.Name)
		}
	}
	for _, w := range churnWorkloads {
		isBroken := w.broken && (c.hasFailingPods || !w.critical)
		if pods := replicas[w.name]; isBroken && !slices.Contains(pods, c.brokenPods[w.name]) {
			c.brokenPods[w.name] = pods[len(pods)-1]
		}
	}

	broken := maps.Clone(c.brokenPods)
	c.sim.kubernetes.SetFaults(kubesim.Faults{FailsReadiness: func(pod corev1.Pod) bool {
		if pod.OwnerReferences[0].Kind == "DaemonSet" {
			return time.Now().Before(c.failsUntil[pod.Spec.NodeName])
		}
		return pod.Name == broken[pod.Labels["app"]] || pod.Spec.Containers[0].Image == brokenImage
	}})
}
