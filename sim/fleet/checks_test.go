package fleet

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
)

const (
	// minQuickCheckFleet is the size of the smallest fleet that gets quick checks.
	minQuickCheckFleet = 5
	// checkTimeout is the longest time until a cluster's next check ends. Checks are spread over the interval.
	checkTimeout = 2 * defaultInterval
)

// awaitQuickChecks reads events until each of the clusters has had a quick check.
func awaitQuickChecks(s *Service, clusters ...string) {
	s.t.Helper()
	converged := matchConverged(clusters)
	s.Await("quick checks", time.Hour, func(e Event) bool { return e.Quick && converged(e) })
}

// setReady sets the Ready condition of the cluster's first control-plane node or first worker, and returns the node's name. The
// change is not visible in AWS.
func setReady(c *cluster, controlPlane bool, status corev1.ConditionStatus) (name string) {
	nodes := c.listNodes()
	name = nodes[slices.IndexFunc(nodes, func(n node) bool { return (n.member != "") == controlPlane })].host.InstanceID
	c.mu.Lock()
	defer c.mu.Unlock()
	object := c.nodes[name].object.DeepCopy()
	object.Status.Conditions[0].Status = status
	c.nodes[name].object = object
	return name
}

func TestNotReadyNodeInQuickCheckTriggersReconcile(t *testing.T) {
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		s := f.Start(nil)
		awaitQuickChecks(s, f.Names...)
		broken := []string{f.Names[1], f.Names[3]}
		unreported := map[string]string{}
		for i, name := range broken {
			unreported[name] = setReady(f.clusters[name], i == 0, corev1.ConditionFalse)
		}
		s.Await("the statuses name the nodes", checkTimeout, func(e Event) bool {
			node, isBroken := unreported[e.Cluster]
			switch {
			case e.Type == Reconciled && e.Quick && isBroken:
				t.Fatalf("a quick check missed the NotReady node %s: %s", node, e)
			case e.Type == Reconciled && !e.Quick && !slices.Contains(broken, e.Cluster):
				t.Errorf("a healthy cluster got a full reconcile, want only quick checks: %s", e)
			case e.Type == Posted && isBroken && !strings.HasPrefix(e.Text, "success") && strings.Contains(e.Text, node):
				delete(unreported, e.Cluster)
			}
			return len(unreported) == 0
		})
		for i, name := range broken {
			setReady(f.clusters[name], i == 0, corev1.ConditionTrue)
		}
		awaitQuickChecks(s, broken...)
	})
}

func TestAnUnreachableClusterBacksOff(t *testing.T) {
	const (
		initialDelay = 5 * time.Second
		// attemptTimeout is the longest that one attempt waits for the cluster.
		attemptTimeout = time.Minute
	)
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		s := f.Start(nil)
		awaitQuickChecks(s, f.Names...)
		unreachable := f.Names[0]
		f.SetUnreachable(unreachable, true)
		var last Event
		delay, retriesAtMaxDelay, checks := initialDelay, 0, 0
		s.Await("two retries after the longest delay, and two checks in between", time.Hour, func(e Event) bool {
			if e.Type != Reconciled || e.Cluster != unreachable {
				return false
			}
			gap := e.At.Sub(last.At)
			early := gap < delay && !last.IsCheck()     // a retry that became due during a check follows it at once
			late := gap > delay+delay/10+attemptTimeout // a tenth is jitter
			if e.Healthy || e.Reason == schedule.Retry && (early || late) {
				t.Fatalf("got a reconcile %s after the last one, want an unhealthy result after a delay of %s: %s", gap, delay, e)
			}
			if delay == 64*initialDelay && e.IsCheck() {
				checks++
			} else if delay == 64*initialDelay {
				retriesAtMaxDelay++
			}
			if !last.At.IsZero() {
				delay = min(2*delay, 64*initialDelay)
			}
			last = e
			return retriesAtMaxDelay >= 2 && checks >= 2
		})

		f.SetUnreachable(unreachable, false)
		s.RequestCheck(unreachable, "ada")
		s.AwaitConverged(attemptTimeout, unreachable)
		awaitQuickChecks(s, unreachable)
	})
}

func TestAnUnreachableClusterDoesNotDelayAPushToAnother(t *testing.T) {
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		s := f.Start(func(cfg *sync.Config) { cfg.Parallel = 1 })
		s.AwaitConverged(checkTimeout, f.Names...)
		// The commit changes all clusters, so that they compete for the only worker with the same priority.
		unreachable, other := f.Names[:4], f.Names[4]
		for _, name := range unreachable {
			f.SetUnreachable(name, true)
		}
		commit := f.Push("machineType: t3.large\n  maxSize: 1", "machineType: t3.large\n  maxSize: 2", f.Names...)
		s.Await("the poll", time.Minute, func(e Event) bool { return e.Type == Polled && e.Commit == commit })
		s.Await("the reachable cluster is the first to be done", checkTimeout, func(e Event) bool {
			if e.Type == Reconciled && e.Reason == schedule.Poll && e.Cluster != other {
				t.Fatalf("%s was not reconciled first, so it waited for an unreachable cluster to time out: %s", other, e)
			}
			return e.Type == Reconciled && e.Cluster == other && describeMaxSize(f, other) == "2"
		})
	})
}

// describeMaxSize returns the maximum size of the Auto Scaling group that the "group size" drift changes.
func describeMaxSize(f *Fleet, cluster string) string {
	groups := f.api.sendForm(scalingAPI, "DescribeAutoScalingGroups", "AutoScalingGroupNames.member.1=nodes-us-east-1a."+cluster)
	_, rest, _ := strings.Cut(groups, "<MaxSize>")
	size, _, _ := strings.Cut(rest, "<")
	return size
}

func TestAPauseStopsDriftCorrectionInOneClusterOfAFleet(t *testing.T) {
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		var operator *access.Provider // like quorate pause, it shares no state with the service
		s := f.Start(func(cfg *sync.Config) { operator = access.New(cfg.Access) })
		awaitQuickChecks(s, f.Names...)
		paused, other := f.Names[2], f.Names[3]
		store, err := operator.ClusterStore(t.Context(), desired.Cluster{Name: paused, Region: regionName, ConfigBase: "s3://" + kopstest.Bucket + "/" + paused})
		check(t, err)
		_, err = store.SetPause(t.Context(), state.Request{Reason: "an incident", By: "ada", Source: "cli"})
		check(t, err)
		s.Await("the pause is reported before the next check", time.Minute, func(e Event) bool {
			return e.Type == Posted && e.Cluster == paused && strings.Contains(e.Text, "an incident")
		})

		drift := DriftNamed("group size")
		f.InjectDrift(paused, drift)
		f.InjectDrift(other, drift)
		found := 0
		s.Await("the drift is found in two checks", 2*checkTimeout, func(e Event) bool {
			if e.IsCheck() && e.Cluster == paused && e.DetectsDrift(drift) {
				found++
			}
			return found == 2
		})
		if kept, corrected := describeMaxSize(f, paused), describeMaxSize(f, other); kept != "40" || corrected != "1" {
			t.Fatalf("MaxSize = %s in the paused cluster, want 40; MaxSize = %s in the other cluster, want 1", kept, corrected)
		}

		_, err = store.Resume(t.Context(), state.Request{By: "ada", Source: "cli"})
		check(t, err)
		s.Await("the drift is corrected before the next check", time.Minute, func(Event) bool { return describeMaxSize(f, paused) == "1" })
		awaitQuickChecks(s, paused)
	})
}

func TestQuickChecksRunWhenReconcileExceedsTheInterval(t *testing.T) {
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		s := f.Start(func(cfg *sync.Config) {
			cfg.Schedule.Drift, cfg.Parallel = "@every 10s", minQuickCheckFleet
			cfg.Listeners.OnPlan = func(reconcile.Planned) { time.Sleep(15 * time.Second) }
		})
		converged := matchConverged(f.Names)
		s.Await("quick checks", 2*time.Minute, func(e Event) bool { return e.Quick && converged(e) })
	})
}

func TestRotationReadsTargetHealthAndFullCheckReconcilesAllClusters(t *testing.T) {
	const rotation, fullCheck = 2 * defaultInterval, 6 * defaultInterval
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		s := f.Start(func(cfg *sync.Config) { cfg.RotationInterval, cfg.FullCheckInterval = rotation, fullCheck })
		awaitQuickChecks(s, f.Names...)
		c := f.clusters[f.Names[0]]
		nodes := c.listNodes()
		target := nodes[slices.IndexFunc(nodes, func(n node) bool { return n.member != "" })].host.InstanceID
		parameters := []string{"TargetGroupArn=" + c.created["CreateTargetGroup"], "Targets.member.1.Id=" + target}
		f.api.sendForm(elbAPI, "DeregisterTargets", parameters...)
		s.Await("a reconcile for the target", rotation+checkTimeout, func(e Event) bool { return e.IsCheck() && !e.Quick && e.Cluster == c.name })
		f.api.sendForm(elbAPI, "RegisterTargets", parameters...)

		converged := matchConverged(f.Names[1:])
		s.Await("a reconcile of each unchanged cluster", fullCheck, func(e Event) bool { return e.IsCheck() && !e.Quick && converged(e) })
	})
}

func TestDriftIsCorrectedAlthoughRolesCannotBeListed(t *testing.T) {
	Simulate(t, minQuickCheckFleet, func(t *testing.T, f *Fleet) {
		s := f.Start(nil)
		awaitQuickChecks(s, f.Names...)
		f.Region.SetIntercept(awssim.OnOperation(iamAPI, "GetAccountAuthorizationDetails", awssim.Deny))
		name, warned := f.Names[0], false
		readPolicy := func() string {
			_, document, _ := strings.Cut(f.api.sendForm(iamAPI, "GetRolePolicy", "RoleName=nodes."+name, "PolicyName=nodes."+name), "<PolicyDocument>")
			document, _, _ = strings.Cut(document, "<")
			return document
		}
		f.InjectDrift(name, DriftNamed("role policy"))
		drifted := readPolicy()
		s.Await("a warning, and a corrected policy", checkTimeout, func(e Event) bool {
			warned = warned || e.Type == Logged && strings.Contains(e.Text, "iam:GetAccountAuthorizationDetails")
			return warned && readPolicy() != drifted
		})
		s.AwaitConverged(checkTimeout, f.Names...)
	})
}
