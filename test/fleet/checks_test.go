//go:build integration

package fleet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/kopstest"
)

const (
	// smallFleet is the size from which the service finds pauses by listing the state store.
	smallFleet = 5
	// checkTimeout is the longest time until a cluster's next check ends: the interval, its jitter and the reconcile.
	checkTimeout = defaultInterval + 2*time.Minute
)

func TestAnUnreachableClusterBacksOff(t *testing.T) {
	const (
		initialDelay = 5 * time.Second
		// attemptTimeout is the longest that one attempt waits for the cluster.
		attemptTimeout = time.Minute
	)
	Simulate(t, 1, func(t *testing.T, f *Fleet) {
		s := f.Start(nil)
		s.AwaitConverged(checkTimeout, f.Names...)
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
	})
}

func TestAnUnreachableClusterDoesNotDelayAPushToAnother(t *testing.T) {
	Simulate(t, smallFleet, func(t *testing.T, f *Fleet) {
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
	Simulate(t, smallFleet, func(t *testing.T, f *Fleet) {
		var operator *access.Provider // like quorate pause, it shares no state with the service
		s := f.Start(func(cfg *sync.Config) { operator = access.New(cfg.Access) })
		s.AwaitConverged(checkTimeout, f.Names...)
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
		s.AwaitConverged(checkTimeout, paused)
	})
}

func TestRollAtStartsAtTheFirstCheckAfterItsTime(t *testing.T) {
	Simulate(t, smallFleet, func(t *testing.T, f *Fleet) {
		const group = "\n  name: nodes-us-east-1a\n"
		name := f.Names[0]
		due := time.Now().Add(checkTimeout)
		f.Push(group, group+"  annotations: {quorate.dev/roll-at: '"+due.UTC().Format(time.RFC3339)+"'}\n", name)
		s := f.Start(nil)
		isRolling := func(e Event) bool {
			return e.IsCheck() && e.Cluster == name && slices.Contains(e.Changes, topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes-us-east-1a." + name})
		}
		if s.Watch(time.Until(due), isRolling) {
			t.Fatal("the rollout began before its time")
		}
		s.Await("the rollout begins", checkTimeout, isRolling)
		s.AwaitConverged(time.Hour, name)
	})
}
