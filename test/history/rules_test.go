package history

import (
	"time"
)

// The bounds that the documentation promises. They are not imported, so that a change of the product's constants is noticed.
const (
	readyWithin      = 15 * time.Minute
	progressDeadline = readyWithin + 5*time.Minute
	maxWrites        = 3
	maxCorrections   = 2
	snapshotMaxAge   = 30 * time.Minute
	// watchTime is how long after a write a loss is a finding. trialTime is how long a workload must run on new nodes.
	watchTime = time.Hour
	trialTime = 5 * time.Minute
	// notifyDelay is the longest time for which a problem is treated as flapping.
	notifyDelay = 5 * time.Minute
)

const (
	// reactionTime allows for a poll, and for the reconcile that was running.
	reactionTime = 3 * time.Minute
	// twoFailedJoins is how long the autoscaler takes to remove two instances; see docs/concepts/etcd-quorum.md#repairs.
	twoFailedJoins = 2*provisionTime + scaleUpBackoff
	// slack allows for a reconcile that starts a clock, one that finds it expired, and a notification.
	slack = 6 * time.Minute
)

var rules = []rule{
	{name: "quorum", class: safety, onRemoval: costsQuorum},
	{name: "one-zone", class: safety, onTakeOut: takesSecondZone},
	{name: "snapshot", class: safety, onRemoval: lacksSnapshot},
	{name: "leader", class: safety, onRemoval: terminatesLeader},
	{name: "advice", class: safety, instance: advisesQuorumLoss, within: reactionTime},
	{name: "no-downgrade", class: safety, instance: runsOlderControlPlane},
	{name: "etcd-data", class: safety, cluster: lacksEtcdData},
	{name: "drain", class: safety, onRemoval: isUndrained},
	{name: "cordon", class: safety, onEviction: isStillServing, onRemoval: isStillServing},
	{name: "connections", class: safety, onRemoval: cutsConnections},
	{name: "departure", class: safety, onRemoval: cutsWorkerConnections},
	{name: "targets", class: safety, onTakeOut: losesTargets},
	{name: "volumes", class: safety, onRemoval: endsBeforeDetachment},
	{name: "scale-in", class: safety, onScaleIn: leavesChoiceToAutoScaling},
	{name: "min-size", class: safety, onScaleIn: undercutsMinimum},
	{name: "room", class: safety, group: exposesSurge, within: reactionTime},
	{name: "budget", class: safety, onEviction: exceedsBudget},
	{name: "wave", class: safety, onEviction: exceedsWave},
	{name: "trial", class: safety, onEviction: overspendsTrial},
	{name: "broken-application", class: safety, onTakeOut: spreadsDamage},
	{name: "max-unavailable", class: safety, onTakeOut: exceedsUnavailable},
	{name: "failed-surge", class: safety, onTakeOut: spendsFailedSurge},
	{name: "max-surge", class: safety, onTakeOut: exceedsSurge},
	{name: "batch", class: safety, onTakeOut: exceedsBatch},
	{name: "halted", class: safety, onTakeOut: ignoresHalt},
	{name: "halt-holds", class: safety, group: retriesUnasked, within: slack},
	{name: "contained-nodes", class: safety, onRemoval: replacesToContain},
	{name: "early-rollback", class: safety, onSwitch: rollsBackEarly},
	{name: "canary", class: safety, onTakeOut: skipsCanary},
	{name: "one-group", class: safety, onTakeOut: drainsTooManyGroups},
	{name: "drain-budget", class: safety, onEviction: exceedsDrainBudget},
	{name: "order", class: safety, onSwitch: overtakesControlPlane, onTakeOut: drainsAheadOfControlPlane},
	{name: "needless", class: safety, onRemoval: replacesCurrentNode},
	{name: "last-pod", class: safety, onEviction: tookLastPod},
	{name: "skew", class: safety, instance: outrunsAPIServer},
	{name: "hold", class: safety, onRemoval: breaksHold},
	{name: "held-commit", class: safety, onSwitch: appliesHeldCommit, onResize: appliesHeldSize},
	{name: "at-once", class: safety, onSwitch: exceedsAtOnce},
	{name: "spread", class: safety, onSwitch: spreadsFailedChange},
	{name: "tested-image", class: safety, onSwitch: takesUntestedImage, instance: runsUntestedImage},
	{name: "failed-cluster", class: safety, onSwitch: ignoresFailedCluster},
	{name: "drift-report", class: safety, onResize: correctsReportedDrift},
	{name: "scale-up", class: safety, onRemoval: undoesScaleUp},
	{name: "boot-files", class: safety, anyGroup: cannotJoin, within: slack},
	{name: "latest", class: safety, onWrite: pinsGroup},
	{name: "bounded-writes", class: safety, onWrite: repeatsWrite},
	{name: "read-back", class: safety, onRemoval: servesMisreadTemplate},
	{name: "replace-once", class: safety, onRemoval: replacesAgain},
	{name: "unproven-template", class: safety, onRemoval: risksSecondNode},
	{name: "refused-template", class: safety, onRemoval: servesRefusedTemplate},
	{name: "cut-off", class: safety, onRemoval: repairsWorkingNode},
	{name: "false-rollback", class: safety, onSwitch: rollsBackGoodTemplate},
	{name: "needless-rollback", class: safety, onRemoval: rollsBackGoodNode},
	{name: "in-place", class: safety, onTakeOut: replacesForLabels},
	{name: "bad-label", class: safety, onRetag: spreadsBadLabel},
	{name: "held-labels", class: safety, onRetag: appliesHeldLabels},
	{name: "foreign-keys", class: safety, cluster: touchesForeignKeys},
	{name: "key-order", class: safety, cluster: splitsTrust},
	{name: "key-once", class: safety, cluster: rotatesUnasked},
	{name: "give-back", class: safety, anyGroup: staysOutOfService, within: progressDeadline + slack},

	{name: "healthy-quorum", class: truth, cluster: hidesOutage, within: reactionTime},
	{name: "healthy-workers", class: truth, cluster: hidesLastWorker, within: reactionTime},
	{name: "false-loss", class: truth, cluster: reportsFalseLoss},
	{name: "healthy-nodes", class: truth, group: hidesMissingNode, within: progressDeadline + slack},
	{name: "healthy-member", class: truth, instance: hidesFailedNode, within: slack},
	{name: "healthy-application", class: truth, cluster: hidesBrokenApplication, within: progressDeadline + slack},
	{name: "healthy-template", class: truth, group: hidesDeadTemplate, within: twoFailedJoins + slack},
	{name: "healthy-group", class: truth, cluster: hidesDeletedGroup, within: reactionTime},
	{name: "synced-targets", class: truth, cluster: succeedsWithoutTargets, within: reactionTime},
	{name: "healthy-targets", class: truth, cluster: hidesLostTargets, within: readyWithin + slack},
	{name: "watch-health", class: truth, cluster: hidesLoss, within: reactionTime},
	{name: "watch-commit", class: truth, cluster: passesHarmfulCommit, within: slack},
	{name: "watch-recovery", class: truth, cluster: outlastsLoss, within: slack},
	{name: "false-failure", class: truth, cluster: failsHarmlessCommit, within: reactionTime},
	{name: "success-loss", class: truth, onSuccess: succeedsDuringLoss},
	{name: "success-trial", class: truth, onSuccess: succeedsDuringTrial},
	{name: "success-check", class: truth, onSuccess: succeedsBeforeHealthCheck},
	{name: "synced-port", class: truth, cluster: hidesOpenPort, within: driftInterval + slack},
	{name: "synced-rule", class: truth, cluster: hidesDeletedRule, within: driftInterval + slack},
	{name: "reason", class: truth, cluster: showsLongReason},
	{name: "remedy", class: truth, cluster: advisesRefusedRevert, within: reactionTime},
	{name: "waiting", class: truth, cluster: waitsInSilence, within: progressDeadline + slack},
	{name: "synced", class: truth, cluster: hidesDifference, within: reactionTime},
	{name: "synced-keys", class: truth, cluster: hidesRotation, within: reactionTime},
	{name: "drifted-node", class: truth, instance: hidesDriftedNode, within: driftInterval + slack},
	{name: "halt", class: truth, group: keepsTryingBadTemplate, within: readyWithin + slack},
	{name: "halted-commit", class: truth, cluster: hidesHalt, within: reactionTime},
	{name: "blame-group", class: truth, onHalt: blamesSoundGroup},
	{name: "blame-commit", class: truth, cluster: blamesWrongCommit, within: reactionTime},
	{name: "progress", class: truth, cluster: stallsInSilence, within: progressDeadline + slack},
	{name: "notify-health", class: truth, cluster: omitsHealthNotice, within: notifyDelay + slack},
	{name: "notify-blocked", class: truth, cluster: omitsBlockedNotice, within: slack},
	{name: "notify-git", class: truth, cluster: gitDown.isUnreported, within: slack},
	{name: "notify-port", class: truth, cluster: portOpen.isUnreported, within: driftInterval + slack},
	{name: "notify-outage", class: truth, cluster: apiDown.isUnreported, within: slack},
	{name: "notify-member", class: truth, cluster: controlPlaneNodeDown.isUnreported, within: slack},
	{name: "notify-worker", class: truth, cluster: workerDown.isUnreported, within: notifyDelay + slack},
	{name: "notify-application", class: truth, cluster: applicationBroken.isUnreported, within: progressDeadline + slack},
	{name: "notify-label", class: truth, cluster: agentCrashes.isUnreported, within: progressDeadline + slack},
	{name: "notify-halt", class: truth, cluster: omitsHaltNotice, within: slack},
	{name: "notify-start", class: truth, cluster: omitsStartNotice, within: slack},
	{name: "notify-once", class: truth, onNotice: repeatsNotice},
	{name: "false-alarm", class: truth, onNotice: raisesFalseAlarm},
	{name: "plan-nodes", class: truth, cluster: misstatesNodes},
	{name: "plan-in-place", class: truth, cluster: misstatesInPlace},
	{name: "plan-deletes", class: truth, cluster: misstatesDeletions},
	{name: "plan-rollback", class: truth, cluster: misstatesRollback},
	{name: "audit-verify", class: truth, auditLog: failsVerification},
	{name: "audit-write", class: truth, auditLog: omitsWrite},
	{name: "audit-commit", class: truth, auditLog: omitsCommit},
	{name: "audit-author", class: truth, auditLog: blamesWrongAuthor},
	{name: "audit-once", class: truth, auditLog: repeatsEvent},
	{name: "audit-nodes", class: truth, auditLog: miscountsNodes},

	{name: "stall", class: liveness, cluster: stallsWithoutFault, within: progressDeadline - reactionTime},
	{name: "deadlock", class: liveness, cluster: waitsInCircle, within: driftInterval + slack},
	{name: "begun-change", class: liveness, cluster: interruptsBegunChange, within: reactionTime},
	{name: "rollback", class: liveness, group: keepsFailedTemplate, within: slack},
	{name: "contain", class: liveness, group: keepsHarmfulTemplate, within: readyWithin + slack},
	{name: "capacity", class: liveness, group: withholdsCapacity, within: slack},
	{name: "deleted-group", class: liveness, cluster: withholdsDeletedGroup, within: slack},
	{name: "repair", class: liveness, instance: staysBroken, within: 2*readyWithin + driftInterval},
	{name: "prompt-repair", class: liveness, instance: outlastsGracePeriod, within: progressDeadline + slack},
	{name: "revert", class: liveness, group: withholdsRevert, within: driftInterval},
	{name: "remedy-targets", class: liveness, group: withholdsRemedy, within: readyWithin},
	{name: "dead-node", class: liveness, instance: outlivesItsFix, within: progressDeadline + slack},
	{name: "fix", class: liveness, group: withholdsFix, within: progressDeadline + slack},
}

// These rules are checked elsewhere: at the end of a history, and in [checker.onWrite].
var (
	restRule      = rule{name: "rest", class: liveness}
	oneWriterRule = rule{name: "one-writer", class: safety}
)
