package kopsnode

import (
	"context"
	"encoding/json"
	"strings"
	"time"
)

// hookInterval is the wall time between two attempts to complete a lifecycle action.
const hookInterval = 250 * time.Millisecond

// handleTerminations simulates the node termination handler, a control-plane pod. It reads termination events from the
// cluster's queue and completes their lifecycle actions. Unlike the real handler, it does not drain the node first. If no
// control-plane node is up, an instance is terminated when its lifecycle hook times out.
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
			// The call fails if the lifecycle action has already ended, which is fine.
			_ = n.host.Complete(event.Detail.Group, event.Detail.Hook, event.Detail.Instance)
		}
		n.host.Delete(queue, message.Receipt)
	}
}

// completeWarmPoolHook completes the lifecycle action of the warm pool's hook. It retries until the call succeeds, because the
// Auto Scaling group starts the action some time after the instance has booted.
func (n *node) completeWarmPoolHook(ctx context.Context) {
	ticker := time.NewTicker(hookInterval)
	defer ticker.Stop()
	for n.host.Complete(n.host.Tags["aws:autoscaling:groupName"], "kops-warmpool", n.host.InstanceID) != nil {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
