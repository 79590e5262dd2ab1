package rollout

import (
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/topology"
)

// recordSharedBootFiles tags the instances whose [topology.SharedBootFiles] the plan overwrites. Later plans no longer show that
// difference, and must still replace them.
func recordSharedBootFiles(in input.Cluster) action.Decision {
	var decision action.Decision
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		// A correction of drift writes the files without a new template, and replaces no instance.
		if !in.Plan.Change(group.Ref()).RollsOutTemplate() {
			continue
		}

		stored := topology.FindSharedBootFiles(in.Have(), group)
		if !topology.FindSharedBootFiles(in.Want, group).Overwrites(stored) {
			continue
		}

		for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
			if instance.BootedWith == "" {
				tag := action.TagInstance{Instance: instance.ID, Key: topology.TagBootedWith, Value: stored.Digest()}
				decision = decision.Then(action.Do(tag))
			}
		}
	}
	return decision
}
