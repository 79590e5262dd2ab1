// Package maintenance compacts and defragments etcd.
//
// It runs after repairs and before the plan. The rules are in apply/controlplane, beside the quorum check that they use.
package maintenance

import (
	"context"

	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
)

// Operation frees space in etcd.
type Operation struct{ *scope.Scope }

// Run performs the etcd maintenance that is due, and adds the state of etcd to the report. It does nothing unless the repair
// operation has observed the control plane.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	before := o.ControlPlane.InitialStatus()
	if before == nil {
		return false
	}
	done, alarms := o.ControlPlane.Maintain(ctx)
	report.Maintenance = done
	report.Repairs = append(report.Repairs, alarms...)
	report.Status = o.ControlPlane.InitialStatus()
	report.Etcd = before.Quorum()
	return false
}
