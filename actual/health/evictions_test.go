package health

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestAnEvictedWorkloadIsAFindingUntilItRecovers(t *testing.T) {
	const web = "shop/Deployment/web"
	ready := kube.Pod{Name: "shop/web-1", Node: "w1", Workload: web, Movable: true, Ready: true}
	pending := kube.Pod{Name: "shop/web-2", Workload: web, Movable: true, Problem: "is pending"}

	for name, tc := range map[string]struct {
		pods     []kube.Pod
		replicas int
		timeLeft time.Duration
		ignored  []string
		want     string
	}{
		"a pod that still has time is only pending": {
			pods:     []kube.Pod{ready, pending},
			replicas: 2,
			timeLeft: time.Minute,
			want:     "Healthy 1 pending",
		},
		"a pod that is late degrades the cluster": {
			pods:     []kube.Pod{ready, pending},
			replicas: 2,
			want:     "Degraded WorkloadNotRecovered",
		},
		"pods that are never created count too": {
			pods:     []kube.Pod{ready},
			replicas: 2,
			want:     "Degraded WorkloadNotRecovered",
		},
		"the loss of the last pod is a finding of its own, so it is notified again": {
			pods:     []kube.Pod{pending, pending},
			replicas: 2,
			want:     "Degraded WorkloadDown",
		},
		"a workload that is down gets no more time": {
			pods:     []kube.Pod{pending, pending},
			replicas: 2,
			timeLeft: time.Minute,
			want:     "Degraded WorkloadDown",
		},
		"the workload needs no more pods than it had": {
			pods:     []kube.Pod{ready, ready, pending},
			replicas: 3,
			want:     "Healthy",
		},
		"scaling it down ends the finding": {
			pods:     []kube.Pod{ready},
			replicas: 1,
			want:     "Healthy",
		},
		"deleting it ends the finding": {
			want: "Healthy",
		},
		"ignoring it ends the finding": {
			replicas: 2,
			ignored:  []string{web},
			want:     "Healthy",
		},
	} {
		t.Run(name, func(t *testing.T) {
			seen := healthyCluster()
			seen.Pods = append(seen.Pods, tc.pods...)
			seen.Rolling = map[topology.Ref]topology.RollingUpdate{workers.Ref(): {IgnoreHealth: tc.ignored}}
			seen.Unrecovered = Evictions{web: {Ready: 2, Since: noon.Add(-time.Hour - time.Second), Limit: time.Hour + tc.timeLeft}}
			if tc.replicas > 0 {
				seen.Replicas = map[string]int{web: tc.replicas}
			}

			if got := describe(assess(seen, Report{})); got != tc.want {
				t.Errorf("health = %q, want %q", got, tc.want)
			}
		})
	}
}
