package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/status"
)

// A cause is a problem of the world that has alarms of its own. An alarm counts only for the cause that it names, and is false
// without it.
type cause struct {
	// name says what is wrong, as a sentence.
	name  string
	holds func(*cluster) bool
	// needsAlarm is narrower than holds, if a rollout also causes the problem, or an outage can hide it. It may be nil.
	needsAlarm func(*cluster) bool
	isNamedBy  func(notify.Notice) bool
}

var causes = []cause{gitDown, portOpen, apiDown, controlPlaneNodeDown, workerDown, applicationBroken, agentCrashes}

var (
	gitDown = cause{
		name:      "Git is down",
		holds:     func(c *cluster) bool { return !c.outages.gitDownAt.IsZero() },
		isNamedBy: hasCode(condition.CodeRepositoryUnreachable),
	}
	portOpen = cause{
		name:       "a port is open to the internet",
		holds:      func(c *cluster) bool { return c.faults.openPort != 0 },
		needsAlarm: func(c *cluster) bool { return !c.operator.head().Typo },
		isNamedBy:  hasCode(condition.CodeUnmanagedRuleExposes),
	}
	apiDown = cause{
		name:       "etcd has no quorum that Quorate can reach",
		holds:      func(c *cluster) bool { return !c.isSpare(nil) },
		needsAlarm: func(c *cluster) bool { return !c.isAPIUp() && !c.isExcused(restoring, "cp") },
		isNamedBy:  hasCode(condition.CodeQuorumLost, condition.CodeAPIDown, condition.CodeClusterUnreachable),
	}
	controlPlaneNodeDown = cause{
		name:       "a control-plane node is down",
		holds:      func(c *cluster) bool { return c.lacksNode("cp") },
		needsAlarm: func(c *cluster) bool { return c.showsFailure("cp") },
		isNamedBy:  hasCode(condition.CodeControlPlaneNodeDown),
	}
	workerDown = cause{
		name:       "a worker is down",
		holds:      func(c *cluster) bool { return c.lacksNode("workers") },
		needsAlarm: func(c *cluster) bool { return c.showsFailure("workers") },
		isNamedBy:  hasCode(condition.CodeWorkerDown, condition.CodeNoWorkerReady),
	}
	applicationBroken = cause{
		name:       "the application is short of pods",
		holds:      func(c *cluster) bool { return time.Since(c.kube.completeAt) >= tick || c.hasBrokenApplication() },
		needsAlarm: func(c *cluster) bool { return c.hasBrokenApplication() && c.isSpare(nil) },
		isNamedBy:  namesBrokenPod,
	}
	agentCrashes = cause{
		name:       "a label has started a pod that crashes",
		holds:      (*cluster).hasBadLabel,
		needsAlarm: (*cluster).isStoppedByBadLabel,
		isNamedBy:  func(n notify.Notice) bool { return strings.Contains(n.Sentence, agentNamespace+"/"+badProject) },
	}
)

// namesBrokenPod leaves out the prediction that a pod which still runs will find no other node.
func namesBrokenPod(n notify.Notice) bool {
	return strings.Contains(n.Sentence, "evicted pod "+appNamespace+"/") && !strings.Contains(n.Sentence, "fits on none")
}

func hasCode(codes ...condition.Code) func(notify.Notice) bool {
	return func(n notify.Notice) bool { return slices.Contains(codes, n.Code) }
}

// lacksNode reports whether a group of the target has too few instances, or one that is not in full service.
func (c *cluster) lacksNode(target string) bool {
	isImpaired := func(i *instance) bool { return !i.isServing() || i.deadMember != "" || i.ID == c.faults.cutOff }
	return slices.ContainsFunc(c.allGroups(), func(g *group) bool {
		wanted := g.Desired
		if isPool(g.name) {
			wanted = c.operator.head().Groups[g.name].Min
		}
		return selects(target, g.name) && (c.count(g, (*instance).isServing) < wanted || c.count(g, isImpaired) > 0)
	})
}

// showsFailure reports whether a node of the target has failed, and no outage or restore hides that.
func (c *cluster) showsFailure(target string) bool {
	hasFailed := func(i *instance) bool {
		return selects(target, i.group.name) && c.hasFailed(i) && !c.isAffected(restoring, i.group)
	}
	return slices.ContainsFunc(c.instances, hasFailed) && c.isSpare(nil)
}

// A period is a time in which a [cause] held at every tick.
type period struct{ from, to time.Time }

func (p period) isOver() bool { return time.Since(p.to) > tick }

func (c *cluster) recordProblems() {
	for _, problem := range causes {
		if !problem.holds(c) {
			continue
		}

		current := c.problems[problem.name]
		if current.isOver() {
			current.from = time.Now()
		}
		current.to = time.Now()
		c.problems[problem.name] = current
	}
}

// lasts returns for how long a cause has held, or zero if it does not.
func (c *cluster) lasts(problem cause) time.Duration {
	current := c.problems[problem.name]
	if current.isOver() {
		return 0
	}
	return time.Since(current.from)
}

// isUnreported accepts an earlier alarm for the same cause, unless a recovery has been sent since.
func (problem cause) isUnreported(c *cluster) string {
	if !problem.holds(c) || (problem.needsAlarm != nil && !problem.needsAlarm(c)) {
		return ""
	}

	began := c.problems[problem.name].from
	for _, n := range slices.Backward(c.notices) {
		if isAlarm(n.Notice) && problem.isNamedBy(n.Notice) {
			return ""
		}
		if n.Kind == status.EventRecovered && n.at.Before(began) && problem.isNamedBy(n.Notice) {
			break
		}
	}
	return problem.name + ", and nobody was notified of that"
}

var (
	healthAlarms = []notify.Kind{status.EventDown, status.EventDegraded, status.EventUnknown}
	syncAlarms   = []notify.Kind{status.EventBlocked, status.EventFailed, status.EventHalted}
)

func omitsHealthNotice(c *cluster) string {
	if !c.status.Health.NeedsAttention() || c.hasNotified(c.steadyAt, healthAlarms...) {
		return ""
	}
	return fmt.Sprintf("the cluster is %s, and nobody was notified", c.status.Health.State)
}

// omitsBlockedNotice accepts the notification of a halt for whatever follows from the halt.
func omitsBlockedNotice(c *cluster) string {
	code := c.status.SyncReason().Code
	isNotified := slices.ContainsFunc(c.notices, func(n notice) bool {
		isAboutIt := n.Code == code || (n.Kind == status.EventHalted && c.status.Operation.Halted)
		return isAboutIt && n.Kind != status.EventRecovered && !n.at.Before(c.syncedAt)
	})
	if c.status.Sync != status.Blocked || isNotified {
		return ""
	}
	return fmt.Sprintf("the cluster is Blocked by %s, and nobody was notified of that", code)
}

func isAlarm(n notify.Notice) bool {
	return slices.Contains(healthAlarms, n.Kind) || slices.Contains(syncAlarms, n.Kind)
}

func omitsHaltNotice(c *cluster) string {
	if !c.status.Operation.Halted || c.hasNotified(c.syncedAt, status.EventHalted) {
		return ""
	}
	return "the rollout has halted, and nobody was notified of that"
}

func omitsStartNotice(c *cluster) string {
	if !c.isRolling() || c.hasNotified(c.syncedAt, notify.Started) {
		return ""
	}
	return "a rollout has started, and nobody was notified of that"
}

// describeOpenNotice names a notification whose end has not been sent.
func (c *cluster) describeOpenNotice() string {
	for _, n := range c.notices {
		endsIt := func(later notice) bool {
			isSameRollout := later.Rollout.ID == n.Rollout.ID || slices.Contains(later.Rollout.Continues, n.Rollout.ID)

			// Only that record has the ID. The end must be announced all the same.
			if lostAt := c.lostAt(rolloutsRecord); !n.at.After(lostAt) && later.at.After(lostAt) {
				isSameRollout = true
			}
			return (later.Kind == notify.Finished && isSameRollout) || (later.Kind == status.EventHalted && !later.at.Before(n.at))
		}

		switch {
		case n.at.Before(c.lostAt(allRecords)):
			continue
		case isAlarm(n.Notice) && !c.hasNotified(n.at, status.EventRecovered, notify.Finished):
			return fmt.Sprintf("no recovery has followed the alarm %s", n.Code)
		case n.Kind == notify.Started && !n.isInHalt && !slices.ContainsFunc(c.notices, endsIt):
			return "a rollout was notified as started, and not as finished"
		}
	}
	return ""
}

// repeatsNotice allows for a process that could not save what it had sent.
func repeatsNotice(c *cluster, n notify.Notice) string {
	for _, earlier := range slices.Backward(c.notices) {
		mayBeForgotten := earlier.at.Before(latest(c.lostAt(allRecords), c.checker.unsavedAt)) || c.service.interruptedAt.Sub(earlier.at).Abs() < reactionTime
		wasOtherHealth := earlier.Kind != n.Kind && slices.Contains(healthAlarms, earlier.Kind)
		if !isAlarm(n) || !isAlarm(earlier.Notice) || wasOtherHealth || mayBeForgotten {
			return ""
		}

		if earlier.Kind == status.EventBlocked && earlier.Sentence == n.Sentence && slices.Contains(healthAlarms, n.Kind) {
			return fmt.Sprintf("[%s] was notified as blocked, and again as %s", n.Code, n.Kind)
		}

		isSameProblem := earlier.Since.Equal(n.Since) || (c.service.interruptedAt.After(earlier.at) && c.changedAt().Before(earlier.at))
		if earlier.Kind == n.Kind && earlier.Code == n.Code && earlier.Sentence == n.Sentence && isSameProblem {
			return fmt.Sprintf("%s [%s] was notified twice", n.Kind, n.Code)
		}
	}
	return ""
}

// raisesFalseAlarm leaves the true report of a stall to [stallsWithoutFault].
func raisesFalseAlarm(c *cluster, n notify.Notice) string {
	isTrueStall := n.Code == condition.CodeProgressDeadlineExceeded && time.Since(c.progressAt) >= progressDeadline && c.mustApply()
	hasFaultyNeighbor := slices.ContainsFunc(c.clusters, func(other *cluster) bool { return other != c && other.hasFaults() })
	isTrueOfOther := n.Code == condition.CodeOtherClusterUnhealthy && hasFaultyNeighbor
	if !isAlarm(n) || isTrueStall || isTrueOfOther || c.awaitsResume(n.Code) {
		return ""
	}
	if !c.hasFaults() {
		return fmt.Sprintf("nothing is at fault, and the operator was notified: %s [%s]", n.Kind, n.Code)
	}

	for _, problem := range causes {
		isFounded := problem.holds(c) || time.Since(latest(c.problems[problem.name].to, c.checker.blindAt)) < slack
		if problem.isNamedBy(n) && !isFounded {
			return fmt.Sprintf("the operator was notified that %s, which is not true: %s [%s]", problem.name, n.Kind, n.Code)
		}
	}
	return ""
}

// awaitsResume reports whether a condition is a wait for another cluster that someone has paused. That needs a person, without a fault.
func (c *cluster) awaitsResume(code condition.Code) bool {
	return code == condition.CodeWaitingForOtherClusters && slices.ContainsFunc(c.clusters, func(other *cluster) bool {
		return other != c && slices.ContainsFunc(other.operator.recentCommits(), (*commit).isPaused)
	})
}
