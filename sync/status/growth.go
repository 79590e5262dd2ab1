package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A problemSize is the number of cases, such as failed workers, that operators know a health problem to have.
type problemSize struct {
	// Count must double before the problem is reported again.
	Count int `json:"count"`
	// Peak is the most lasting cases that the problem has had since it fell below Count.
	Peak int `json:"peak,omitempty"`
}

// CountLastingFailures counts the nodes, pods and other subjects of findings that have each failed for long enough to be notified.
func (s Status) CountLastingFailures() (count int) {
	for _, finding := range s.Health.Findings {
		count += countLasting(s.Health, finding)
	}
	return count
}

// countLasting counts the cases of a finding that have each outlasted its delay. Any others may be a large cluster's usual churn.
func countLasting(report health.Report, finding condition.Condition) (count int) {
	delay := healthDelay(report.State, finding)
	for _, one := range finding.ListCases() {
		if report.ObservedAt.Sub(one.Since) >= delay {
			count++
		}
	}
	return count
}

// findLasting returns the worst finding with a lasting case, or zero.
func findLasting(report health.Report) condition.Condition {
	for _, finding := range report.Findings {
		if countLasting(report, finding) > 0 {
			return finding
		}
	}
	return condition.Condition{}
}

// mayContinue reports whether a finding may be the sequel of a problem that was last seen at the given time, as the boot of a dead
// worker's successor is. What begins much later is not, or no problem would ever end in a cluster where some node always boots.
func mayContinue(finding condition.Condition, lastSeen time.Time) bool {
	return finding.Since.Before(lastSeen.Add(topology.DefaultReadyWithin))
}

// isNews reports whether a finding has lasted, and is either unreported or has doubled.
func (i *healthIncident) isNews(report health.Report, finding condition.Condition) bool {
	lasting := countLasting(report, finding)
	return lasting > 0 && lasting >= 2*i.countReported(health.ProblemKey(finding))
}

// countReported returns the number of cases that operators know of, which is 0 for an unreported problem.
func (i *healthIncident) countReported(key string) int {
	if _, isReported := i.Reported[key]; !isReported {
		return 0
	}
	return max(1, i.Sizes[key].Count)
}

// markSent also counts the cases that have not lasted yet, because the message does.
func (i *healthIncident) markSent(finding condition.Condition) {
	i.remember(health.ProblemKey(finding), problemSize{Count: finding.Count()}, time.Time{})
}

// markLesserSent lets the event for cause stand for one case of each finding after it, such as a pod on the failed node. A finding
// with more cases gets its own event. So does a failed worker, which can stay down long after the cause is repaired.
func (i *healthIncident) markLesserSent(findings []condition.Condition, cause condition.Condition) {
	for _, finding := range findings[slices.IndexFunc(findings, cause.IsSame)+1:] {
		if health.IsAboutWorkers(finding) {
			continue
		}

		key := health.ProblemKey(finding)
		i.remember(key, problemSize{Count: max(1, i.countReported(key))}, time.Time{})
	}
}

func (i *healthIncident) remember(key string, size problemSize, smallerSince time.Time) {
	if i.Reported == nil {
		i.Reported = map[string]time.Time{}
	}
	if i.Sizes == nil {
		i.Sizes = map[string]problemSize{}
	}

	i.Reported[key] = smallerSince
	i.Sizes[key] = size
}

// trackRecovery lowers the size of a reported problem that has stayed smaller, and forgets one that has ended, so that a relapse
// is reported.
func (i *healthIncident) trackRecovery(key string, report health.Report, now time.Time) {
	isOther := func(c condition.Condition) bool { return health.ProblemKey(c) != key }
	findings := slices.DeleteFunc(slices.Clone(report.Findings), isOther)
	pending := slices.DeleteFunc(slices.Clone(report.Pending), isOther)

	// Cases that have returned, or whose clocks a restart has reset, need time to count again.
	lasting := 0
	patience := progressDelay
	for _, finding := range findings {
		lasting += countLasting(report, finding)
		patience = progressDelay + healthDelay(report.State, finding)
	}

	size := problemSize{Count: i.countReported(key), Peak: max(i.Sizes[key].Peak, lasting)}
	smallerSince := i.Reported[key]
	isBeingReplaced := slices.ContainsFunc(pending, func(c condition.Condition) bool { return mayContinue(c, smallerSince) })

	switch {
	case lasting >= size.Count:
		i.remember(key, problemSize{Count: size.Count}, time.Time{})
	case smallerSince.IsZero():
		i.remember(key, size, now)
	case now.Sub(smallerSince) < patience:
		i.remember(key, size, smallerSince)
	case size.Peak > 0:
		i.remember(key, problemSize{Count: size.Peak}, time.Time{})
	case !isBeingReplaced:
		delete(i.Reported, key)
		delete(i.Sizes, key)
	}
}
