package rollout

import (
	"testing"

	"github.com/quorate/quorate/apply/input"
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
			r.checks.Results = []CheckResult{{Name: "errors", State: map[bool]CheckState{true: CheckFailing, false: CheckPassing}[fails]}}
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

func TestAPauseDoesNotHideACheckThatFailsAfterTheRollout(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.Record.Finish()
	r.save()

	r.in.Mode = input.ModeFinishInFlight
	r.checks.Results = []CheckResult{{Name: "errors", State: CheckFailing, Message: "too many"}}
	r.reconcile(1)
	if !r.Summarize().FailingCheck.IsSet() {
		t.Error("the failing check is not reported")
	}
}
