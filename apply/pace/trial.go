package pace

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// TrialTime is how long a workload must have run on new nodes before the pace trusts it to them.
const TrialTime = 5 * time.Minute

const (
	// batchesPerRollout makes the largest batch a quarter, which is the default maxSurge of a Deployment.
	batchesPerRollout = 4
	// smallestTrial lets a small cluster drain its second node while the pods of the first are on trial, as kops would.
	smallestTrial = 2
)

// Quarter rounds up, as kops does for maxSurge: 25%.
func Quarter(size int) int { return (size + batchesPerRollout - 1) / batchesPerRollout }

// trialLimit returns how many of some nodes may lose their pods while one workload is on trial. Until any has passed, nothing is known
// of the new nodes, so the quarter is rounded down.
func trialLimit(size int, hasAnyPassed bool) int {
	if hasAnyPassed {
		return max(smallestTrial, Quarter(size))
	}
	return max(smallestTrial, size/batchesPerRollout)
}

// A Kind identifies the groups whose new nodes differ only in their zone and the name of their group, like those that kops create cluster
// makes. They take the same pods, and what runs on one of them runs on all.
type Kind string

// KindOf returns the kind of the nodes that a group launches from a template.
func KindOf(group topology.AutoScalingGroup, template topology.LaunchTemplate) Kind {
	name := group.Tags[topology.TagGroup]
	sum := sha256.New()

	texts := []string{template.UserData}
	for _, file := range group.BootFiles {
		texts = append(texts, file.Content)
	}
	for line := range strings.Lines(strings.Join(texts, "\n")) {
		isOwn := strings.HasSuffix(strings.TrimSpace(line), ": "+name) || strings.HasPrefix(line, "NodeupConfigHash: ")
		if !isOwn {
			fmt.Fprint(sum, line)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(template.Tags)) {
		placesPods := strings.HasPrefix(key, topology.TagLabelPrefix) || strings.HasPrefix(key, topology.TagTaintPrefix)
		if placesPods && template.Tags[key] != name {
			fmt.Fprintln(sum, key, template.Tags[key])
		}
	}

	template.Name, template.UserData, template.Tags = "", "", nil
	sum.Write(topology.StableJSON(template))
	sum.Write(topology.StableJSON(topology.AutoScalingGroup{Mixed: group.Mixed}))
	return Kind(fmt.Sprintf("%.8x", sum.Sum(nil)))
}

// A Cohort is the workers of one kind that the rollout replaces, or has replaced.
type Cohort struct {
	Size int
	// FirstMoved has, by evicted workload, the creation time of its first pod on the new nodes.
	FirstMoved map[string]time.Time
	// Emptied has the times at which the latest drains ended.
	Emptied []time.Time
	// HasMovedPods is set once the pods of its first drain run again.
	HasMovedPods bool
}

// IsOnTrial reports whether a workload has reached the new nodes, and has yet to pass.
func (c Cohort) IsOnTrial(workload string, now time.Time) bool {
	first, hasMoved := c.FirstMoved[workload]
	return hasMoved && now.Sub(first) <= TrialTime
}

// A trial bounds what a rollout loses to a workload that fails some minutes after it has moved. An evicted workload is on trial for
// [TrialTime] from when it first reaches new nodes of a kind.
//
// Say a service has a memory leak with the new kernel, and dies after four minutes. Its pods are ready at first, so every other check
// passes, and with all successors booted, every node would be drained by then. A service that first moves with the fortieth node gets
// the same trial as one on the first.
type trial struct {
	// workload is the one that has been on trial longest, from since. It is empty if there is none.
	workload string
	since    time.Time
	// left is how many more nodes may lose their pods, with those that are losing them now.
	left int
}

// findTrial returns the trial of some cohorts together.
func findTrial(now time.Time, cohorts ...Cohort) (found trial) {
	size, hasAnyPassed := 0, false
	for _, cohort := range cohorts {
		size += cohort.Size
		for workload, first := range cohort.FirstMoved {
			switch {
			case !cohort.IsOnTrial(workload, now):
				hasAnyPassed = true
			case found.workload == "", cmp.Or(first.Compare(found.since), cmp.Compare(workload, found.workload)) < 0:
				found = trial{workload: workload, since: first}
			}
		}
	}

	found.left = trialLimit(size, hasAnyPassed)
	for _, cohort := range cohorts {
		for _, at := range cohort.Emptied {
			found.left -= boolToInt(found.workload != "" && !at.Before(found.since))
		}
	}
	return found
}

// describe returns what a node waits for if the trial has none left.
func (t trial) describe() condition.Condition {
	if t.workload == "" {
		return condition.Of(condition.DrainsInProgress)
	}
	return condition.Of(condition.WorkloadOnTrial, "workload", t.workload).WithPeriod(t.since, t.since.Add(TrialTime))
}

// A Set is a StatefulSet. Its members may need a majority, which even two nodes can cost it.
type Set struct {
	Replicas int
	// AtRisk counts the members that are moving, or are on trial.
	AtRisk int
}

// canRisk reports whether this many more members may move. The first node goes however many it has.
func (s Set) canRisk(members int) bool {
	return s.AtRisk == 0 || s.AtRisk+members <= (s.Replicas-1)/2
}
