package topology

// LifecycleHook pauses the instances of a group during launch or termination. Hooks have no tags. A hook belongs to the cluster
// if its group does and it has a name that kops uses. Other hooks belong to the tools that created them.
type LifecycleHook struct {
	// Name is unique within the group.
	Name  string `json:"name"`
	Group Ref    `json:"group"`
	// Transition is [Launching] or [Terminating].
	Transition string `json:"transition"`
	// DefaultResult is CONTINUE or ABANDON. It applies if no handler completes the hook in time.
	DefaultResult string `json:"defaultResult"`
	// Heartbeat is how long an instance waits, in seconds.
	Heartbeat int       `json:"heartbeat"`
	Ownership Ownership `json:"ownership"`
}

// Auto Scaling lifecycle transitions.
const (
	Launching   = "autoscaling:EC2_INSTANCE_LAUNCHING"
	Terminating = "autoscaling:EC2_INSTANCE_TERMINATING"
)

func (h LifecycleHook) Ref() Ref {
	return Ref{Kind: KindLifecycleHook, Name: h.Group.Name + "/" + h.Name}
}

// TerminationHookName returns kops's name for the hook that gives the node termination handler time to drain the instances of
// an instance group.
func TerminationHookName(group string) string { return group + "-NTHLifecycleHook" }
