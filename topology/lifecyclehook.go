package topology

// LifecycleHook lets the instances of a group wait at a transition until they are told to go on. It has no tags. A hook
// belongs to the cluster if its group does and its name is one that kops gives; other hooks belong to the tools that made
// them.
type LifecycleHook struct {
	// Name is the hook's own, which is unique within its group.
	Name  string `json:"name"`
	Group Ref    `json:"group"`
	// Transition is [Launching] or [Terminating].
	Transition string `json:"transition"`
	// DefaultResult is CONTINUE or ABANDON: what becomes of an instance that no handler
	// lets go on.
	DefaultResult string `json:"defaultResult"`
	// Heartbeat is how long an instance waits, in seconds.
	Heartbeat int       `json:"heartbeat"`
	Ownership Ownership `json:"ownership"`
}

// The transitions of AWS.
const (
	Launching   = "autoscaling:EC2_INSTANCE_LAUNCHING"
	Terminating = "autoscaling:EC2_INSTANCE_TERMINATING"
)

func (h LifecycleHook) Ref() Ref { return Ref{KindLifecycleHook, h.Group.Name + "/" + h.Name} }

// TerminationHookName is the name that kops gives to the hook by which the node
// termination handler gets time to drain the instances of an instance group.
func TerminationHookName(group string) string { return group + "-NTHLifecycleHook" }
