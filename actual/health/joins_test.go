package health

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestAGroupWhoseInstancesNeverJoinIsAFinding(t *testing.T) {
	launchVersion := func(version string) change {
		return func(o *evidence) { o.LaunchedVersions = map[topology.Ref]string{workers.Ref(): version} }
	}
	boot := func(revision string) change {
		return func(o *evidence) { o.BootRevisions = map[topology.Ref]string{workers.Ref(): revision} }
	}
	launch := func(id string) change {
		return func(o *evidence) {
			instance := o.Instances[3]
			instance.ID = id
			instance.Launched = o.At
			instance.TemplateVersion = "2"
			o.Instances = append(o.Instances, instance)
		}
	}
	join := func(id string) change {
		return func(o *evidence) { o.Nodes[id] = kube.Node{Name: id, Ready: true} }
	}
	remove := keepWorkers(2)
	failTwiceAnd := func(later ...change) []change {
		return append([]change{launch("x"), after(10 * time.Minute), remove, launch("y"), after(10 * time.Minute), remove}, later...)
	}
	oldNodeHasTheTemplate := func(o *evidence) { o.Instances[3].TemplateVersion = "2" }

	for name, tc := range map[string]struct {
		steps []change
		want  bool
	}{
		"two instances in a row are removed before they are late": {
			steps: failTwiceAnd(),
			want:  true,
		},
		"the finding outlasts the demand": {
			steps: failTwiceAnd(after(48 * time.Hour)),
			want:  true,
		},
		"the finding outlasts an outage of the API": {
			steps: failTwiceAnd(func(o *evidence) { o.KubernetesError = "timeout" }, func(o *evidence) { o.KubernetesError = "" }),
			want:  true,
		},
		"one instance may be bad hardware": {
			steps: []change{launch("x"), after(time.Hour), remove, launch("y"), after(5 * time.Minute)},
		},
		"instances that had no time to boot prove nothing": {
			steps: []change{launch("x"), after(time.Minute), remove, launch("y"), after(time.Minute), remove},
		},
		"instances that boot together are one attempt": {
			steps: []change{launch("x"), launch("y"), after(10 * time.Minute), remove},
		},
		"a node that joins ends the finding for good": {
			steps: failTwiceAnd(launch("z"), join("z"), remove),
		},
		"another template ends the finding": {
			steps: failTwiceAnd(launchVersion("3")),
		},
		"a version with only a new tag does not end the finding": {
			steps: append([]change{boot("a")}, failTwiceAnd(launchVersion("3"))...),
			want:  true,
		},
		"a fix ends the finding although a probe sees it before a plan": {
			steps: append([]change{boot("a")}, failTwiceAnd(launchVersion("3"), boot("b"))...),
		},
		"another mixed instances policy ends the finding": {
			steps: failTwiceAnd(func(o *evidence) { o.Groups[0].Mixed.OnDemandStrategy = topology.OnDemandPrioritized }),
		},
		"a maxSize of zero ends the finding": {
			steps: failTwiceAnd(func(o *evidence) { o.Groups[0].Max = 0 }),
		},
		"deleting the group ends the finding": {
			steps: failTwiceAnd(func(o *evidence) { o.Groups = o.Groups[1:] }),
		},
		"a template that used to work is reported through the autoscaler's backoff": {
			steps: failTwiceAnd(oldNodeHasTheTemplate, after(30*time.Minute)),
			want:  true,
		},
		"a template that used to work is no longer reported once the attempts have stopped": {
			steps: failTwiceAnd(oldNodeHasTheTemplate, after(time.Hour)),
		},
	} {
		t.Run(name, func(t *testing.T) {
			seen := healthyCluster()
			seen.Groups[0].Max = 6
			launchVersion("2")(&seen)

			var report Report
			for _, step := range tc.steps {
				step(&seen)
				report = assess(seen, report)
			}

			got := slices.ContainsFunc(report.Findings, func(c condition.Condition) bool { return c.Is(condition.NodesNeverJoin) })
			if got != tc.want {
				t.Errorf("health = %q, want the finding: %t", describe(report), tc.want)
			}
		})
	}
}

func TestAFailingNodePoolIsAFindingAfterARestart(t *testing.T) {
	pool := topology.NodePool{Name: "batch", Template: "a"}

	for name, tc := range map[string]struct {
		hasReadPools bool
		pools        []topology.NodePool
		want         bool
	}{
		"no plan has read the pools yet": {
			want: true,
		},
		"the pool has the same template": {
			hasReadPools: true,
			pools:        []topology.NodePool{pool},
			want:         true,
		},
		"the pool has another template": {
			hasReadPools: true,
			pools:        []topology.NodePool{{Name: pool.Name, Template: "b"}},
		},
		"Karpenter was removed": {
			hasReadPools: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			seen := healthyCluster()
			seen.Pools = tc.pools
			seen.HasReadPools = tc.hasReadPools
			stored := FailedJoinsByGroup{pool.Ref(): {Template: pool.Template, Count: 2, Waited: time.Hour}}

			report := assess(seen, Report{FailedJoins: stored})

			got := slices.ContainsFunc(report.Findings, func(c condition.Condition) bool { return c.Is(condition.NodesNeverJoin) })
			if got != tc.want {
				t.Errorf("health = %q, want the finding: %t", describe(report), tc.want)
			}
		})
	}
}
