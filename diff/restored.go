package diff

import (
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// AfterRestore reduces the change of a worker group to replacing the instances that were launched before etcd was restored. The
// group keeps its template and all other settings, but may grow. The result has no fields if nothing is left.
func (c Change) AfterRestore(restoredAt time.Time) Change {
	reduced := c.AddedCapacity()
	if c.IsNodePool() {
		reduced = Change{Ref: c.Ref, Want: c.Have, Have: c.Have}
	}

	group, isWorkerGroup := reduced.Want.(topology.InstanceGroup)
	if !isWorkerGroup {
		return Change{}
	}

	for _, old := range c.Old {
		if !old.Launched.IsZero() && old.Launched.Before(restoredAt) {
			reduced.Old = append(reduced.Old, OldInstance{Instance: old.Instance, Reason: restoredReason(restoredAt)})
		}
	}

	reduced.Fields = append(reduced.Fields, oldInstancesChange(group, reduced.Old)...)
	reduced.updateEffect()
	return reduced
}

func restoredReason(at time.Time) string {
	return "launched before etcd was restored at " + formatTime(at)
}

// predatesRestore reports whether an instance is a worker that has seen data which the last etcd restore has discarded.
func (p Policy) predatesRestore(group topology.InstanceGroup, instance topology.Instance) bool {
	if group.InstanceRole() != topology.Worker || instance.Launched.IsZero() {
		return false
	}
	return instance.Launched.Before(p.RestoredAt)
}
