package rollout

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
)

func TestAnExcuseEndsWhenItsSubjectIsSeenHealthy(t *testing.T) {
	failPods := func(name string) func(*rollout, bool) {
		return func(r *rollout, fails bool) { r.setPodState(map[bool]string{true: crashLoop}[fails], name) }
	}

	for name, setFailing := range map[string]func(r *rollout, fails bool){
		"a Deployment": failPods("dns"),
		"a DaemonSet":  failPods("agent-i-b"),
		"nodes": func(r *rollout, fails bool) {
			for _, id := range []string{"i-b1", "i-b2"} {
				r.in.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: id, Instance: id, Ready: !fails}
			}
		},
		"a check": func(r *rollout, fails bool) {
			r.checks.Results = []actual.CheckResult{{Name: "errors", State: map[bool]actual.CheckState{true: actual.CheckFailing, false: actual.CheckPassing}[fails]}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.plan.touchesAll = true
			r.deploy("dns-1", "i-a2", true)
			setFailing(r, true)
			r.reconcile(20)
			r.wantWait(groupA, "i-a1", "")

			setFailing(r, false)
			r.reconcile(1)
			setFailing(r, true)
			r.reconcile(20)
			r.wantWait(groupA, "i-a1", condition.HealthRegressed)
		})
	}
}

func TestTheSuccessorOfACrashingPodMustLastToEndItsExcuse(t *testing.T) {
	r := newRollout(t)
	r.deploy("dns-1", "i-a2", true)
	r.setPodState(crashLoop, "dns")
	r.reconcile(1)

	r.in.Kubernetes.Pods[len(r.in.Kubernetes.Pods)-1].Created = r.in.At
	r.setPodState("", "dns")
	r.reconcile(1)
	r.setPodState(crashLoop, "dns")
	r.reconcile(20)
	r.wantWait(groupA, "i-a1", "")
}

func TestAnExcuseOutlastsTheMoveOfTheBrokenPod(t *testing.T) {
	r := newRollout(t)
	r.deploy("dns-1", "i-a2", true)
	r.deploy("dns-2", "i-b1", true)
	pods := r.in.Kubernetes.Pods
	broken := &pods[len(pods)-1]
	broken.Ready, broken.Problem, broken.State = false, "is not ready", crashLoop
	r.reconcile(1)

	broken.Problem, broken.State, broken.Terminating = "", "", true
	r.reconcile(1)
	broken.Problem, broken.State, broken.Terminating = "is not ready", crashLoop, false
	r.reconcile(20)
	r.wantWait(groupA, "i-a1", "")
}

func TestAPodThatHasEndedKeepsNoExcuse(t *testing.T) {
	r := newRollout(t)
	r.plan.touchesAll = true
	r.deploy("dns-1", "i-a2", true)
	r.deploy("dns-2", "i-b1", true)
	r.deploy("dns-3", "i-b2", true)
	pods := r.in.Kubernetes.Pods
	ended, broken := &pods[len(pods)-2], &pods[len(pods)-1]
	ended.Ready = false
	broken.Ready, broken.Problem, broken.State = false, "is not ready", crashLoop
	r.reconcile(1)

	broken.Ready, broken.Problem, broken.State = true, "", ""
	r.reconcile(1)
	broken.Ready, broken.Problem, broken.State = false, "is not ready", crashLoop
	r.reconcile(20)
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)
}
