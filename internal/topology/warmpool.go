package topology

// WarmPool is a pool of pre-initialized instances that lets a group scale out faster. The zero value means no pool.
type WarmPool struct {
	// State is the state of the pool's instances: "Stopped", "Running" or "Hibernated". It is empty if there is no pool.
	State string `json:"state"`
	// MinSize is the minimum number of instances in the pool.
	MinSize int `json:"minSize"`
	// MaxPrepared is the maximum number of instances in the group and the pool together. [GroupMaximum] means the group's
	// maximum size.
	MaxPrepared int `json:"maxPrepared"`
	// Reuse returns instances to the pool when the group shrinks.
	Reuse bool `json:"reuse,omitzero"`
	// Removing is true while AWS terminates the pool's instances and deletes the pool. It is only set on a pool that was read
	// from AWS.
	Removing bool `json:"removing,omitzero"`
}

// The warm pool defaults of both kops and AWS.
const (
	WarmPoolStopped = "Stopped"
	// GroupMaximum is AWS's value for a pool that is only limited by the maximum size of its group.
	GroupMaximum = -1
)

// IsZero reports whether there is no pool.
func (p WarmPool) IsZero() bool { return p == WarmPool{} }

// WarmPoolHookName is kops's name for the lifecycle hook that pauses each new instance until it has finished initializing.
const WarmPoolHookName = "kops-warmpool"
