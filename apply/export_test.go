package apply

import (
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
)

// Remediate returns the next halt, rollback or repair of a group.
func Remediate[G input.ControlPlaneGroup | input.WorkerGroup](group G) action.Remediation {
	if workers, ok := any(group).(input.WorkerGroup); ok {
		return remediateWorkers(workers, false)
	}
	return remediateControlPlane(any(group).(input.ControlPlaneGroup))
}
