package planning

import (
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// confirmInternetLoss refuses a plan after which a new control-plane node could download nothing, unless the user has confirmed that.
// Drift that is only reported must already be out of the plan.
func (d *draft) confirmInternetLoss() {
	if !d.Compared {
		return
	}

	changesCluster := d.Plan.Change(diff.CompletedSpecRef).Effect != diff.None
	var refs []topology.Ref
	var names []string
	for _, ref := range d.manifests.ListLosingInternet(d.State.Topology) {
		change := d.Plan.Change(ref)
		if changesCluster || change.Effect == diff.Create || change.ChangesTemplateVersion() || change.Has("subnets") {
			refs = append(refs, ref)
			names = append(names, ref.Name)
		}
	}
	if len(refs) == 0 {
		return
	}

	request := d.Confirmations.RequestOnce(confirm.SwitchNetwork, "leave the control plane without a way to the internet", names...)
	if !request.Confirmed {
		d.Plan.Refuse(refs[0], condition.Of(condition.InternetWouldBeLost, "groups", printable.List(names), "confirm", request.Value))
	}
}
