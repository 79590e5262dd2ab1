package apply

import (
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
)

// Advise returns the next halt, rollback or repair of a group.
func Advise[G input.ControlPlaneGroup | input.WorkerGroup](group G) action.Advice {
	if workers, ok := any(group).(input.WorkerGroup); ok {
		return adviseWorkers(workers, false)
	}
	return adviseControlPlane(any(group).(input.ControlPlaneGroup))
}
