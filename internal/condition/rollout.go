package condition

// This file has the codes for rolling updates and drains.

// The code RollHalted, and its messages.
var (
	CodeRollHalted = defineCode("RollHalted",
		"A change made a new node unhealthy, so its rollout has halted. Commit a fix, revert, or confirm a retry.")

	RollHalted = CodeRollHalted.define("RollHalted", message{
		actor:         Author,
		text:          "{story}{state}: {do}",
		remedy:        "revert the change, fix it, or set quorate.dev/confirm: {confirm}",
		shortRemedy:   "revert, or set quorate.dev/confirm: {confirm}",
		forwardRemedy: "commit a fix, or set quorate.dev/confirm: {confirm}",
		explanation: "A new instance, a workload or a health check did not become healthy during the rollout. The halt ends when a " +
			"commit changes the launch template that failed or an addon of that rollout, or when you confirm a retry. Changes that " +
			"replace no instance are still applied.",
	})

	RecordLost = CodeRollHalted.define("RecordLost", message{
		actor:         Author,
		text:          "halted: the record of the rollout of {group} is lost",
		remedy:        "revert, or check pods and set quorate.dev/confirm: {confirm}",
		forwardRemedy: "check pods, and set quorate.dev/confirm: {confirm}",
		explanation: "The state store no longer has rollout.json, so Quorate cannot tell what the rollout has broken. Check your " +
			"workloads before you confirm: what fails now counts as having failed before. Repairs and more capacity do not wait.",
	})

	RollStillHalted = CodeRollHalted.define("RollStillHalted", message{
		actor:         Author,
		text:          "the rollout of {group} has halted",
		remedy:        "revert the change, fix it, or set quorate.dev/confirm: {confirm}",
		shortRemedy:   "revert, or set quorate.dev/confirm: {confirm}",
		forwardRemedy: "commit a fix, or set quorate.dev/confirm: {confirm}",
		explanation:   "No instance is replaced until a commit changes the launch template that failed, or you confirm a retry.",
	})
)

// The code HealthRegressed, and its messages.
var (
	CodeHealthRegressed = defineCode("HealthRegressed",
		"A workload, node or check got worse during a rollout. Repair it, or tell Quorate to ignore it.")

	HealthRegressed = CodeHealthRegressed.define("HealthRegressed", message{
		actor:         Operator,
		text:          "halted: {why}",
		remedy:        "revert the change, fix it, or set quorate.dev/ignore-health: {id}",
		shortRemedy:   "revert, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "fix it, or set quorate.dev/ignore-health: {id}",
		explanation: "A node, workload or health check was healthy when the rollout started, and has not recovered in time. The rollout " +
			"continues automatically once it is healthy again.",
	})

	WorkloadHalted = CodeHealthRegressed.define("WorkloadHalted", message{
		actor:         Operator,
		text:          "halted: {why}{state}",
		remedy:        "revert the change, fix the workload, or set quorate.dev/confirm: {confirm}",
		shortRemedy:   "revert, or set quorate.dev/confirm: {confirm}",
		forwardRemedy: "fix the workload, or set quorate.dev/confirm: {confirm}",
		explanation: "An evicted workload fails on a group's new nodes, or does not fit them. It still runs on old nodes, or has no ready " +
			"pod left. The group launches its earlier template again, and no node is replaced. The rollout continues if the workload " +
			"recovers on a new node, or is in quorate.dev/ignore-health.",
	})

	TargetsMissing = CodeHealthRegressed.define("TargetsMissing", message{
		actor:         Operator,
		text:          "{why}",
		remedy:        "revert the change, let the load balancer reach the new nodes, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "let the load balancer reach the new nodes, or set quorate.dev/ignore-health: {id}",
		explanation: "Within an hour of a write by Quorate, a load balancer has lost healthy targets, and has not got them back in time. The " +
			"cluster is Degraded and the commit fails until it has recovered, or until fewer nodes or pods are wanted.",
	})

	WorkloadDown = CodeHealthRegressed.define("WorkloadDown", message{
		actor:         Operator,
		text:          "{id} has no ready pod: {why}",
		remedy:        "{first}revert the change, fix the workload, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "{first}fix the workload, or set quorate.dev/ignore-health: {id}",
		explanation:   "A replicated workload that has not recovered from a drain has lost its last ready pod.",
	})

	WorkloadNotRecovered = CodeHealthRegressed.define("WorkloadNotRecovered", message{
		actor:         Operator,
		text:          "{why}",
		remedy:        "{first}revert the change, fix the workload, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "{first}fix the workload, or set quorate.dev/ignore-health: {id}",
		explanation: "Quorate drained a node, and within an hour of its last write the workload has fewer ready pods than before. The cluster is " +
			"Degraded and the commit fails until the workload recovers, or its owner scales it down, deploys a new revision or deletes it.",
	})

	Degraded = CodeHealthRegressed.define("Degraded", message{
		actor:         Operator,
		text:          "{why}",
		remedy:        "revert the change, fix it, or set quorate.dev/ignore-health: {id}",
		shortRemedy:   "revert, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "fix it, or set quorate.dev/ignore-health: {id}",
		explanation: "A check in quorate.yaml has passed before, and does not now. Environments that quorate.yaml orders after this one do " +
			"not get the change until it recovers. If it began to fail within an hour of a write by Quorate, the commit fails too.",
	})
)

// The code RemovalHalted, and its message.
var (
	CodeRemovalHalted = defineCode("RemovalHalted",
		"The nodes that remain cannot take the pods of those that are removed. Add capacity, or accept pending pods.")

	RemovalHalted = CodeRemovalHalted.define("RemovalHalted", message{
		actor:  Operator,
		text:   "halted: no more nodes are removed: {why}; {do}",
		remedy: "add capacity, or accept pending pods with quorate.dev/confirm: {confirm}",
		explanation: "The remaining groups have too few Ready nodes, or evicted pods did not run again within quorate.dev/ready-within. " +
			"Drained nodes are returned to service. The removal continues when the cause is gone, or when a commit changes a group's " +
			"size or launch template.",
	})
)

// The code CheckUnknown, and its message.
var (
	CodeCheckUnknown = defineCode("CheckUnknown",
		"One of your health checks cannot be evaluated. Restore access to it, or tell Quorate to ignore it.")

	CheckUnknown = CodeCheckUnknown.define("CheckUnknown", message{
		actor:       Operator,
		text:        "cannot evaluate {why}",
		remedy:      "restore access, or add {id} to quorate.dev/ignore-health",
		explanation: "A health check could not be evaluated. Until it can, the rollout does not continue.",
	})
)

// The code DrainBlocked, and its messages.
var (
	CodeDrainBlocked = defineCode("DrainBlocked",
		"A pod cannot be evicted. Change its disruption budget or its workload, or delete the pod.")

	DrainBlocked = CodeDrainBlocked.define("DrainBlocked", message{
		actor:       Operator,
		text:        "the drain of node {node} is blocked by {by}",
		remedy:      "{how}",
		explanation: "Pods cannot be evicted from the node, for example because of a PodDisruptionBudget.",
	})

	DrainOverdue = CodeDrainBlocked.define("DrainOverdue", message{
		actor:  Operator,
		text:   "the drain of instance {instance} in {zone} is overdue: {left}; {do}",
		remedy: "{remedy}",
		explanation: "No pod has left the node for quorate.dev/ready-within. Quorate keeps trying. It forces the drain only if the " +
			"group has quorate.dev/drain-force-after.",
	})
)

// The code NodesHeld, and its messages.
var (
	CodeNodesHeld = defineCode("NodesHeld",
		"Outdated nodes stay until you ask for their replacement.")

	NodesHeld = CodeNodesHeld.define("NodesHeld", message{
		actor:       Author,
		text:        "{nodes} held in {groups}; {do}",
		remedy:      "to have them replaced, remove rollingUpdate.drainAndTerminate: false",
		explanation: "With drainAndTerminate: false, only new nodes get a change.",
	})

	NodesKeepSetting = CodeNodesHeld.define("NodesKeepSetting", message{
		actor:       Author,
		text:        "{nodes}; {do}",
		remedy:      "{remedy}",
		explanation: "As with kops, a change of a group's subnets or mixedInstancesPolicy applies only to the nodes that it launches later.",
	})

	HeldNodesTooOld = CodeNodesHeld.define("HeldNodesTooOld", message{
		actor:  Author,
		text:   "the held nodes of {group} are too old for {version}; {do}",
		remedy: "set drainAndTerminate: true, or replace them yourself",
		explanation: "The upgrade waits for them. A kubelet may be three minor versions older than the API servers and never newer, and " +
			"API servers may differ by one.",
	})

	HeldNodesUnknown = CodeNodesHeld.define("HeldNodesUnknown", message{
		actor:  Author,
		text:   "the held nodes of {group} may be too old for {version}; {do}",
		remedy: "plan with access to Kubernetes, or set drainAndTerminate: true",
		explanation: "Only Kubernetes knows the version of an outdated node. A process that can read it begins the upgrade, unless " +
			"the node is too old.",
	})

	APIServersHeld = CodeNodesHeld.define("APIServersHeld", message{
		actor:       Author,
		text:        "its change waits until {server} has {what}, but that group is held; {do}",
		remedy:      "remove drainAndTerminate: false from the control plane",
		explanation: "No worker may be newer than an API server.",
	})
)

// The code NodesLeftToKarpenter, and its messages.
var (
	CodeNodesLeftToKarpenter = defineCode("NodesLeftToKarpenter",
		"Karpenter has nodes that Quorate does not replace or remove. Find out what keeps them.")

	NodesLeftToKarpenter = CodeNodesLeftToKarpenter.define("NodesLeftToKarpenter", message{
		actor:       Operator,
		text:        "{nodes} left to Karpenter: {instances}; {do}",
		remedy:      "if they stay, see why with kubectl describe nodeclaims, or replace them with kubectl delete node",
		explanation: "Karpenter replaces drifted nodes at its own pace, and Quorate replaces none that belongs to no InstanceGroup.",
	})

	KarpenterLags = CodeNodesLeftToKarpenter.define("KarpenterLags", message{
		actor:       Operator,
		text:        "Karpenter has yet to replace nodes that are too old for the next Kubernetes version",
		remedy:      "see what blocks them: kubectl describe nodeclaims",
		explanation: "A kubelet may be at most three minor versions older than the API servers.",
	})

	StopKarpenterNodes = CodeNodesLeftToKarpenter.define("StopKarpenterNodes", message{
		actor:       Operator,
		text:        "Karpenter still has instances ({count}), which would outlive the control plane; {do}",
		remedy:      "set spec.limits.cpu of each NodePool to 0, then run kubectl delete nodeclaims --all",
		explanation: "Karpenter would replace each node that a stop drains.",
	})
)

// The code RollProgress, and its messages.
var (
	CodeRollProgress = defineCode("RollProgress", "A rolling update is in progress.")

	RollProgress = CodeRollProgress.define("RollProgress", message{
		actor:       Service,
		text:        "{what}: {done} of {total} instances are up to date{gate}",
		explanation: "A rolling update is in progress.",
	})

	ChangesAtWork = CodeRollProgress.define("ChangesAtWork", message{
		actor:       Service,
		text:        "{changes}; {holder}",
		explanation: "A Quorate process is applying these changes. Only one process at a time may change a cluster.",
	})
)

// The code RollingBack, and its messages.
var (
	CodeRollingBack = defineCode("RollingBack", "A rollout has halted, and the group returns to the launch template version that worked.")

	GroupStepsBack = CodeRollingBack.define("GroupStepsBack", message{
		actor:         Service,
		text:          "{story}; {group} rolls back to version {version}",
		remedy:        "revert the change, or commit a fix; you need not wait for the rollback",
		forwardRemedy: "commit a fix; you need not wait for the rollback",
		explanation:   "The group returns to the last launch template version that worked.",
	})

	LaunchHalts = CodeRollingBack.define("LaunchHalts", message{
		actor:       Service,
		text:        "AWS launches no instance of template version {version} for {where}: {why}; the rollout halts",
		explanation: "Auto Scaling has tried until the time limit. The group rolls back to the last launch template version that worked.",
	})

	RollHalts = CodeRollingBack.define("RollHalts", message{
		actor:       Service,
		text:        "{where} did not recover within {limit} with template version {version}: {why}; the rollout halts",
		explanation: "The group rolls back to the last launch template version that worked.",
	})
)

// The code CanaryFirst, and its message.
var (
	CodeCanaryFirst = defineCode("CanaryFirst",
		"The first new instance must be ready before the others are replaced.")

	CanaryFirst = CodeCanaryFirst.define("CanaryFirst", message{
		actor:       Service,
		text:        "the first new instance must be ready before the others are replaced",
		explanation: "The first instance tests the new launch template.",
	})
)

// The code CanaryBaking, and its message.
var (
	CodeCanaryBaking = defineCode("CanaryBaking",
		"The first new node must stay healthy for the bake time before the others are replaced.")

	CanaryBaking = CodeCanaryBaking.define("CanaryBaking", message{
		actor: Service,
		text:  "the first new node of {group} must stay healthy for {time}",
		explanation: "quorate.yaml sets a bake time for this environment. The timer restarts whenever a health check fails. To skip it, " +
			"add bake to quorate.dev/ignore-health.",
	})
)

// The code Validating, and its messages.
var (
	CodeValidating = defineCode("Validating", "A node, pod, addon or check must become healthy, and stay so for several observations.")

	Validating = CodeValidating.define("Validating", message{
		actor: Service,
		text:  "{what} has been healthy in {count} of {needed} consecutive checks",
		explanation: "Several consecutive checks must succeed, because a node can be Ready before its pods start, and a pod can crash " +
			"shortly after it starts.",
	})

	HealthPending = CodeValidating.define("HealthPending", message{
		actor: Service,
		text:  "{why}",
		explanation: "A node, pod, addon or health check is not healthy yet. Quorate waits for up to quorate.dev/ready-within, and " +
			"replaces no other node meanwhile.",
	})

	Watching = CodeValidating.define("Watching", message{
		actor: Service,
		text:  "the nodes are done; watching until {time}, when {what}",
		explanation: "Nothing is left to change, but damage could not have shown yet. The commit succeeds at that time unless it does. The " +
			"next commit need not wait. To skip the wait, add the workload or load-balancer/NAME to quorate.dev/ignore-health.",
	})

	RecoveryAwaited = CodeValidating.define("RecoveryAwaited", message{
		actor: Service,
		text:  "{why}",
		explanation: "A load balancer, an evicted workload or a check has less than before the change, and still has time to recover. The " +
			"commit succeeds once it has, and fails if it does not. To accept the loss, add it to quorate.dev/ignore-health.",
	})

	NodeNotReady = CodeValidating.define("NodeNotReady", message{
		actor:       Service,
		text:        "node {node} is not ready: {why}",
		explanation: "Its kubelet reports NotReady, or has stopped reporting.",
	})

	NodeNotJoined = CodeValidating.define("NodeNotJoined", message{
		actor:       AWS,
		text:        "instance {instance} has not joined Kubernetes",
		explanation: "The kubelet registers the node a few minutes after the instance starts.",
	})

	InstanceNotInService = CodeValidating.define("InstanceNotInService", message{
		actor: AWS,
		text:  "instance {instance} is {state}",
		explanation: "EC2 does not report the instance as running, Auto Scaling does not report it as InService and Healthy, or a load " +
			"balancer sends no traffic to it.",
	})
)

// The code RoleNotAdmitted, and its message.
var (
	CodeRoleNotAdmitted = defineCode("RoleNotAdmitted", "kops-controller is being restarted, so that it admits the nodes of a new IAM role.")

	RoleNotAdmitted = CodeRoleNotAdmitted.define("RoleNotAdmitted", message{
		actor: Service,
		text:  "kops-controller does not admit the group's new instance profile yet: {why}",
		explanation: "kops-controller reads its list of IAM roles only when it starts. Quorate restarts it, one pod at a time, before a " +
			"group launches a node with a new instance profile.",
	})
)

// The code Relabeling, and its messages.
var (
	CodeRelabeling = defineCode("Relabeling", "Running nodes are getting new labels.")

	Relabeling = CodeRelabeling.define("Relabeling", message{
		actor: Service,
		text:  "{done} of {total} nodes of {group} have their new labels",
		explanation: "A label can start or stop DaemonSet pods. So one node is watched for a minute, and the others follow in waves while " +
			"health holds.",
	})

	LabelsReset = CodeRelabeling.define("LabelsReset", message{
		actor:         Service,
		text:          "something has changed the new labels of node {node} back",
		remedy:        "if that goes on, stop the controller that does it, or revert the commit",
		forwardRemedy: "if that goes on, stop the controller that does it, or commit the old labels",
		explanation: "Quorate sets them again, and relabels no further node meanwhile. With the feature flag CacheNodeidentityInfo, " +
			"kops-controller restores old labels for up to an hour, or until it is restarted.",
	})
)

// The code PaceWaits, and its messages.
var (
	CodePaceWaits = defineCode("PaceWaits", "As many nodes are being replaced or removed as the settings allow.")

	NodesNeeded = CodePaceWaits.define("NodesNeeded", message{
		actor: Service,
		text:  "instance {instance} stays in service, because {group} needs {needed} Ready, schedulable nodes and would have {left}{others}",
		explanation: "A worker leaves only if its group keeps its size less maxUnavailable. A node that is cordoned, or that an autoscaler " +
			"is removing, does not count.",
	})

	DetachmentWaits = CodePaceWaits.define("DetachmentWaits", message{
		actor:         Service,
		text:          "{group} stays attached, because load balancer {balancer} {why}",
		remedy:        "if that lasts, repair the targets of the other groups, revert the change, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "if that lasts, repair the targets of the other groups, or set quorate.dev/ignore-health: {id}",
		explanation:   "A group leaves a load balancer only once the groups that take over have as many healthy targets as it is owed.",
	})

	WorkloadOnTrial = CodePaceWaits.define("WorkloadOnTrial", message{
		actor: Service,
		text:  "{workload} must run for 5 minutes on the new nodes before more old nodes are drained",
		explanation: "If the manifests set neither maxSurge nor maxUnavailable, at most a quarter of a group, or two nodes, are drained " +
			"in the first five minutes of a workload on the new nodes.",
	})

	TargetsNeeded = CodePaceWaits.define("TargetsNeeded", message{
		actor:         Service,
		text:          "instance {instance} stays in service, because load balancer {balancer} {why}",
		remedy:        "if that lasts, repair the other targets, revert the change, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "if that lasts, repair the other targets, or set quorate.dev/ignore-health: {id}",
		explanation: "A healthy target leaves only if its load balancer keeps as many as it has had during the change, less maxUnavailable. " +
			"If only the nodes with certain pods are healthy, as with externalTrafficPolicy: Local, they leave one at a time.",
	})

	LargerZoneFirst = CodePaceWaits.define("LargerZoneFirst", message{
		actor:       Service,
		text:        "instance {instance} is drained; to keep the zones balanced, an old instance in a larger zone is terminated first",
		explanation: "Auto Scaling launches and terminates instances of its own accord once a zone has two more than another.",
	})

	ZonesUnbalanced = CodePaceWaits.define("ZonesUnbalanced", message{
		actor: Service,
		text:  "instance {instance} stays until {other} has scale-in protection, because Auto Scaling would terminate that one to balance the zones",
		explanation: "Auto Scaling does not drain the instance that it terminates. Quorate protects the instances of a group while it " +
			"has more than its size.",
	})

	PaceWaits = CodePaceWaits.define("PaceWaits", message{
		actor:       Service,
		text:        "the next drain waits until another node is ready: the group has {ready} ready, and must keep {needed} while one is drained",
		explanation: "maxUnavailable and maxSurge in the group's rollingUpdate settings limit how many instances are replaced at once.",
	})

	OtherGroupDrains = CodePaceWaits.define("OtherGroupDrains", message{
		actor:       Service,
		text:        "nodes of {groups} are drained first",
		explanation: "Nodes of only one worker group are drained at a time, or of as many as quorate.dev/parallel-groups allows.",
	})

	WorkersStayFirst = CodePaceWaits.define("WorkersStayFirst", message{
		actor:       AWS,
		text:        "no node is removed until the remaining worker groups are ready: {why}",
		explanation: "Nodes are removed only when the remaining groups have their minimum of Ready nodes.",
	})
)

// The code AwaitsAPIServers, and its messages.
var (
	CodeAwaitsAPIServers = defineCode("AwaitsAPIServers", "The Kubernetes version skew policy decides the order of the upgrade.")

	AwaitsAPIServers = CodeAwaitsAPIServers.define("AwaitsAPIServers", message{
		actor: Service,
		text:  "its change waits until {server} has {what}; if it cannot wait, commit it without {what}",
		explanation: "No worker may be newer than an API server, so this holds for a fix too. If the upgrade has begun, and waits for a " +
			"workload that the fix would repair, list that workload in quorate.dev/ignore-health.",
	})

	UpgradeSteps = CodeAwaitsAPIServers.define("UpgradeSteps", message{
		actor:       Service,
		text:        "Kubernetes upgrades one minor version at a time: {step}",
		explanation: "The Kubernetes version skew policy does not allow API servers to skip a minor version.",
	})
)

// The code ConnectionsDraining, and its messages.
var (
	CodeConnectionsDraining = defineCode("ConnectionsDraining", "An instance is leaving its load balancers.")

	ConnectionsDraining = CodeConnectionsDraining.define("ConnectionsDraining", message{
		actor:       AWS,
		text:        "connections are being drained from {what}",
		explanation: "The load balancer sends no new connections to the target, and lets open ones finish.",
	})

	InstanceGoes = CodeConnectionsDraining.define("InstanceGoes", message{
		actor:       AWS,
		text:        "instance {instance} is being taken out of service to be replaced",
		explanation: "It is being deregistered from its load balancers and drained.",
	})
)

// The code InstanceDraining, and its messages.
var (
	CodeInstanceDraining = defineCode("InstanceDraining",
		"Pods are being evicted from a node. If one cannot leave, the message says what to do.")

	InstanceDraining = CodeInstanceDraining.define("InstanceDraining", message{
		actor:       Service,
		text:        "instance {instance} in {zone} is being drained: {left}",
		remedy:      "{remedy}",
		explanation: "Its pods are being evicted. PodDisruptionBudgets are respected.",
	})

	InstanceDeregistering = CodeInstanceDraining.define("InstanceDeregistering", message{
		actor: Service,
		text:  "instance {instance} is drained, and is not terminated yet: {why}",
		explanation: "A drained node keeps running until the load balancers of Services have let it go, and its volumes are detached. Quorate " +
			"waits up to two minutes for their controller, up to quorate.dev/ready-within for their connections, and up to three minutes " +
			"for the volumes. The node's successor launches meanwhile.",
	})

	DrainEnding = CodeInstanceDraining.define("DrainEnding", message{
		actor: Service,
		text:  "the pods of node {node} are moving to other nodes",
		explanation: "Quorate waits for each pod's termination grace period. The last ready pod of a replicated workload stays until " +
			"another one is ready.",
	})

	DrainPostponed = CodeInstanceDraining.define("DrainPostponed", message{
		actor:       Service,
		text:        "the drain of {what} is postponed, and other nodes go first: {why}",
		explanation: "The drain is blocked. It is retried when the other nodes are done.",
	})
)

// The code InstanceReplaced, and its messages.
var (
	CodeInstanceReplaced = defineCode("InstanceReplaced", "An instance is being replaced. If it leads etcd, leadership moves first.")

	InstanceReplaced = CodeInstanceReplaced.define("InstanceReplaced", message{
		actor:       AWS,
		text:        "instance {instance} in {zone} is being replaced",
		explanation: "Its Auto Scaling group launches a replacement from the current launch template, or has done so for a surge.",
	})

	SurgeLaunching = CodeInstanceReplaced.define("SurgeLaunching", message{
		actor:       AWS,
		text:        "{group} is launching {instances}, while the old ones still serve",
		explanation: "A group gets its surge (maxSurge) through a higher desired capacity. It returns to its sizes as its last old instances go.",
	})

	InstanceLeft = CodeInstanceReplaced.define("InstanceLeft", message{
		actor:       AWS,
		text:        "instance {instance} is not replaced now: it is already being terminated, or its group has a second instance",
		explanation: "The group's instances changed since they were last read. The next reconcile reads them again.",
	})

	HandOverFailed = CodeInstanceReplaced.define("HandOverFailed", message{
		actor: Service,
		text:  "leadership of etcd {etcd} could not be transferred: {why}",
		explanation: "Quorate moves leadership to another member before it terminates the leader's instance. It backs off, and tries " +
			"another member.",
	})

	LeadershipReturned = CodeInstanceReplaced.define("LeadershipReturned", message{
		actor:       Service,
		text:        "leadership of etcd returned to instance {instance} in {zone}, and is being transferred again",
		explanation: "Quorate moves leadership to another member before it terminates the leader's instance.",
	})
)

// The code InstanceRetired, and its messages.
var (
	CodeInstanceRetired = defineCode("InstanceRetired", "Instances are being removed without a replacement.")

	InstanceRetired = CodeInstanceRetired.define("InstanceRetired", message{
		actor:       AWS,
		text:        "instance {instance} in {zone} is being terminated to scale {group} down",
		explanation: "The group's maxSize was lowered, or the group is being deleted.",
	})

	InstancesEnding = CodeInstanceRetired.define("InstancesEnding", message{
		actor:       AWS,
		text:        "AWS is terminating {instances}",
		explanation: "Termination can take minutes, because of lifecycle hooks and connection draining.",
	})

	InstancesCame = CodeInstanceRetired.define("InstancesCame", message{
		actor:       Service,
		text:        "the group has grown to {count} instances; the extra ones are drained first",
		explanation: "An autoscaler added instances during the change.",
	})
)

// The code GroupShort, and its messages.
var (
	CodeGroupShort = defineCode("GroupShort", "Auto Scaling is launching the instances that a group lacks.")

	GroupShort = CodeGroupShort.define("GroupShort", message{
		actor:       AWS,
		text:        "{group} has only {count} of {least} instances in service",
		remedy:      "if that lasts, see why: aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name {name}",
		explanation: "Auto Scaling launches the missing instances, unless capacity or a quota prevents it.",
	})

	GroupLaunches = CodeGroupShort.define("GroupLaunches", message{
		actor:       AWS,
		text:        "{group} has no instance in {zone}; AWS is launching one",
		explanation: "Auto Scaling replaces a lost instance automatically.",
	})
)

// The code ControlPlaneRecovers, and its messages.
var (
	CodeControlPlaneRecovers = defineCode("ControlPlaneRecovers", "The next step waits until a control-plane node is ready.")

	ControlPlaneRecovers = CodeControlPlaneRecovers.define("ControlPlaneRecovers", message{
		actor: Service,
		text:  "the control-plane node in {zone} has yet to become ready{since}: {missing}",
		explanation: "A control-plane instance is booting, or its etcd members are catching up. If that takes too long, Quorate " +
			"replaces the instance.",
	})

	WorkersFollow = CodeControlPlaneRecovers.define("WorkersFollow", message{
		actor:       Service,
		text:        "workers wait for the control plane in {zone}: {why}",
		explanation: "Workers are replaced only when every control-plane node is ready.",
	})

	LastToServe = CodeControlPlaneRecovers.define("LastToServe", message{
		actor:       Service,
		text:        "instance {instance} is the only usable target of {balancer}; one in another zone must be healthy first",
		remedy:      "if that lasts, repair the control-plane nodes that are unhealthy in {balancer}",
		explanation: "Taking this instance out of service would leave the load balancer without an API server.",
	})

	InstancesMiscounted = CodeControlPlaneRecovers.define("InstancesMiscounted", message{
		actor:       AWS,
		text:        "{group} waits for Auto Scaling to give it exactly one instance, and has {count}",
		explanation: "A control-plane group must have exactly one instance.",
	})

	GivenBack = CodeControlPlaneRecovers.define("GivenBack", message{
		actor:       Service,
		text:        "instance {instance} in {zone} stays in service for now: {why}",
		explanation: "Its replacement is postponed, because etcd or API clients currently depend on this node.",
	})

	NodeNotGivenBack = CodeControlPlaneRecovers.define("NodeNotGivenBack", message{
		actor:       AWS,
		text:        "a node or group that was taken out of service has not been returned to it yet",
		explanation: "The node was taken out of service to be replaced, but is needed again. Quorate is returning it to service.",
	})

	VolumeNotAttached = CodeControlPlaneRecovers.define("VolumeNotAttached", message{
		actor:       AWS,
		text:        "{volume} is not attached to instance {instance} yet",
		explanation: "A control-plane instance attaches its etcd volumes while it boots.",
	})

	VolumeMissing = CodeControlPlaneRecovers.define("VolumeMissing", message{
		actor:       AWS,
		text:        "{volume} does not exist",
		explanation: "An etcd member has no EBS volume.",
	})

	VolumeDetached = CodeControlPlaneRecovers.define("VolumeDetached", message{
		actor: Service,
		text:  "{attachment}: it is detached{how}, because the new instance {instance} needs it",
		explanation: "AWS usually detaches a terminated instance's volumes within a minute. This one is still attached, so Quorate " +
			"detaches it.",
	})

	VolumeDetaching = CodeControlPlaneRecovers.define("VolumeDetaching", message{
		actor:       Service,
		text:        "{attachment}, and AWS is detaching it",
		explanation: "If that takes too long, Quorate force-detaches the volume.",
	})

	VolumeKept = CodeControlPlaneRecovers.define("VolumeKept", message{
		actor:       AWS,
		text:        "the volume is not detached after all, because its instance is {state} now",
		explanation: "The instance changed state after Quorate decided to detach the volume.",
	})

	PredecessorHasVolumes = CodeControlPlaneRecovers.define("PredecessorHasVolumes", message{
		actor: AWS,
		text: "the old instance {old} in {zone} is still terminating, and has the etcd volumes that the new instance {instance} " +
			"needs",
		remedy: "complete the lifecycle hook that delays {old}; to find it, run aws autoscaling describe-lifecycle-hooks " +
			"--auto-scaling-group-name {name}",
		explanation: "A lifecycle hook can delay a termination for up to two days. That time does not count against the new instance or " +
			"its launch template.",
	})
)

// IsHalt reports whether the condition says that a rollout, or a removal of nodes, has halted.
func (c Condition) IsHalt() bool {
	return c.Is(RollHalted, RollStillHalted, WorkloadHalted, RecordLost) || c.HaltsWithoutRollback()
}

// HaltsWithoutRollback reports whether the condition is a halt that is in no group's status. It lasts as long as its cause is observed.
func (c Condition) HaltsWithoutRollback() bool {
	return c.Is(HealthRegressed, RemovalHalted, EtcdLeaderStuck)
}
