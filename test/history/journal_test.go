package history

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/sync/report/audit"
)

// nodeCounts are the bounds for how many nodes of a cluster its rollouts have replaced.
type nodeCounts struct {
	// outdated counts the working nodes that Quorate has terminated for their template. left counts all instances that have ended.
	outdated, left int
}

// countDeparture is called when the termination of an instance is requested.
func (c *cluster) countDeparture(i *instance, by actor) {
	if i.isLeaving {
		return
	}
	c.departures.left++

	isRepair := !i.works() || i.deadMember != "" || c.mayGiveUpQuorum()
	replacesMember := c.operator.head().replacesOneOf(i.volumes)
	if by == byQuorate && i.isOutdated() && !isRepair && !replacesMember && !i.isSurplus && !i.endsSurge {
		c.departures.outdated++
	}
}

// mayLackState reports whether Quorate has ever lost its records, or could not save them.
func (c *cluster) mayLackState() bool {
	return !c.lostAt(allRecords).IsZero() || !c.checker.unsavedAt.IsZero()
}

// repeatsEvent finds a record, a write or a commit's result that the audit log has twice.
func repeatsEvent(w *world, trail audit.Trail) string {
	firstIn := map[string]int{}
	for _, record := range trail.Records() {
		events := []string{"the ID " + record.ID}
		for _, request := range record.AllRequests() {
			if request.ID != "" {
				events = append(events, "the request "+request.ID)
			}
		}
		if c := w.clusterOf(record.Cluster); c != nil && record.Result == audit.Succeeded && !c.mayLackState() {
			for _, commit := range record.Commits {
				events = append(events, fmt.Sprintf("the success of %q by %s (%s)", commit.Subject, commit.Authors, commit.Hash))
			}
		}

		for _, event := range events {
			key := record.Cluster + " " + event
			if first, found := firstIn[key]; found && first != record.Sequence {
				return fmt.Sprintf("records %d and %d of %s both have %s", first, record.Sequence, record.Cluster, event)
			}
			firstIn[key] = record.Sequence
		}
	}
	return ""
}

// miscountsNodes compares the nodes that the results of rollouts call replaced with those that have left.
func miscountsNodes(w *world, trail audit.Trail) string {
	entries := trail.Entries()
	for _, c := range w.clusters {
		if c.mayLackState() {
			continue
		}

		// The result of a change includes the rollouts that it continues, and a rollout that resumes has a second one.
		results := map[string]int{}
		for _, entry := range entries {
			if entry.Cluster == c.name && entry.Summary != nil && entry.Result != audit.Continued {
				results[entry.Rollout] = entry.Summary.Replaced
			}
		}
		replaced := 0
		for _, count := range results {
			replaced += count
		}

		if replaced > c.departures.left {
			return fmt.Sprintf("the rollouts of %s have replaced %d nodes, and only %d have left", c.name, replaced, c.departures.left)
		}

		// A rollback takes progress back, and what was out of service when a change was reverted is finished outside any rollout.
		isInexact := slices.ContainsFunc(entries, func(entry audit.Entry) bool {
			hasRolledBack := entry.Summary != nil && len(entry.Summary.Rollbacks) > 0
			hasNoSuccess := slices.Contains([]audit.Result{audit.Halted, audit.Superseded, audit.InProgress}, entry.Result)
			return entry.Cluster == c.name && (hasRolledBack || hasNoSuccess)
		})
		if replaced < c.departures.outdated && !isInexact && !c.hasEverHalted {
			return fmt.Sprintf("Quorate has replaced %d nodes of %s, and its rollouts count %d", c.departures.outdated, c.name, replaced)
		}
	}
	return ""
}
