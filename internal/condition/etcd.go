package condition

// This file has the codes for the quorum gate, and the maintenance and members of etcd.

// The code EtcdFull, and its messages.
var (
	CodeEtcdFull = defineCode("EtcdFull", "etcd is out of space, or nearly so. Raise its quota, or delete objects.")

	EtcdFull = CodeEtcdFull.define("EtcdFull", message{
		actor:  Author,
		text:   "etcd {etcd} is full (NOSPACE), with {used} of {quota} in use: {do}",
		remedy: "commit ETCD_QUOTA_BACKEND_BYTES={bytes} in etcdClusters[{etcd}].manager.env",
		explanation: "etcd rejects writes. Quorate compacts and defragments it, and disarms the alarm if that frees enough space. If " +
			"this condition persists, the data needs a larger quota.",
	})

	EtcdNeedsRoute = CodeEtcdFull.define("EtcdNeedsRoute", message{
		actor:  Operator,
		text:   "etcd {etcd} is full (NOSPACE), so new nodes could not be checked through Kubernetes: {do}",
		remedy: "give Quorate a route to etcd (--proxy), or delete Kubernetes objects to free space",
		explanation: "etcd is full, and a commit raises its quota. That takes new control-plane nodes, and Quorate checks etcd on each " +
			"before it replaces the next. It normally reaches etcd through the Kubernetes API, but a new node cannot register there while etcd " +
			"is full. So Quorate needs a direct connection to etcd, or you must free some space first.",
	})

	EtcdNearQuota = CodeEtcdFull.define("EtcdNearQuota", message{
		actor:       Author,
		text:        "etcd {etcd} is over {percent}% of its quota",
		remedy:      "delete objects that you do not need, or raise ETCD_QUOTA_BACKEND_BYTES in etcdClusters[{etcd}].manager.env",
		explanation: "At its quota etcd raises the NOSPACE alarm and rejects writes.",
	})
)

// The code EtcdRejectsWrites, and its messages.
var (
	CodeEtcdRejectsWrites = defineCode("EtcdRejectsWrites",
		"etcd is out of space, and Quorate is freeing some. If that is not enough, the code becomes EtcdFull.")

	EtcdRejectsWrites = CodeEtcdRejectsWrites.define("EtcdRejectsWrites", message{
		actor:  Operator,
		text:   "etcd {etcd} is out of space, and rejects writes",
		remedy: "follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#etcd-is-full",
		explanation: "etcd has raised the NOSPACE alarm. Quorate compacts and defragments it, and disarms the alarm if that frees " +
			"enough space.",
	})

	EtcdNoSpace = CodeEtcdRejectsWrites.define("EtcdNoSpace", message{
		actor: Service,
		text:  "etcd {etcd} rejects writes (NOSPACE) until Quorate has compacted and defragmented it, and disarmed the alarm",
		explanation: "The data fits the quota, so quorate run or quorate apply repairs this without a commit. A service with " +
			"--plan-only does not.",
	})

	EtcdQuotaPending = CodeEtcdRejectsWrites.define("EtcdQuotaPending", message{
		actor: Service,
		text:  "etcd {etcd} rejects writes (NOSPACE) until its quota of {quota} is rolled out; Quorate then disarms the alarm",
		explanation: "The manifests raise the quota, and the control-plane nodes are being replaced to apply it. Quorate disarms the alarm " +
			"only when all members have the new quota, because a member with the old quota would raise the alarm again.",
	})

	EtcdReadOnly = CodeEtcdRejectsWrites.define("EtcdReadOnly", message{
		actor:  Service,
		text:   "the Kubernetes API rejects writes, because etcd is out of space",
		remedy: "if that lasts, raise ETCD_QUOTA_BACKEND_BYTES in manager.env of the etcd cluster that is full",
		explanation: "While etcd is full, no node can be drained, and no new node can register. So every rollout waits, except one that " +
			"raises etcd's quota.",
	})
)

// The code QuorumWouldBeLost, and its messages.
var (
	CodeQuorumWouldBeLost = defineCode("QuorumWouldBeLost",
		"etcd has too few members to keep quorum during the change. Add members, or allow downtime.")

	QuorumWouldBeLost = CodeQuorumWouldBeLost.define("QuorumWouldBeLost", message{
		actor:  Author,
		text:   "without {members}, etcd {etcd} would have {stay} of {voters} members left, and quorum takes {majority}",
		remedy: "add control-plane nodes in other zones",
		explanation: "The change would take down the named etcd members. etcd has too few other members to keep quorum, even if all of them " +
			"are healthy. So the change is not made, and waiting does not help.",
	})

	OnlyControlPlaneNode = CodeQuorumWouldBeLost.define("OnlyControlPlaneNode", message{
		actor: Author,
		text:  "{why}; this is the only control-plane node: {do}",
		remedy: "set quorate.dev/allow-downtime: \"true\" on the cluster or the instance group; the API is then down until the new " +
			"node is up",
		explanation: "A single-member etcd cluster is down while its node is replaced.",
	})
)

// The code ChangeGated, and its messages.
var (
	CodeChangeGated = defineCode("ChangeGated", "The change is safe only on a healthy control plane. Repair that first.")

	ChangeGated = CodeChangeGated.define("ChangeGated", message{
		actor: Operator,
		text:  "changing {what} can terminate the control-plane instance in {zone}, which is not safe yet: {why}",
		remedy: "repair the unhealthy control-plane nodes; if they need this change to recover, make it by hand for one group at " +
			"a time, for example: aws autoscaling resume-processes --auto-scaling-group-name NAME",
		explanation: "Some settings of an Auto Scaling group, such as its size or its suspended processes, can make AWS terminate an " +
			"instance. For the control plane, Quorate changes them in one zone at a time, and only while all other zones are healthy.",
	})

	EtcdGrowthGated = CodeChangeGated.define("EtcdGrowthGated", message{
		actor: Operator,
		text:  "etcd members are added only while all control-plane nodes are healthy: {why}",
		remedy: "repair the unhealthy control-plane nodes; if that takes a commit, revert the new members until the nodes have " +
			"recovered",
		explanation: "The change adds control-plane nodes, and waits until the existing ones are healthy. A new etcd member raises the " +
			"number of votes that quorum needs before it can vote itself.",
	})

	SnapshotImpossible = CodeChangeGated.define("SnapshotImpossible", message{
		actor:       Operator,
		text:        "there is no fresh snapshot of etcd {etcd}, and none can be taken: {why}",
		remedy:      "restore the health of a member of etcd {etcd}; /var/log/etcd.log on its node has the cause",
		explanation: "Quorate takes a snapshot of etcd before it terminates a control-plane instance.",
	})

	EtcdVolumeUnknown = CodeChangeGated.define("EtcdVolumeUnknown", message{
		actor: Operator,
		text:  "no etcd volume was found for {group}, so terminating its instance may be unsafe",
		remedy: "check that its zone has a volume with the cluster's tag and the tag k8s.io/etcd/NAME, for each etcd cluster (such as " +
			"main and events)",
		explanation: "A control-plane group should have one volume in its zone for each etcd cluster.",
	})
)

// The code UpgradeGated, and its messages.
var (
	CodeUpgradeGated = defineCode("UpgradeGated",
		"An upgrade cannot begin on a broken control plane. Revert the version change, and keep the fix.")

	UpgradeGated = CodeUpgradeGated.define("UpgradeGated", message{
		actor: Author,
		text:  "the version of Kubernetes or etcd cannot change while {groups} have no instance; {do}",
		remedy: "revert the version change and keep the fix, or list other instance types in mixedInstancesPolicy, which needs no " +
			"new template",
		explanation: "Several control-plane groups have no instance. Quorate would normally give them a fixed launch template without " +
			"checking etcd's quorum. But this commit also changes the version of Kubernetes or etcd, which needs that check. Repair the " +
			"control plane first, and upgrade in a later commit.",
	})

	UpgradeAwaitsQuorum = CodeUpgradeGated.define("UpgradeAwaitsQuorum", message{
		actor:  Author,
		text:   "{outage}, so no upgrade of Kubernetes or etcd begins; {do}",
		remedy: "if nodes need a fix, revert the version change and keep the fix",
		explanation: "An upgrade cannot be undone, so it begins only while etcd has quorum. If the manifests also have a fix for the " +
			"control-plane nodes, the fix waits too, because both are in the same launch template.",
	})
)

// The code EtcdLeaderStuck, and its messages.
var (
	CodeEtcdLeaderStuck = defineCode("EtcdLeaderStuck",
		"Leadership of etcd cannot be moved off the node that is next. Terminate that node yourself, or confirm its replacement.")

	EtcdLeaderStuck = CodeEtcdLeaderStuck.define("EtcdLeaderStuck", message{
		actor:      Operator,
		text:       "leadership of etcd {etcd} did not move in {count} attempts{detail}; {do}",
		remedy:     "terminate {instance}, or set quorate.dev/confirm: {confirm}",
		safeRemedy: "repair the other control-plane nodes, and then set quorate.dev/confirm: {confirm}",
		explanation: "Before Quorate replaces the node of etcd's leader, it moves leadership to another member. That has failed several " +
			"times, so the rollout has stopped, and the node is in service again. The logs of the other members say why none became leader. " +
			"If you terminate the instance, writes stall until a leader is elected, and then the rollout continues.",
	})

	EtcdLeaderUnreachable = CodeEtcdLeaderStuck.define("EtcdLeaderUnreachable", message{
		actor:  Operator,
		text:   "instance {instance} in {zone} leads etcd, and Quorate cannot reach it to move leadership",
		remedy: "check how Quorate reaches it (--kubeconfig, --proxy), or terminate {instance}",
		explanation: "Before Quorate replaces the node of etcd's leader, it asks the leader to hand over to another member. It cannot " +
			"connect to this leader, although the other members can. If you terminate the instance, writes stall until a new leader is " +
			"elected.",
	})
)

// The code MemberDamaged, and its message.
var (
	CodeMemberDamaged = defineCode("MemberDamaged", "The data of one etcd member is damaged. Give the member an empty volume.")

	MemberDamaged = CodeMemberDamaged.define("MemberDamaged", message{
		actor: Operator,
		text: "member {member} of etcd {etcd} in {zone} is damaged: {why}. Its data is on its volume, so replacing the instance " +
			"would not help: {do}",
		remedy:      `to give it an empty volume, set quorate.dev/replace-volume: "{volume}"`,
		explanation: "A new instance would attach the same volume with the same damaged data.",
	})
)

// The code ZoneInProgress, and its messages.
var (
	CodeZoneInProgress = defineCode("ZoneInProgress",
		"Only one control-plane zone may be down at a time, and another has not recovered yet.")

	ZoneInProgress = CodeZoneInProgress.define("ZoneInProgress", message{
		actor: Service,
		text:  "work in {zones} is not finished, and etcd {etcd} must not lose two zones at a time",
		explanation: "Quorate changes the control plane one zone at a time. It starts on the next zone when the control-plane node in the " +
			"named zone is healthy again.",
	})

	SeveralZonesAsked = CodeZoneInProgress.define("SeveralZonesAsked", message{
		actor: Service,
		text:  "{members} of etcd {etcd} are in different zones, and only one zone at a time may be down",
		explanation: "The next step would take down etcd members in more than one zone, so it is not allowed. Quorate never takes two " +
			"control-plane zones down at once, even if etcd would keep quorum.",
	})

	ZoneNotRecovered = CodeZoneInProgress.define("ZoneNotRecovered", message{
		actor:       Service,
		text:        "another control-plane node in {zone} is not ready: {why}",
		explanation: "The zone has several control-plane nodes, and Quorate replaces one only while the others are ready.",
	})
)

// The code EtcdHealthUnknown, and its messages.
var (
	CodeEtcdHealthUnknown = defineCode("EtcdHealthUnknown",
		"No control-plane node is replaced while the health of another etcd member is unknown.")

	EtcdHealthUnknown = CodeEtcdHealthUnknown.define("EtcdHealthUnknown", message{
		actor: Service,
		text:  "the health of {members} of etcd {etcd} is unknown",
		explanation: "Quorate terminates no control-plane instance while an etcd member on another instance is unreachable, because quorum " +
			"may depend on that member.",
	})

	EtcdMemberUnknown = CodeEtcdHealthUnknown.define("EtcdMemberUnknown", message{
		actor:       Service,
		text:        "the health of member {member} of etcd {etcd} is unknown{why}",
		remedy:      "if that lasts, check that its node runs, and that Quorate can reach it",
		explanation: "The member is unreachable, or a majority of the members could not confirm its state.",
	})
)

// The code EtcdNotReady, and its messages.
var (
	CodeEtcdNotReady = defineCode("EtcdNotReady", "An etcd member is joining, restarting or unhealthy, so no other may go down.")

	EtcdTooFewHealthy = CodeEtcdNotReady.define("EtcdTooFewHealthy", message{
		actor: Service,
		text: "{without}only {healthy} of {voters} members of etcd {etcd} {are} healthy, and quorum takes {majority}; {down} " +
			"must recover first",
		remedy:      "if that lasts, read /var/log/etcd.log on their nodes",
		explanation: "Quorate waits before it replaces a control-plane node, because etcd would lose quorum if another member went down.",
	})

	EtcdMemberUnhealthy = CodeEtcdNotReady.define("EtcdMemberUnhealthy", message{
		actor:       Service,
		text:        "member {member} of etcd {etcd} is unhealthy{why}",
		remedy:      "if that lasts, read /var/log/etcd.log on its node",
		explanation: "The member is down, lags behind the leader, or has raised an alarm.",
	})

	EtcdLearnerPresent = CodeEtcdNotReady.define("EtcdLearnerPresent", message{
		actor: Service,
		text:  "{members} of etcd {etcd} must catch up and become a voter first",
		explanation: "No control-plane node is replaced while etcd has a learner, which is a member that does not vote yet. A learner can " +
			"be promoted at any moment, which changes the size of the quorum.",
	})

	EtcdMemberLearner = CodeEtcdNotReady.define("EtcdMemberLearner", message{
		actor:       Service,
		text:        "member {member} of etcd {etcd} is still a learner",
		explanation: "A learner is a non-voting member. etcd-manager promotes it when it has caught up.",
	})

	EtcdUpgrades = CodeEtcdNotReady.define("EtcdUpgrades", message{
		actor: Service,
		text:  "etcd {etcd} runs the versions {versions}, and etcd-manager is restarting its members one by one",
		explanation: "Quorate replaces no control-plane node until etcd-manager has finished this upgrade. etcd would lose quorum if one " +
			"member restarted while the instance of another was being replaced.",
	})
)

// The code EtcdHealthy, and its messages.
var (
	CodeEtcdHealthy = defineCode("EtcdHealthy", "etcd can keep quorum during the next step.")

	EtcdHealthy = CodeEtcdHealthy.define("EtcdHealthy", message{
		actor:       Service,
		text:        "{healthy} of {voters} members of etcd {etcd} are healthy, and quorum takes {majority}",
		explanation: "The etcd cluster has quorum.",
	})

	EtcdMembersMayGo = CodeEtcdHealthy.define("EtcdMembersMayGo", message{
		actor: Service,
		text:  "{members} of etcd {etcd} can safely go down: {healthy} of {voters} members stay healthy, and quorum takes {majority}",
		explanation: "The quorum check has passed, and you need to do nothing. etcd keeps quorum without these members, so Quorate is allowed " +
			"to replace their instance.",
	})

	DowntimeAllowed = CodeEtcdHealthy.define("DowntimeAllowed", message{
		actor: Service,
		text:  "the only member of etcd {etcd} is allowed to go down, because the manifest allows downtime",
		explanation: "The cluster has one control-plane node, and quorate.dev/allow-downtime permits Quorate to replace it. The API is down " +
			"until the new node is ready.",
	})
)

// The code EtcdMaintenance, and its messages.
var (
	CodeEtcdMaintenance = defineCode("EtcdMaintenance", "Quorate is compacting or defragmenting etcd, or disarming an alarm.")

	EtcdCompacted = CodeEtcdMaintenance.define("EtcdCompacted", message{
		actor:       Service,
		text:        "compacted etcd {etcd} up to revision {revision}",
		explanation: "Old revisions were dropped, so that etcd can reuse their space.",
	})

	EtcdDefragmented = CodeEtcdMaintenance.define("EtcdDefragmented", message{
		actor:       Service,
		text:        "defragmented member {member} of etcd {etcd}: {free} of its {size} were unused",
		explanation: "The member's database file was rewritten without its free pages.",
	})

	EtcdDefragWaits = CodeEtcdMaintenance.define("EtcdDefragWaits", message{
		actor:       Service,
		text:        "the defragmentation of etcd {etcd} waits: {why}",
		explanation: "A member serves no requests while it is defragmented, so the other members must keep quorum without it.",
	})

	EtcdDisarmed = CodeEtcdMaintenance.define("EtcdDisarmed", message{
		actor:       Service,
		text:        "disarmed the NOSPACE alarm of etcd {etcd}",
		explanation: "Every member is below its quota again, so etcd accepts writes.",
	})

	AlarmOutlivesMember = CodeEtcdMaintenance.define("AlarmOutlivesMember", message{
		actor:       Service,
		text:        "disarming the alarm CORRUPT of etcd {etcd}, whose damaged member has been removed",
		explanation: "etcd keeps the alarm of a removed member, and rejects writes until the alarm is disarmed.",
	})

	EtcdMaintenanceFailed = CodeEtcdMaintenance.define("EtcdMaintenanceFailed", message{
		actor:       Service,
		text:        "cannot {operation} {what}: {why}",
		remedy:      "look for the cause in /var/log/etcd*.log on the member's node",
		explanation: "The next reconcile tries again. A defragmentation needs free disk space for a copy of the data.",
	})
)

// The code MemberReplaced, and its messages.
var (
	CodeMemberReplaced = defineCode("MemberReplaced", "An etcd member gets an empty volume, and copies its data from the others.")

	MemberReplaced = CodeMemberReplaced.define("MemberReplaced", message{
		actor: Service,
		text: "member {member} of etcd {etcd} gets an empty volume in {to} and copies its data from the others; its instance in " +
			"{from} is terminated, and the old volume is kept",
		explanation: "Members are replaced one node at a time, while all other control-plane nodes are healthy.",
	})

	MemberRejoins = CodeMemberReplaced.define("MemberRejoins", message{
		actor:       Service,
		text:        "the control-plane node in {from} was removed; its members of etcd rejoin in {to} with empty volumes",
		explanation: "etcd-manager removes the old member about a minute after the new instance is up, and adds the new one.",
	})

	StaleInstance = CodeMemberReplaced.define("StaleInstance", message{
		actor: Service,
		text:  "terminating instance {instance} in {zone}, whose members of etcd were replaced",
		explanation: "The etcd members of this instance have moved to a new node, so the instance is no longer needed. AWS may be unable to " +
			"terminate it while its zone is down. Quorate retries until it is terminated.",
	})
)
