package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
)

// forecastPlacement warns of pods that may fit on no node after the plan. It returns the volumes that certainly lose their last
// node.
func (p Planner) forecastPlacement(ctx context.Context, planned *draft, nodes nodeList) []rollout.StrandedClaim {
	forecast, ok := rollout.NewForecast(planned.Plan, planned.Cluster.Topology, planned.State, nodes.byInstance)
	if !ok {
		return nil
	}

	pods, err := p.Kubernetes.Pods(ctx, "")
	if err != nil {
		planned.Warnings = append(planned.Warnings, fmt.Sprintf("whether all pods fit on the nodes that remain is unknown: %v", err))
		return nil
	}
	planned.Warnings = append(planned.Warnings, forecast.ListMisfits(pods)...)

	stranded := forecast.ListStrandedClaims(pods)
	if len(stranded) == 0 {
		return nil
	}
	zonal, err := p.Kubernetes.ZonalClaims(ctx)
	if err != nil {
		planned.Warnings = append(planned.Warnings, fmt.Sprintf(
			"no worker remains in the zone of the volume %s, and whether it can move is unknown: %v",
			printable.JoinFirst(stranded, 3, ", "), err,
		))
		return nil
	}
	return slices.DeleteFunc(stranded, func(s rollout.StrandedClaim) bool { return !zonal[s.Claim] })
}

// confirmStranded makes the plan wait for a confirmation if it leaves volumes without a node.
func (p *draft) confirmStranded(stranded []rollout.StrandedClaim) {
	if len(stranded) == 0 {
		return
	}

	var claims []string
	for _, s := range stranded {
		claims = append(claims, s.Claim)
	}

	volumes := condition.Long{Whole: "the volume " + printable.JoinFirst(stranded, 3, ", "), Short: stranded[0].Zone}
	if request := p.confirmations.RequestOnce(confirm.StrandVolumes, "leave "+volumes.Whole+" without a node", claims...); !request.Confirmed {
		p.stranded = condition.Of(condition.VolumesStranded, "volumes", volumes, "confirm", request.Value)
	}
}
