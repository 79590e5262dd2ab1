package kopsnode

import (
	"context"
	"encoding/json"
	"strings"
	"time"
)

// hookInterval is the wall time between two checks of what waits for a lifecycle hook.
const hookInterval = 250 * time.Millisecond

// handleTerminations stands for the node termination handler, a pod of the control plane: it takes the events of
// instances that wait for their end out of the cluster's queue, and lets them go. A real one drains the node
// first; this one does not. Where no control plane works, an instance goes when its hook gives up.
func (n *node) handleTerminations() {
	queue := strings.ReplaceAll(n.boot.Cluster, ".", "-") + "-nth"
	for _, message := range n.host.Receive(queue) {
		var event struct {
			Detail struct {
				Transition string `json:"LifecycleTransition"`
				Group      string `json:"AutoScalingGroupName"`
				Hook       string `json:"LifecycleHookName"`
				Instance   string `json:"EC2InstanceId"`
			} `json:"detail"`
		}
		if json.Unmarshal([]byte(message.Body), &event) == nil && event.Detail.Transition == "autoscaling:EC2_INSTANCE_TERMINATING" {
			// It fails if the instance no longer waits, which is as good.
			_ = n.host.Complete(event.Detail.Group, event.Detail.Hook, event.Detail.Instance)
		}
		n.host.Delete(queue, message.Receipt)
	}
}

// tellPrepared says at the hook of a warm pool that the instance is ready, until somebody listens: the group asks
// its hooks some time after the instance has come up.
func (n *node) tellPrepared(ctx context.Context) {
	again := time.NewTicker(hookInterval)
	defer again.Stop()
	for n.host.Complete(n.host.Tags["aws:autoscaling:groupName"], "kops-warmpool", n.host.InstanceID) != nil {
		select {
		case <-again.C:
		case <-ctx.Done():
			return
		}
	}
}
