package kubeclient

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAPodBetweenTwoCrashesIsNotReady(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		exitCode         int32
		lastRun, thisRun time.Duration
		problem          string
	}{
		"it has not outlived its last run": {1, time.Minute, 119 * time.Second, "has restarted: agent exited with code 1 after 1m0s"},
		"it has run twice as long":         {1, time.Minute, 2 * time.Minute, ""},
		"it failed once after a long run":  {137, 9 * time.Minute, time.Second, ""},
		"it exited without an error":       {0, time.Minute, time.Second, ""},
	} {
		started := now.Add(-c.thisRun)
		got := convertPod(corev1.Pod{Status: corev1.PodStatus{
			Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{{
				Name: "agent", Ready: true, RestartCount: 1,
				State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(started)}},
				LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
					ExitCode: c.exitCode, StartedAt: metav1.NewTime(started.Add(-c.lastRun)), FinishedAt: metav1.NewTime(started),
				}},
			}},
		}}, now)
		if got.Problem != c.problem || got.Ready != (c.problem == "") {
			t.Errorf("%s: ready is %t, and the problem is %q; want %q", name, got.Ready, got.Problem, c.problem)
		}
	}
}
