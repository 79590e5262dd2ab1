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
		remedy:        "revert, or check your workloads and set quorate.dev/confirm: {confirm}",
		forwardRemedy: "check your workloads, and set quorate.dev/confirm: {confirm}",
		explanation: "rollout.json is missing from the state store, so Quorate no longer knows what was healthy before the rollout. Check " +
			"that your workloads are healthy before you confirm. After that, a workload that is already failing does not halt the rollout. " +
			"Meanwhile, Quorate still repairs nodes and scales groups up.",
	})

	RollStillHalted = CodeRollHalted.define("RollStillHalted", message{
		actor:         Author,
		text:          "the rollout of {group} has halted",
		remedy:        "revert the change, fix it, or set quorate.dev/confirm: {confirm}",
		shortRemedy:   "revert, or set quorate.dev/confirm: {confirm}",
		forwardRemedy: "commit a fix, or set quorate.dev/confirm: {confirm}",
		explanation: "A change to this group failed earlier, and its rollout is still stopped. No instance is replaced until a commit " +
			"changes the launch template that failed, or you confirm a retry.",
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
		explanation: "A workload was evicted from old nodes, and its pods fail on the group's new nodes or do not fit there. Any ready pods " +
			"that it has left are on old nodes. Quorate has set the group back to its earlier launch template, and replaces no more nodes. " +
			"The rollout continues if the workload recovers on a new node, or if you list it in quorate.dev/ignore-health.",
	})

	TargetsMissing = CodeHealthRegressed.define("TargetsMissing", message{
		actor:         Operator,
		text:          "{why}",
		remedy:        "revert the change, let the load balancer reach the new nodes, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "let the load balancer reach the new nodes, or set quorate.dev/ignore-health: {id}",
		explanation: "Within an hour after Quorate changed the cluster, a load balancer has lost healthy targets, and has not got them back " +
			"in time. The cluster is Degraded and the commit fails until it has recovered, or until fewer nodes or pods are wanted.",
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
		explanation: "Quorate drained a node, and within an hour of its last change to the cluster, an evicted workload has fewer ready pods " +
			"than before. The cluster is Degraded and the commit fails until the workload recovers, or its owner scales it down, " +
			"deploys a new revision or deletes it.",
	})

	Degraded = CodeHealthRegressed.define("Degraded", message{
		actor:         Operator,
		text:          "{why}",
		remedy:        "revert the change, fix it, or set quorate.dev/ignore-health: {id}",
		shortRemedy:   "revert, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "fix it, or set quorate.dev/ignore-health: {id}",
		explanation: "A node or a workload is failing, or a check in quorate.yaml that has passed before now fails. Environments that " +
			"quorate.yaml orders after this one do not get the change until it recovers. If a check began to fail within an hour " +
			"after Quorate changed the cluster, the commit fails too.",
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
		actor:  Author,
		text:   "{nodes} held in {groups}; {do}",
		remedy: "to have them replaced, remove rollingUpdate.drainAndTerminate: false",
		explanation: "These groups have drainAndTerminate: false, so Quorate holds their running nodes: it does not replace them. Only nodes " +
			"that are launched later get the change.",
	})

	NodesKeepSetting = CodeNodesHeld.define("NodesKeepSetting", message{
		actor:  Author,
		text:   "{nodes}; {do}",
		remedy: "{remedy}",
		explanation: "The group's subnets or mixedInstancesPolicy have changed, and some nodes still have the old setting. As with kops, " +
			"such a change replaces no node, and applies only to nodes that are launched later.",
	})

	HeldNodesTooOld = CodeNodesHeld.define("HeldNodesTooOld", message{
		actor:  Author,
		text:   "the held nodes of {group} are too old for {version}; {do}",
		remedy: "set drainAndTerminate: true, or replace them yourself",
		explanation: "The group has drainAndTerminate: false, so its nodes keep their old Kubernetes version. The upgrade waits, because " +
			"its next step would break the version skew policy. A kubelet may be up to three minor versions older than the API servers, and " +
			"API servers may differ by one.",
	})

	HeldNodesUnknown = CodeNodesHeld.define("HeldNodesUnknown", message{
		actor:  Author,
		text:   "the held nodes of {group} may be too old for {version}; {do}",
		remedy: "plan with access to Kubernetes, or set drainAndTerminate: true",
		explanation: "The group has drainAndTerminate: false, so its nodes keep their old Kubernetes version. This plan has no access to " +
			"Kubernetes, so it cannot check that version against the version skew policy. A service or command with access checks it, and " +
			"begins the upgrade if the nodes are new enough.",
	})

	APIServersHeld = CodeNodesHeld.define("APIServersHeld", message{
		actor:  Author,
		text:   "its change waits until {server} has {what}, but that group is held; {do}",
		remedy: "remove drainAndTerminate: false from the control plane",
		explanation: "The change upgrades this group of workers. Kubernetes does not allow a worker to be newer than an API server, so the " +
			"control plane must be upgraded first. Its nodes are kept as they are, because it has drainAndTerminate: false.",
	})
)

// The code NodesLeftToKarpenter, and its messages.
var (
	CodeNodesLeftToKarpenter = defineCode("NodesLeftToKarpenter",
		"Karpenter has nodes that Quorate does not replace or remove. Find out what keeps them.")

	NodesLeftToKarpenter = CodeNodesLeftToKarpenter.define("NodesLeftToKarpenter", message{
		actor:  Operator,
		text:   "{nodes} left to Karpenter: {instances}; {do}",
		remedy: "if Karpenter does not replace them, see why with kubectl describe nodeclaims, or replace them with kubectl delete node",
		explanation: "These nodes do not have the latest change yet. Karpenter replaces such nodes itself, at its own pace. Quorate never " +
			"replaces a Karpenter node that belongs to no InstanceGroup.",
	})

	KarpenterLags = CodeNodesLeftToKarpenter.define("KarpenterLags", message{
		actor:  Operator,
		text:   "Karpenter has yet to replace nodes that are too old for the next Kubernetes version",
		remedy: "see what blocks them: kubectl describe nodeclaims",
		explanation: "The upgrade of the control plane waits for Karpenter's nodes, because a kubelet may be at most three minor versions " +
			"older than the API servers.",
	})

	StopKarpenterNodes = CodeNodesLeftToKarpenter.define("StopKarpenterNodes", message{
		actor:  Operator,
		text:   "Karpenter still has instances ({count}), which would outlive the control plane; {do}",
		remedy: "set spec.limits.cpu of each NodePool to 0, then run kubectl delete nodeclaims --all",
		explanation: "The manifests scale all groups to zero, to stop the cluster. Quorate cannot remove Karpenter's nodes itself, because " +
			"Karpenter would replace each one that it drains.",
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
		explanation: "The named Quorate process is applying these changes now. Only one process at a time may change a cluster.",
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
		actor: Service,
		text:  "{where} did not recover within {limit} with template version {version}: {why}; the rollout halts",
		explanation: "A node from the new launch template version did not become healthy in time. If the message names a zone, it means the " +
			"control-plane node in that zone. Quorate stops the rollout, and the group rolls back to the last launch template " +
			"version that worked.",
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
		explanation: "All changes are applied, but a load balancer or a workload can take some minutes to show a failure. If none fails, the " +
			"commit succeeds at the time in the message. The next commit need not wait. To skip the wait, add the workload or " +
			"load-balancer/NAME to quorate.dev/ignore-health.",
	})

	RecoveryAwaited = CodeValidating.define("RecoveryAwaited", message{
		actor: Service,
		text:  "{why}",
		explanation: "Since the change, a load balancer has fewer healthy targets, an evicted workload has fewer ready pods, or a check " +
			"fails. The commit succeeds if that recovers in time, and fails otherwise. To accept the loss, add the load balancer, " +
			"workload or check to quorate.dev/ignore-health.",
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
			"balancer sends no traffic to it. A word such as unused or initial is the instance's state in the named target group.",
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
		explanation: "A label can start or stop DaemonSet pods. So Quorate relabels one node, and watches it for a minute. It then relabels " +
			"the others in batches, as long as the cluster stays healthy.",
	})

	LabelsReset = CodeRelabeling.define("LabelsReset", message{
		actor:         Service,
		text:          "something has changed the new labels of node {node} back",
		remedy:        "if that goes on, stop the controller that does it, or revert the commit",
		forwardRemedy: "if that goes on, stop the controller that does it, or commit the old labels",
		explanation: "Quorate sets the labels again, and relabels no further node meanwhile. With the feature flag CacheNodeidentityInfo, " +
			"kops-controller restores old labels for up to an hour, or until it is restarted.",
	})
)

// The code PaceWaits, and its messages.
var (
	CodePaceWaits = defineCode("PaceWaits", "As many nodes are being replaced or removed as the settings allow.")

	NodesNeeded = CodePaceWaits.define("NodesNeeded", message{
		actor: Service,
		text:  "instance {instance} stays in service, because {group} needs {needed} Ready, schedulable nodes and would have {left}{others}",
		explanation: "Quorate drains a worker only if enough others remain: the group's size minus maxUnavailable. A node that is cordoned, " +
			"or that an autoscaler is removing, does not count.",
	})

	DetachmentWaits = CodePaceWaits.define("DetachmentWaits", message{
		actor:         Service,
		text:          "{group} stays attached, because load balancer {balancer} {why}",
		remedy:        "if that lasts, repair the targets of the other groups, revert the change, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "if that lasts, repair the targets of the other groups, or set quorate.dev/ignore-health: {id}",
		explanation: "The change detaches this group from a load balancer. Quorate first waits until the other groups have enough healthy " +
			"targets there to take over its traffic.",
	})

	WorkloadOnTrial = CodePaceWaits.define("WorkloadOnTrial", message{
		actor: Service,
		text:  "{workload} must run for 5 minutes on the new nodes before more old nodes are drained",
		explanation: "A workload can fail some minutes after it starts, so a rollout begins slowly. In the workload's first five minutes on " +
			"the new nodes, Quorate drains at most a quarter of the workers that roll, or two nodes, and moves only a minority of a " +
			"StatefulSet. This applies only if the manifests set neither maxSurge nor maxUnavailable.",
	})

	TargetsNeeded = CodePaceWaits.define("TargetsNeeded", message{
		actor:         Service,
		text:          "instance {instance} stays in service, because load balancer {balancer} {why}",
		remedy:        "if that lasts, repair the other targets, revert the change, or set quorate.dev/ignore-health: {id}",
		forwardRemedy: "if that lasts, repair the other targets, or set quorate.dev/ignore-health: {id}",
		explanation: "Draining this instance would leave the load balancer with too few healthy targets. It must keep as many as it has had " +
			"during the change, minus maxUnavailable. If only the nodes with certain pods are healthy targets, as with externalTrafficPolicy: " +
			"Local, those nodes are drained one at a time.",
	})

	LargerZoneFirst = CodePaceWaits.define("LargerZoneFirst", message{
		actor: Service,
		text:  "instance {instance} is drained; to keep the zones balanced, an old instance in a larger zone is terminated first",
		explanation: "Terminating this instance now would leave its zone with two instances fewer than another. Auto Scaling would then try " +
			"to balance the zones, by launching and terminating instances of its own accord.",
	})

	ZonesUnbalanced = CodePaceWaits.define("ZonesUnbalanced", message{
		actor: Service,
		text: "instance {instance} is not terminated until {other} has scale-in protection, because Auto Scaling would otherwise " +
			"terminate {other} to balance the zones",
		explanation: "During a rollout, Quorate protects a group's instances from scale-in, because Auto Scaling does not drain what it " +
			"terminates. One instance is not protected yet, so the next termination waits.",
	})

	PaceWaits = CodePaceWaits.define("PaceWaits", message{
		actor:       Service,
		text:        "the next drain waits until another node is ready: the group has {ready} ready, and must keep {needed} while one is drained",
		explanation: "maxUnavailable and maxSurge in the group's rollingUpdate settings limit how many instances are replaced at once.",
	})

	OtherGroupDrains = CodePaceWaits.define("OtherGroupDrains", message{
		actor: Service,
		text:  "nodes of {groups} are drained first",
		explanation: "Nodes of only one worker group are drained at a time, or of as many as quorate.dev/parallel-groups allows. Without " +
			"that annotation, the groups that roll at no pace of their own count as one.",
	})

	WorkersStayFirst = CodePaceWaits.define("WorkersStayFirst", message{
		actor: AWS,
		text:  "no node is removed until the remaining worker groups are ready: {why}",
		explanation: "The change scales a group down or deletes it, and its pods need somewhere to go. Quorate waits until each remaining " +
			"worker group has its minimum of Ready nodes.",
	})
)

// The code AwaitsAPIServers, and its messages.
var (
	CodeAwaitsAPIServers = defineCode("AwaitsAPIServers", "The Kubernetes version skew policy decides the order of the upgrade.")

	AwaitsAPIServers = CodeAwaitsAPIServers.define("AwaitsAPIServers", message{
		actor: Service,
		text:  "this group's change waits until {server} has {what}; if it cannot wait, commit it without {what}",
		explanation: "A worker must not be newer than an API server, so this group's change waits until the control plane is upgraded. Any " +
			"fix for the group waits with it. If the control plane's upgrade in turn waits for a workload that needs the fix, list that " +
			"workload in quorate.dev/ignore-health.",
	})

	UpgradeSteps = CodeAwaitsAPIServers.define("UpgradeSteps", message{
		actor:       Service,
		text:        "Kubernetes upgrades one minor version at a time: {step}",
		explanation: "The Kubernetes version skew policy does not allow API servers to skip a minor version.",
	})
)

// The code NodesCannotJoin, and its messages.
var (
	CodeNodesCannotJoin = defineCode("NodesCannotJoin",
		"The control plane has been replaced, and rejects nodes from a group's old launch template. Let Quorate update the template.")

	GroupsShutOut = CodeNodesCannotJoin.define("GroupsShutOut", message{
		actor: Service,
		text:  "new nodes of {groups} cannot join until they launch from the new template",
		explanation: "The new control plane rejects nodes from these groups' old launch template. Quorate gives the groups their new template " +
			"once the last control-plane node is ready, even during a freeze. It waits longer only if the version skew policy " +
			"requires that, or if the group's own rollout has halted.",
	})

	PauseShutsOut = CodeNodesCannotJoin.define("PauseShutsOut", message{
		actor:  Operator,
		text:   "new nodes of {groups} cannot join during this pause, so no node can be added or replaced",
		remedy: "run quorate resume {cluster}",
		explanation: "The new control plane rejects nodes from these groups' old launch template, and the pause keeps Quorate from giving " +
			"them the new template. Once you resume the cluster, Quorate does that without waiting for a maintenance window or the " +
			"end of a freeze.",
	})

	GroupRejoins = CodeNodesCannotJoin.define("GroupRejoins", message{
		actor: Service,
		text:  "{group} gets its new template ahead of the rollout, because nodes of the old one cannot join",
		explanation: "The new control plane rejects nodes from the group's old launch template, so the group could not add a node. Quorate " +
			"only updates the template, and replaces no running node for that. The changes of a later commit still wait.",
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
		explanation: "A drained node keeps running until the load balancers of Services have deregistered it, and its volumes are detached. " +
			"Quorate waits up to two minutes for the deregistration to begin, and up to quorate.dev/ready-within for open connections to end. " +
			"It waits up to three minutes for the volumes. The node's replacement launches meanwhile.",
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
		actor: AWS,
		text:  "instance {instance} in {zone} is being replaced",
		explanation: "Its Auto Scaling group launches a replacement from the current launch template. With maxSurge, the replacement may " +
			"already be running.",
	})

	SurgeLaunching = CodeInstanceReplaced.define("SurgeLaunching", message{
		actor: AWS,
		text:  "{group} is launching {instances}, while the old ones still serve",
		explanation: "To launch new nodes before old ones are drained (maxSurge), Quorate raises the group's desired capacity. The group " +
			"returns to its usual size as its last old instances are terminated.",
	})

	InstanceLeft = CodeInstanceReplaced.define("InstanceLeft", message{
		actor: AWS,
		text:  "instance {instance} is not replaced now: it is already being terminated, or its group has a second instance",
		explanation: "Quorate was about to replace this instance, but the group's instances have changed since it made the plan. It reads " +
			"them again, and then decides anew.",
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
		explanation: "While Quorate was scaling the group down, an autoscaler added instances. Quorate drains those too.",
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
		actor: Service,
		text:  "instance {instance} in {zone} stays in service for now: {why}",
		explanation: "Quorate was about to replace this control-plane node, but etcd or the API's clients cannot do without it now. The " +
			"replacement is postponed.",
	})

	NodeNotGivenBack = CodeControlPlaneRecovers.define("NodeNotGivenBack", message{
		actor: AWS,
		text:  "a node or group that was taken out of service has not been returned to it yet",
		explanation: "Quorate took a node out of service to replace it, and now needs it again. Putting it back has failed so far, and " +
			"Quorate retries.",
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
		explanation: "A new control-plane node needs the etcd volume of the one that it replaces. AWS usually detaches that within a minute " +
			"of the termination. It has not done so here, so Quorate does.",
	})

	VolumeDetaching = CodeControlPlaneRecovers.define("VolumeDetaching", message{
		actor: Service,
		text:  "{attachment}, and AWS is detaching it",
		explanation: "A new control-plane node needs this etcd volume. If AWS takes too long to detach it from the old instance, Quorate " +
			"force-detaches it.",
	})

	VolumeKept = CodeControlPlaneRecovers.define("VolumeKept", message{
		actor: AWS,
		text:  "the volume is not detached after all, because its instance is {state} now",
		explanation: "Quorate was about to detach an etcd volume from an instance that was not running, to free it for a new node. That " +
			"instance has changed state since, so Quorate leaves the volume attached.",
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

	DrainsInProgress = CodePaceWaits.define("DrainsInProgress", message{
		actor: Service,
		text:  "the next drain waits for those that have begun",
		explanation: "The groups that set neither maxSurge nor maxUnavailable share one budget for drains: a quarter of the workers that roll. " +
			"A node may leave its load balancers before its turn, and keeps its pods until then.",
	})

	OtherZoneDrains = CodePaceWaits.define("OtherZoneDrains", message{
		actor:       Service,
		text:        "nodes in {zone} are drained first",
		explanation: "Of the groups that have one zone each, and set neither maxSurge nor maxUnavailable, only one zone is drained at a time.",
	})

	SurgeRoomInUse = CodePaceWaits.define("SurgeRoomInUse", message{
		actor: Service,
		text:  "its new instances wait until other groups have given back theirs",
		explanation: "The extra instances of all groups together take at most half of the free vCPU quota and of the free addresses. A higher " +
			"quota or larger subnets let more boot at once.",
	})

	SurgeGivenBack = CodePaceWaits.define("SurgeGivenBack", message{
		actor: Service,
		text:  "{group} gives back {instances} while its rollout stands still",
		explanation: "Successors boot ahead of the drains. In a halt, a pause or a closed window, Quorate ends those that run no pod yet, and " +
			"launches them again when the rollout continues.",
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
