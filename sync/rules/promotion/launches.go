package promotion

import (
	"slices"
	"time"

	"github.com/quorate/quorate/sync/rules"
)

// withLaunches returns the progress with what the cluster's nodes have run after a reconcile that ended at the time now.
func (p progress) withLaunches(outcome Outcome, now time.Time) progress {
	if outcome.Launches == nil {
		return p
	}

	// A node can be ready and yet be what fails, so only a cluster that is well proves anything.
	isWell := !outcome.Halted && !outcome.NeedsPerson && outcome.UnhealthyReason == ""

	var launches []rules.Launch
	for _, launch := range outcome.Launches {
		var old rules.Launch
		if at := slices.IndexFunc(p.Launches, func(other rules.Launch) bool { return other.Group == launch.Group }); at >= 0 {
			old = p.Launches[at]
		}

		launch.HasRun = launch.HasRun && isWell
		launches = append(launches, launch.WithHistory(old, now))
	}

	p.Launches = launches
	p.LaunchesOf = outcome.Digest
	return p
}
