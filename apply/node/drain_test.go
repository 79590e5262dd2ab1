package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/topology"
)

// workerState is the state of instance i-1 in a target group and in Kubernetes.
type workerState struct {
	target            string // empty if the instance is not registered
	cordoned, evicted bool
}

// fakeWorker is both APIs for one worker, whose group has a target group.
type fakeWorker struct {
	Kubernetes
	workerState
}

func (w *fakeWorker) Cordon(context.Context, kube.Node) error {
	w.cordoned = true
	return nil
}

func (w *fakeWorker) Uncordon(context.Context, kube.Node) error {
	w.cordoned = false
	return nil
}

func (w *fakeWorker) Drain(context.Context, kube.Node, kubeclient.DrainOptions) (kubeclient.Progress, error) {
	w.cordoned = true
	w.evicted = true
	return kubeclient.Progress{}, nil
}

func (w *fakeWorker) Do(req *http.Request) (*http.Response, error) {
	if err := req.ParseForm(); err != nil {
		return nil, err
	}
	action := req.PostForm.Get("Action")
	result := ""
	switch {
	case action == "DeregisterTargets":
		w.target = "draining"
	case action == "RegisterTargets":
		w.target = "initial"
	case action == "DescribeAutoScalingGroups":
		result = "<AutoScalingGroups><member><AutoScalingGroupName>nodes</AutoScalingGroupName><TargetGroupARNs><member>ingress</member></TargetGroupARNs></member></AutoScalingGroups>"
	case action == "DescribeTargetHealth" && w.target != "":
		result = "<TargetHealthDescriptions><member><Target><Id>i-1</Id></Target><TargetHealth><State>" + w.target + "</State></TargetHealth></member></TargetHealthDescriptions>"
	}
	body := fmt.Sprintf("<%[1]sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", action, result)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (w *fakeWorker) newRemover(have topology.Topology) *Remover {
	clients := awsapi.Clients{
		AutoScaling: autoscaling.New(autoscaling.Options{Region: "us-east-1", HTTPClient: w}),
		ELB:         elb.New(elb.Options{Region: "us-east-1", HTTPClient: w}),
	}
	return NewRemover(Config{
		Recorder:   NewRecorder(rollout.Untracked(condition.Condition{}), nil),
		Clients:    clients,
		Resources:  resource.New(resource.Config{Clients: clients, Now: time.Now}),
		Kubernetes: w,
		Reader:     discovery.AWSReader{Clients: clients},
		Now:        time.Now,
	}, input.Cluster{Observation: actual.Observation{State: actual.State{Topology: have}}})
}

func TestAWorkerLeavesItsTargetGroupBeforeAnyEviction(t *testing.T) {
	for name, c := range map[string]struct {
		healthCheck, target string
		want                workerState
	}{
		"it is in service":            {"EC2", "healthy", workerState{target: "draining", cordoned: true}},
		"its connections still drain": {"EC2", "draining", workerState{target: "draining", cordoned: true}},
		"it has left":                 {"EC2", "", workerState{cordoned: true, evicted: true}},
		"AWS would terminate it":      {"ELB", "healthy", workerState{target: "healthy", cordoned: true, evicted: true}},
	} {
		t.Run(name, func(t *testing.T) {
			fake := &fakeWorker{workerState: workerState{target: c.target}}
			group := asgtypes.AutoScalingGroup{HealthCheckType: &c.healthCheck, TargetGroupARNs: []string{"ingress"}}
			w := worker{Instance: pace.Instance{ID: "i-1"}, balancers: workerBalancers(group)}
			drains, err := fake.newRemover(topology.Topology{}).drainWorkers(t.Context(), topology.Ref{}, []worker{w})
			if err != nil {
				t.Fatal(err)
			}

			progress := drains[w.ID]
			if fake.workerState != c.want {
				t.Errorf("worker = %+v, want %+v", fake.workerState, c.want)
			}
			if progress.IsDrained() != c.want.evicted {
				t.Errorf("IsDrained() = %t, want %t", progress.IsDrained(), c.want.evicted)
			}
		})
	}
}

func TestAWorkerThatStaysRejoinsItsTargetGroup(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker}
	have, err := topology.New(group)
	if err != nil {
		t.Fatal(err)
	}
	fake := &fakeWorker{workerState: workerState{cordoned: true}}
	instance := topology.Instance{ID: "i-1", Group: group.Ref()}
	if err := fake.newRemover(have).undoDrain(t.Context(), instance, kube.Node{Draining: time.Unix(1, 0)}); err != nil {
		t.Fatal(err)
	}
	if want := (workerState{target: "initial"}); fake.workerState != want {
		t.Errorf("worker = %+v, want %+v", fake.workerState, want)
	}
}

func TestOnlyALastingRefusalPostponesADrain(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r := &Remover{cfg: Config{Now: func() time.Time { return now }}}
	refused := []kubeclient.BlockedPod{{Pod: "shop/web"}}
	for name, c := range map[string]struct {
		progress           kubeclient.Progress
		after              time.Duration
		postponed, overdue bool
	}{
		"a budget spaces evictions out": {progress: kubeclient.Progress{Blocked: refused}, after: time.Minute},
		"it refuses for an hour":        {progress: kubeclient.Progress{Blocked: refused}, after: time.Hour, postponed: true, overdue: true},
		"it can never allow one":        {progress: kubeclient.Progress{Blocked: refused, BlockedForever: true}, postponed: true},
		"a long grace period":           {progress: kubeclient.Progress{Terminating: []string{"shop/queue"}}, after: time.Hour},
	} {
		w := worker{node: kube.Node{Draining: now.Add(-c.after)}, progress: c.progress}
		postponed := r.isBlocked(topology.Ref{}, w)
		overdue := r.flagOverdueDrain(topology.Ref{}, w.node, w.progress).Overdue
		if postponed != c.postponed || overdue != c.overdue {
			t.Errorf("%s: postponed = %t, overdue = %t; want %t and %t", name, postponed, overdue, c.postponed, c.overdue)
		}
	}
}

func TestNothingIsEvictedWhileTheLastReplicasAreUnknown(t *testing.T) {
	fake := &fakeWorker{}
	r := fake.newRemover(topology.Topology{})
	r.cfg.Recorder = NewRecorder(rollout.Unrecorded(errors.New("S3 is down")), nil)
	_, err := r.drainWorkers(t.Context(), topology.Ref{}, []worker{{node: kube.Node{Ready: true}}})
	if !condition.IsWait(err) || fake.evicted {
		t.Errorf("error = %v, evicted = %t; want a wait and no eviction", err, fake.evicted)
	}
}
