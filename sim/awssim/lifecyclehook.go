package awssim

import (
	"cmp"
	"slices"
	"time"
)

// lifecycleHook pauses instances at a transition until the lifecycle action is completed.
type lifecycleHook struct {
	Name          string
	Transition    string // launching or terminating
	DefaultResult string // CONTINUE or ABANDON; applies when the action times out
	Heartbeat     int    // seconds
	TargetARN     string // the notification target
	RoleARN       string
	Metadata      string
}

// The lifecycle transitions that a hook can pause.
const (
	launching   = "autoscaling:EC2_INSTANCE_LAUNCHING"
	terminating = "autoscaling:EC2_INSTANCE_TERMINATING"
)

// lifecycleAction is one instance waiting for one hook.
type lifecycleAction struct {
	Token    string
	Deadline time.Time
	Limit    time.Time // heartbeats cannot extend the deadline beyond this time
}

// maxLifecycleWait is the longest that heartbeats can keep an instance waiting. AWS's limit is 48 hours or 100 times the
// heartbeat timeout, whichever is less.
const maxLifecycleWait = 48 * time.Hour

func (h *lifecycleHook) timeout() time.Duration { return time.Duration(h.Heartbeat) * time.Second }

func (h *lifecycleHook) globalTimeout() time.Duration {
	return min(maxLifecycleWait, 100*h.timeout())
}

// hookSettings are the request parameters of a hook. Omitted parameters keep their current values.
type hookSettings struct {
	LifecycleHookName     string
	LifecycleTransition   string
	DefaultResult         string
	HeartbeatTimeout      int
	NotificationTargetARN *string
	RoleARN               string
	NotificationMetadata  string
}

// putHook creates or updates a lifecycle hook of the group.
func (g *scalingGroup) putHook(in hookSettings) error {
	h := lifecycleHook{Name: in.LifecycleHookName, DefaultResult: "ABANDON", Heartbeat: 3600} // AWS's defaults
	if existing, exists := g.Hooks[in.LifecycleHookName]; exists {
		h = *existing
	}
	h.Transition = cmp.Or(in.LifecycleTransition, h.Transition)
	h.DefaultResult = cmp.Or(in.DefaultResult, h.DefaultResult)
	h.Heartbeat = cmp.Or(in.HeartbeatTimeout, h.Heartbeat)
	h.RoleARN = cmp.Or(in.RoleARN, h.RoleARN)
	h.Metadata = cmp.Or(in.NotificationMetadata, h.Metadata)
	assignIfSet(&h.TargetARN, in.NotificationTargetARN)
	switch {
	case h.Name == "":
		return invalidScaling("LifecycleHookName is required")
	case h.Transition != launching && h.Transition != terminating:
		return invalidScaling("Invalid Lifecycle Transition '%s'. Valid values: %s, %s", h.Transition, launching, terminating)
	case h.DefaultResult != "CONTINUE" && h.DefaultResult != "ABANDON":
		return invalidScaling("Invalid DefaultResult '%s'. Valid values: CONTINUE, ABANDON", h.DefaultResult)
	case h.Heartbeat < 30 || h.Heartbeat > 7200:
		return invalidScaling("Heartbeat timeout must be between 30 and 7200 seconds")
	}
	g.Hooks[h.Name] = &h
	return nil
}

type putLifecycleHookInput struct {
	AutoScalingGroupName string
	hookSettings
}

func (w *world) putLifecycleHook(in putLifecycleHookInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error { return g.putHook(in.hookSettings) })
}

type describeLifecycleHooksInput struct {
	AutoScalingGroupName string
	LifecycleHookNames   []string
}

type describeLifecycleHooksOutput struct {
	Hooks members[lifecycleHookXML] `xml:"LifecycleHooks"`
}

type lifecycleHookXML struct {
	GroupName     string `xml:"AutoScalingGroupName"`
	Name          string `xml:"LifecycleHookName"`
	Transition    string `xml:"LifecycleTransition"`
	DefaultResult string
	Heartbeat     int    `xml:"HeartbeatTimeout"`
	GlobalTimeout int    // seconds
	TargetARN     string `xml:"NotificationTargetARN,omitempty"`
	RoleARN       string `xml:",omitempty"`
	Metadata      string `xml:"NotificationMetadata,omitempty"`
}

// describeLifecycleHooks returns no hooks for a group that does not exist, because kops calls it before it creates the group.
func (w *world) describeLifecycleHooks(in describeLifecycleHooksInput) (describeLifecycleHooksOutput, error) {
	var out describeLifecycleHooksOutput
	g, err := w.scalingGroup(in.AutoScalingGroupName)
	if err != nil {
		return out, nil //nolint:nilerr // the only possible error is that the group does not exist
	}
	for _, h := range sortedRows(g.Hooks) {
		if len(in.LifecycleHookNames) == 0 || slices.Contains(in.LifecycleHookNames, h.Name) {
			out.Hooks.Members = append(out.Hooks.Members, lifecycleHookXML{
				g.Name, h.Name, h.Transition, h.DefaultResult, h.Heartbeat, int(h.globalTimeout() / time.Second),
				h.TargetARN, h.RoleARN, h.Metadata,
			})
		}
	}
	return out, nil
}

type lifecycleHookInput struct {
	AutoScalingGroupName string
	LifecycleHookName    string
}

// deleteLifecycleHook completes the hook's pending actions, as AWS does: with ABANDON for launching instances, and with
// CONTINUE for terminating ones.
func (w *world) deleteLifecycleHook(in lifecycleHookInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error {
		h, exists := g.Hooks[in.LifecycleHookName]
		if !exists {
			return invalidScaling("No Lifecycle Hook found with name '%s'", in.LifecycleHookName)
		}
		delete(g.Hooks, h.Name)
		for _, i := range g.Instances {
			if _, waits := i.Actions[h.Name]; waits {
				i.completeAction(h.Name, h.Transition == launching)
			}
		}
		return nil
	})
}

// beginActions starts a lifecycle action for every hook of a transition. It reports whether there are any such hooks.
func (w *world) beginActions(g *scalingGroup, i *groupInstance, transition string) bool {
	i.Actions = map[string]*lifecycleAction{}
	for _, h := range sortedRows(g.Hooks) {
		if h.Transition == transition {
			i.Actions[h.Name] = &lifecycleAction{w.region.ids.uuid(), w.now().Add(w.scaled(h.timeout())), w.now().Add(w.scaled(h.globalTimeout()))}
			w.publishLifecycleEvent(g, i, h)
		}
	}
	return len(i.Actions) > 0
}

// publishLifecycleEvent sends the event for a new lifecycle action to EventBridge.
func (w *world) publishLifecycleEvent(g *scalingGroup, i *groupInstance, h *lifecycleHook) {
	verb, origin, destination := "launch", i.origin(), i.destination()
	if h.Transition == terminating {
		verb, origin, destination = "terminate", i.destination(), "EC2"
	}
	detail := map[string]any{
		"LifecycleActionToken": i.Actions[h.Name].Token, "AutoScalingGroupName": g.Name, "LifecycleHookName": h.Name,
		"EC2InstanceId": i.ID, "LifecycleTransition": h.Transition, "Origin": origin, "Destination": destination,
	}
	w.publish("aws.autoscaling", "EC2 Instance-"+verb+" Lifecycle Action", g.ARN, detail)
}

// expireActions completes the actions that have timed out with their hook's default result.
func (w *world) expireActions(g *scalingGroup, i *groupInstance) {
	for name, a := range i.Actions {
		if !w.now().Before(a.Deadline) {
			h, exists := g.Hooks[name]
			i.completeAction(name, !exists || h.DefaultResult == "ABANDON")
		}
	}
}

// completeAction ends the instance's action for a hook. Abandoning an action also ends the instance's other actions.
func (i *groupInstance) completeAction(hook string, abandon bool) {
	delete(i.Actions, hook)
	if abandon {
		i.Abandoned = true
		clear(i.Actions)
	}
}

type lifecycleActionInput struct {
	lifecycleHookInput
	InstanceID string `wire:"InstanceId"`
	Token      string `wire:"LifecycleActionToken"`
}

// find returns the pending action that the request identifies by instance ID or token.
func (in lifecycleActionInput) find(g *scalingGroup) (*groupInstance, *lifecycleAction, error) {
	if _, exists := g.Hooks[in.LifecycleHookName]; !exists {
		return nil, nil, invalidScaling("No Lifecycle Hook found with name '%s'", in.LifecycleHookName)
	}
	for _, i := range g.Instances {
		a, waits := i.Actions[in.LifecycleHookName]
		if waits && (in.InstanceID == "" || in.InstanceID == i.ID) && (in.Token == "" || in.Token == a.Token) && in.InstanceID+in.Token != "" {
			return i, a, nil
		}
	}
	return nil, nil, invalidScaling("No active Lifecycle Action found with instance ID %s", cmp.Or(in.InstanceID, in.Token))
}

type completeLifecycleActionInput struct {
	lifecycleActionInput
	LifecycleActionResult string
}

func (w *world) completeLifecycleAction(in completeLifecycleActionInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error {
		if in.LifecycleActionResult != "CONTINUE" && in.LifecycleActionResult != "ABANDON" {
			return invalidScaling("Invalid LifecycleActionResult '%s'. Valid values: CONTINUE, ABANDON", in.LifecycleActionResult)
		}
		i, _, err := in.find(g)
		if err != nil {
			return err
		}
		i.completeAction(in.LifecycleHookName, in.LifecycleActionResult == "ABANDON")
		return nil
	})
}

func (w *world) recordLifecycleActionHeartbeat(in lifecycleActionInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error {
		_, a, err := in.find(g)
		if err != nil {
			return err
		}
		a.Deadline = w.now().Add(w.scaled(g.Hooks[in.LifecycleHookName].timeout()))
		if a.Deadline.After(a.Limit) {
			a.Deadline = a.Limit
		}
		return nil
	})
}
