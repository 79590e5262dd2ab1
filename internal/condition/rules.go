package condition

// This file has the codes for the rules in quorate.yaml: maintenance windows, freezes, limits, and the order of environments.

// The code RulesBroken, and its messages.
var (
	CodeRulesBroken = defineCode("RulesBroken", "quorate.yaml has an error, or a rule that cannot be met. Correct it.")

	RulesBroken = CodeRulesBroken.define("RulesBroken", message{
		actor:       Author,
		text:        "{why}",
		remedy:      "correct quorate.yaml",
		reason:      "quorate.yaml is not valid",
		explanation: "quorate.yaml has an error. Quorate does not skip a rule that it cannot read.",
	})

	BaseRulesInvalid = CodeRulesBroken.define("BaseRulesInvalid", message{
		actor:  Operator,
		text:   "the approvals are unknown, because quorate.yaml on {branch} is invalid; {do}",
		remedy: "have an administrator merge the fix",
		explanation: "Quorate reads the required approvals from quorate.yaml on the base branch. While that file is invalid, no pull " +
			"request passes the approvals check, not even one that corrects it. So an administrator must bypass the branch protection to " +
			"merge the fix.",
	})

	EarlierUnmanaged = CodeRulesBroken.define("EarlierUnmanaged", message{
		actor:  Operator,
		text:   "{order}{cluster} is outside --path; {do}",
		remedy: "widen --path, or edit the \"after\" field in quorate.yaml",
		explanation: "In quorate.yaml, the \"after\" field makes this cluster wait for another environment. But a cluster of that environment " +
			"is outside the folder that this service manages (--path). The service cannot see whether it is healthy with the change.",
	})
)

// The code DestroysTooMuch, and its message.
var (
	CodeDestroysTooMuch = defineCode("DestroysTooMuch",
		"The plan deletes more than the environment allows at once. Split the change, or raise the limit.")

	DestroysTooMuch = CodeDestroysTooMuch.define("DestroysTooMuch", message{
		actor:  Author,
		text:   "it would delete {destroys} of {resources} resources, and {environment} allows at most {most} % at once; {do}",
		remedy: "split the change, or raise destroy in quorate.yaml",
		explanation: "In quorate.yaml, destroy limits the share of a cluster's resources that one plan may delete. That keeps a mistake in " +
			"a manifest from deleting much of a cluster.",
	})
)

// The code OtherClusterUnhealthy, and its messages.
var (
	CodeOtherClusterUnhealthy = defineCode("OtherClusterUnhealthy",
		"A cluster that already has the change is unhealthy. Repair it, or revert the change.")

	EarlierUnhealthy = CodeOtherClusterUnhealthy.define("EarlierUnhealthy", message{
		actor:       Operator,
		text:        "{order}{cluster} is not healthy with the change{why}",
		remedy:      "repair {cluster}, or commit a fix",
		explanation: "The change waits, because a cluster in an earlier environment has been unhealthy since it got the change.",
	})

	EarlierUnwell = CodeOtherClusterUnhealthy.define("EarlierUnwell", message{
		actor:  Operator,
		text:   "{order}{cluster} is not healthy{why}",
		remedy: "repair {cluster}, or commit a fix",
		explanation: "A cluster in an earlier environment is unhealthy, halted or stopped. The cause may be something that this cluster has " +
			"too, so no edit is applied here until it has recovered.",
	})

	ClustersStuck = CodeOtherClusterUnhealthy.define("ClustersStuck", message{
		actor:  Operator,
		text:   "quorate.yaml allows {most} at a time, and work is stuck on {busy}",
		remedy: "run quorate status {cluster}, and do what it says; or raise atOnce or quorumAtOnce in quorate.yaml",
		explanation: "atOnce and quorumAtOnce in quorate.yaml limit how many clusters change at the same time. The change of the named " +
			"cluster has halted or failed, but still counts against the limit. So this cluster waits.",
	})

	NeighbourUnhealthy = CodeOtherClusterUnhealthy.define("NeighbourUnhealthy", message{
		actor:       Operator,
		text:        "{cluster} {how}{why}; until it recovers, no other cluster of {environment} gets the change",
		remedy:      "repair {cluster}, or commit a fix",
		explanation: "A change that makes one cluster unhealthy is not applied to the other clusters of the environment.",
	})
)

// The code WaitingForOtherClusters, and its messages.
var (
	CodeWaitingForOtherClusters = defineCode("WaitingForOtherClusters", "Other clusters get the change first.")

	EarlierLacksChange = CodeWaitingForOtherClusters.define("EarlierLacksChange", message{
		actor: Service,
		text:  "{order}{cluster} does not have the change yet{why}",
		explanation: "quorate.yaml puts this cluster after an earlier environment, such as staging. It waits until the clusters of that " +
			"environment have the change.",
	})

	ChangeSoaks = CodeWaitingForOtherClusters.define("ChangeSoaks", message{
		actor:       Service,
		text:        "{environment} gets the change at {ready}, {soak} after {earlier}; {cluster} has been healthy with it since {since}",
		explanation: "The change waits until it has run without problems in the earlier environment for the soak time in quorate.yaml.",
	})

	EditNotRun = CodeWaitingForOtherClusters.define("EditNotRun", message{
		actor:       Author,
		text:        "no node of {earlier} has run the new {setting}; {do}",
		remedy:      "have {group} of {cluster} launch a node: {how}",
		shortRemedy: "launch one in {group} there",
		explanation: "This cluster gets a change only after an earlier environment, such as staging, has tested it. No node there has the " +
			"change yet: the edited groups are empty, keep their old nodes, or launch other instance types.",
	})

	OtherUnobserved = CodeWaitingForOtherClusters.define("OtherUnobserved", message{
		actor: Service,
		text:  "{cluster} must be reconciled once first, because it may be changing or unhealthy",
		explanation: "quorate.yaml makes this change depend on the named cluster, and Quorate has no recent record of that cluster's " +
			"health. It checks that cluster next, and then decides whether this change can begin.",
	})

	OtherPaused = CodeWaitingForOtherClusters.define("OtherPaused", message{
		actor:  Operator,
		text:   "{order}{cluster} is paused",
		remedy: "resume {cluster}",
		explanation: "quorate.yaml makes this cluster wait until the named cluster has finished its change. That cannot happen until " +
			"someone resumes it.",
	})

	ClusterInterrupted = CodeWaitingForOtherClusters.define("ClusterInterrupted", message{
		actor:       Service,
		text:        "quorate.yaml allows {most} at a time, and the change of {cluster} is interrupted: {why}",
		remedy:      "let that change finish, or raise atOnce or quorumAtOnce in quorate.yaml",
		shortRemedy: "let that change finish, or raise the limit",
		explanation: "atOnce and quorumAtOnce in quorate.yaml limit how many clusters change at the same time. The named cluster is halfway " +
			"through a change, and waits for a maintenance window or the end of a freeze. It still counts against the limit, so this cluster " +
			"waits too.",
	})

	ClustersAtWork = CodeWaitingForOtherClusters.define("ClustersAtWork", message{
		actor:       Service,
		text:        "quorate.yaml allows {most} at a time, and work is in progress on {busy}",
		explanation: "This cluster waits for the listed ones, because quorate.yaml limits how many clusters change at the same time.",
	})
)

// The code EnvironmentFrozen, and its message.
var (
	CodeEnvironmentFrozen = defineCode("EnvironmentFrozen", "No change starts during a freeze.")

	EnvironmentFrozen = CodeEnvironmentFrozen.define("EnvironmentFrozen", message{
		actor:       Service,
		text:        "{environment} is frozen until {until}{why}",
		explanation: "No change starts during a freeze that quorate.yaml sets.",
	})
)

// The code OutsideWindows, and its message.
var (
	CodeOutsideWindows = defineCode("OutsideWindows", "The change waits for a maintenance window.")

	OutsideWindows = CodeOutsideWindows.define("OutsideWindows", message{
		actor:       Service,
		text:        "{how}; the next opens at {next}",
		explanation: "Changes start only during the maintenance windows that quorate.yaml sets.",
	})
)

// The code EditsWait, and its messages.
var (
	CodeEditsWait = defineCode("EditsWait", "An override releases the edits of one merge, and those of others go on waiting.")

	OverridesOffered = CodeEditsWait.define("OverridesOffered", message{
		actor: Service,
		text:  "an override releases only its own merge: {offers}; {all} releases all that waits",
		explanation: "Several changes wait. Add the ID of the urgent one to quorate.dev/confirm, and the others go on waiting. The last ID " +
			"starts the whole plan, with every merged change, an interrupted rollout, and corrections of drift.",
	})

	OverrideNotEnough = CodeEditsWait.define("OverrideNotEnough", message{
		actor:  Author,
		text:   "the merge that {id} releases cannot be applied alone: {why}; {do}",
		remedy: "to release it with {others} and all else that waits, set quorate.dev/confirm: {all}",
		reason: "the urgent change cannot be applied alone",
		explanation: "An override applies only the edits of one merge. Here that is not possible, for example because an earlier commit " +
			"edits the same field, or adds the group that this one edits. Quorate does not start the other changes unasked.",
	})
)
