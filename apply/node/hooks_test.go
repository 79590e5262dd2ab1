package node

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// fakeDrainer returns the same result for every drain.
type fakeDrainer struct {
	Kubernetes
	left kubeclient.Progress
	err  error
}

func (d fakeDrainer) Drain(context.Context, kube.Node, kubeclient.DrainOptions) (kubeclient.Progress, error) {
	return d.left, d.err
}

// hookRecorder records the lifecycle actions that are completed.
type hookRecorder struct{ completed []string }

func (h *hookRecorder) Do(req *http.Request) (*http.Response, error) {
	err := req.ParseForm()
	h.completed = append(h.completed, req.PostForm.Get("LifecycleHookName")+" "+req.PostForm.Get("InstanceId"))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

func TestATerminationHookIsCompletedOnlyForAnInstanceThatQuorateDrained(t *testing.T) {
	a, b := topology.AutoScalingGroup{Name: "a"}, topology.AutoScalingGroup{Name: "b"}
	hook := func(name string, group topology.AutoScalingGroup, transition string, owner topology.Ownership) topology.Resource {
		return topology.LifecycleHook{Name: name, Group: group.Ref(), Transition: transition, Ownership: owner}
	}
	have, err := topology.New(a, b,
		hook("drain", a, topology.Terminating, topology.Owned), hook("foreign", a, topology.Terminating, topology.Shared),
		hook("launch", a, topology.Launching, topology.Owned), hook("elsewhere", b, topology.Terminating, topology.Owned),
	)
	if err != nil {
		t.Fatal(err)
	}
	draining := map[string]kube.Node{"i-1": {Draining: time.Unix(1, 0)}}
	for name, c := range map[string]struct {
		lifecycle string
		nodes     map[string]kube.Node
		api       fakeDrainer
		want      []string
	}{
		"it is drained":              {"Terminating:Wait", draining, fakeDrainer{}, []string{"drain i-1"}},
		"it is not at the hook yet":  {"Terminating", draining, fakeDrainer{}, nil},
		"Quorate did not drain it":   {"Terminating:Wait", map[string]kube.Node{"i-1": {}}, fakeDrainer{}, nil},
		"a pod is left":              {"Terminating:Wait", draining, fakeDrainer{left: kubeclient.Progress{Terminating: []string{"shop/web"}}}, nil},
		"its pods cannot be listed":  {"Terminating:Wait", draining, fakeDrainer{err: errors.New("refused")}, nil},
		"Kubernetes does not answer": {"Terminating:Wait", nil, fakeDrainer{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var recorder hookRecorder
			clients := awsapi.Clients{AutoScaling: autoscaling.New(autoscaling.Options{Region: "us-east-1", HTTPClient: &recorder})}
			r := NewRemover(Config{Clients: clients, Resources: &resource.Client{}, Kubernetes: c.api, Now: time.Now}, input.Cluster{Observation: actual.Observation{State: actual.State{Topology: have}}})
			live := actual.Group{Instances: []actual.GroupInstance{{ID: "i-1", Lifecycle: c.lifecycle}}}
			if err := r.completeHooks(t.Context(), a.Ref(), live, c.nodes); !slices.Equal(recorder.completed, c.want) {
				t.Errorf("completed %v (%v), want %v", recorder.completed, err, c.want)
			}
		})
	}
}
