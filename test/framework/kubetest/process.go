package kubetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubectl/pkg/util/podutils"
)

// ProcessLabel marks the pods that the fake kubelets skip, because [ControlPlane.RunProcesses] runs them.
const ProcessLabel = "kubetest/process"

// A Launcher returns the command that stands in for a pod's container, and the URL of its readiness probe.
type Launcher func(*corev1.Pod) (cmd *exec.Cmd, readinessURL string)

// RunProcesses runs a process for each scheduled pod with [ProcessLabel], until ctx ends. As with a real kubelet, the pod is ready
// while its probe succeeds, and a deleted pod gets SIGTERM and stays until its process has exited.
//
// It fails if a process exits by itself or with an error, outlasts its grace period, or loses its node without an eviction.
func (c *ControlPlane) RunProcesses(ctx context.Context, launch Launcher) error {
	processes := map[types.UID]*podProcess{}
	defer func() {
		for _, p := range processes {
			_ = p.cmd.Process.Kill() // it may have exited
			<-p.exited
		}
	}()

	for {
		if err := c.syncProcesses(ctx, launch, processes); err != nil && ctx.Err() == nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(mirrorInterval):
		}
	}
}

func (c *ControlPlane) syncProcesses(ctx context.Context, launch Launcher, processes map[types.UID]*podProcess) error {
	pods, err := c.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: ProcessLabel, FieldSelector: "spec.nodeName!="})
	if err != nil {
		return fmt.Errorf("list the pods: %w", err)
	}

	gone := maps.Clone(processes)
	for _, pod := range pods.Items {
		delete(gone, pod.UID)
		if processes[pod.UID] == nil {
			started, err := startProcess(launch(&pod))
			if err != nil {
				return fmt.Errorf("start pod %s: %w", pod.Name, err)
			}
			processes[pod.UID] = started
		}
		if err := c.syncProcess(ctx, &pod, processes[pod.UID]); err != nil && !apierrors.IsConflict(err) {
			return fmt.Errorf("pod %s: %w", pod.Name, err)
		}
	}

	for uid, p := range gone {
		if !p.hasExited() {
			return fmt.Errorf("pod %s was removed while its process ran", uid)
		}
	}
	return nil
}

func (c *ControlPlane) syncProcess(ctx context.Context, pod *corev1.Pod, p *podProcess) error {
	pods := c.Client.CoreV1().Pods(pod.Namespace)
	switch {
	case p.hasExited():
		if !p.signaled || !p.cmd.ProcessState.Success() {
			return fmt.Errorf("its process ended unexpectedly: %s", p.cmd.ProcessState)
		}
		return pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
	case pod.DeletionTimestamp != nil:
		return p.terminate(pod.DeletionTimestamp.Time)
	}

	isReady := p.probe(ctx)
	if pod.Status.Phase == corev1.PodRunning && podutils.IsPodReady(pod) == isReady {
		return nil
	}

	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}
	if isReady {
		ready.Status = corev1.ConditionTrue
	}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{ready}
	_, err := pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	return err
}

// A podProcess is the process of one pod.
type podProcess struct {
	cmd          *exec.Cmd
	readinessURL string
	exited       chan struct{}
	signaled     bool
}

func startProcess(cmd *exec.Cmd, readinessURL string) (*podProcess, error) {
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	p := &podProcess{cmd: cmd, readinessURL: readinessURL, exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // the result is read from ProcessState
	}()
	return p, nil
}

func (p *podProcess) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// terminate sends SIGTERM once.
func (p *podProcess) terminate(deadline time.Time) error {
	if time.Now().After(deadline) {
		return errors.New("its process has outlasted the grace period")
	}
	if p.signaled {
		return nil
	}

	p.signaled = true
	return p.cmd.Process.Signal(syscall.SIGTERM)
}

func (p *podProcess) probe(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.readinessURL, nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
