package rollouts

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
)

// A Fingerprint is a short hash of a field of a launch template, with its desired value.
type Fingerprint string

func fingerprintOf(d diff.Difference) Fingerprint {
	return Fingerprint(fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, d.Ref, d.Path, " ", d.Want))))
}

// listPlanned returns [Record.Planned] for the plan that follows the last record. A refused plan hides what is still pending.
func listPlanned(last Record, plan render.Plan) (all []Fingerprint) {
	isRefused := slices.ContainsFunc(plan.Lines, func(l render.Line) bool { return l.Change.Effect == diff.Forbid })
	if isRefused && last.State != Succeeded {
		return last.Planned
	}

	for _, line := range plan.Lines {
		if line.Change.Ref.Kind != topology.KindLaunchTemplate {
			continue
		}
		for _, d := range line.Change.Differences() {
			all = append(all, fingerprintOf(d))
		}
	}
	return all
}
