package condition

// This file has the codes for why a running cluster is unhealthy, or why its health is unknown.

// The code QuorumLost, and its messages.
var (
	CodeQuorumLost = defineCode("QuorumLost",
		"An etcd cluster has no quorum, so the Kubernetes API fails. Repair the control plane, or restore etcd.")

	QuorumLost = CodeQuorumLost.define("QuorumLost", message{
		actor:       Operator,
		text:        "etcd {etcd} has lost quorum: {why}",
		remedy:      "{first}follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#quorum-is-lost",
		explanation: "The Kubernetes API fails. Pods that are running keep running.",
	})

	QuorumInDoubt = CodeQuorumLost.define("QuorumInDoubt", message{
		actor:  Operator,
		text:   "etcd {etcd} may have lost quorum: its members in {zones} do not answer, the others have no leader, and the API is down",
		remedy: "{first}follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#quorum-is-lost",
		explanation: "The members that do not answer are a majority. If Quorate is only cut off from them, they still work, so check " +
			"them before you confirm a restore.",
	})

	QuorumUnproven = CodeQuorumLost.define("QuorumUnproven", message{
		actor:       Operator,
		text:        "etcd {etcd} may have no quorum: {healthy} of {voters} members are known to be healthy",
		remedy:      "follow https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md",
		explanation: "Without quorum the Kubernetes API fails, and Quorate replaces no control-plane node.",
	})

	EtcdWithoutVoters = CodeQuorumLost.define("EtcdWithoutVoters", message{
		actor:       Operator,
		text:        "etcd {etcd} has no voting members",
		remedy:      "restore it: https://github.com/quorate/quorate/blob/main/docs/how-to/restore-etcd.md",
		explanation: "An etcd cluster without voting members accepts no writes.",
	})
)

// The code APIDown, and its message.
var (
	CodeAPIDown = defineCode("APIDown", "No API server works. Repair the control-plane nodes.")

	APIDown = CodeAPIDown.define("APIDown", message{
		actor:       Operator,
		text:        "the Kubernetes API is down: {why}",
		remedy:      "{first}follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#a-control-plane-node-is-down",
		explanation: "The API does not answer, and every control-plane node has a fault.",
	})
)

// The code ControlPlaneMissing, and its messages.
var (
	CodeControlPlaneMissing = defineCode("ControlPlaneMissing", "The cluster has no control-plane group in AWS.")

	ControlPlaneMissing = CodeControlPlaneMissing.define("ControlPlaneMissing", message{
		actor:       Operator,
		text:        "the cluster has no control plane",
		remedy:      "run quorate plan to see what Quorate would create again, and whether you must confirm that first",
		shortRemedy: "run quorate plan",
		explanation: "AWS has no Auto Scaling group for the control plane. Someone has deleted the groups, or the " +
			"cluster.",
	})

	NotCreated = CodeControlPlaneMissing.define("NotCreated", message{
		actor: Service,
		text:  "the cluster has not been created yet",
		explanation: "The manifests describe a cluster that does not exist in AWS yet. The Sync line of quorate status says what its " +
			"creation waits for.",
	})
)

// The code ControlPlaneNodeDown, and its message.
var (
	CodeControlPlaneNodeDown = defineCode("ControlPlaneNodeDown",
		"A control-plane node is down, and etcd still has quorum. Find out why, unless it is replaced soon.")

	ControlPlaneNodeDown = CodeControlPlaneNodeDown.define("ControlPlaneNodeDown", message{
		actor:       Operator,
		text:        "the control-plane node in {zone} is down: {why}",
		remedy:      "{first}follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#a-control-plane-node-is-down",
		explanation: "etcd still has quorum, but can tolerate one failure fewer. Auto Scaling or Quorate replaces the instance.",
	})
)

// The code CertificatesExpire, and its messages.
var (
	CodeCertificatesExpire = defineCode("CertificatesExpire", "A node is about as old as its certificates last. Replace it.")

	CertificatesExpire = CodeCertificatesExpire.define("CertificatesExpire", message{
		actor:       Author,
		text:        "the certificates of instance {instance} in {group} expire between {earliest} and {latest}; {do}",
		remedy:      "replace the group's nodes before then: set quorate.dev/roll-at to the current time",
		explanation: "kops issues a node's certificates for 455 to 485 days. Quorate counts from the launch of the group's oldest instance.",
	})

	CertificatesOverdue = CodeCertificatesExpire.define("CertificatesOverdue", message{
		actor:       Author,
		text:        "the certificates of instance {instance} in {group} may have expired, because it was launched on {launched}; {do}",
		remedy:      "replace the group's nodes: set quorate.dev/roll-at to the current time",
		explanation: "kops issues a node's certificates for 455 to 485 days, and the instance is older than 455 days.",
	})

	ControlPlaneExpired = CodeCertificatesExpire.define("ControlPlaneExpired", message{
		actor: Operator,
		text:  "the Kubernetes API does not answer, and its certificates may have expired: every control-plane node is at least {age} old",
		remedy: "set quorate.dev/roll-at to the current time on the control-plane groups{also}; " +
			"then follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#certificates-have-expired",
		explanation: "kops issues a node's certificates for 455 to 485 days. After that, no client trusts the API server, and etcd " +
			"rejects it. A new instance gets new certificates, and attaches the same etcd volumes.",
	})

	ControlPlaneNodesExpired = CodeCertificatesExpire.define("ControlPlaneNodesExpired", message{
		actor:  Operator,
		text:   "the control-plane nodes {instances} are not Ready, and are so old that their certificates may have expired",
		remedy: "check etcd, and replace one of them by hand, as https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#certificates-have-expired describes",
		explanation: "Quorate cannot replace these nodes itself, because it replaces a control-plane node only while the others are " +
			"healthy. It may also be unable to check their etcd members, because port forwarding fails once a kubelet's certificates have " +
			"expired.",
	})
)

// The code RouteBlackhole, and its messages.
var (
	CodeRouteBlackhole = defineCode("RouteBlackhole", "The default route of a subnet with nodes drops all traffic. Give it a working target.")

	RouteBlackhole = CodeRouteBlackhole.define("RouteBlackhole", message{
		actor: Operator,
		text:  "the route to {destination} in {table} is a blackhole for {nodes} in {zones}, because {target} is not available",
		remedy: "if a subnet's egress names {target}, start it or commit one that works; " +
			"otherwise wait for the next drift check, or restore the route now with quorate apply",
		explanation: "The route table belongs to the cluster. The nodes that use it reach nothing outside the VPC by this route, so they may " +
			"fail to pull images, and new ones may fail to join.",
	})

	ForeignRouteBlackhole = CodeRouteBlackhole.define("ForeignRouteBlackhole", message{
		actor: Operator,
		text:  "the route to {destination} in {table} is a blackhole for {nodes} in {zones}, because {target} is not available",
		remedy: "ask the owner of {table} to point the route at a working gateway with aws ec2 replace-route, " +
			"or move the instance groups to other subnets",
		explanation: "The route table is not the cluster's, so Quorate does not change it. It may be the main route table of the VPC.",
	})
)

// The code EtcdOutdated, and its message.
var (
	CodeEtcdOutdated = defineCode("EtcdOutdated",
		"etcd runs an older version than the state store asks for. Find out what stops etcd-manager.")

	EtcdOutdated = CodeEtcdOutdated.define("EtcdOutdated", message{
		actor:  Operator,
		text:   "a member of etcd {etcd} runs version {running}, and should run {wanted}",
		remedy: "follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#etcd-is-not-upgraded",
		explanation: "etcd works, but etcd-manager has not finished its upgrade. Until it has, it cannot replace a member that has " +
			"lost its data.",
	})
)

// The code NoWorkerReady, and its message.
var (
	CodeNoWorkerReady = defineCode("NoWorkerReady", "Workloads have no node to run on. Repair the workers.")

	NoWorkerReady = CodeNoWorkerReady.define("NoWorkerReady", message{
		actor:       Operator,
		text:        "no worker is ready: {why}",
		remedy:      "{remedy}",
		explanation: "The control plane works, but workloads have no node to run on.",
	})
)

// The code WorkerDown, and its messages.
var (
	CodeWorkerDown = defineCode("WorkerDown", "A worker has no Ready node. Repair or terminate it.")

	WorkerDown = CodeWorkerDown.define("WorkerDown", message{
		actor:       Operator,
		text:        "{why}",
		remedy:      "{remedy}",
		explanation: "A worker instance has no Ready node in Kubernetes.",
	})

	NodesNeverJoin = CodeWorkerDown.define("NodesNeverJoin", message{
		actor:         Operator,
		text:          "{group} cannot add a node: {count} instances in a row were removed before they joined",
		remedy:        "{first}revert or fix the group's last change; if the cause was elsewhere, scale the group up by one to show that it works",
		forwardRemedy: "{first}fix the group's last change; if the cause was elsewhere, scale the group up by one to show that it works",
		explanation: "An autoscaler has added instances to the group, none has registered with Kubernetes, and it has removed them again. " +
			"The group has its usual size, but would fail to grow under load. The message ends when a new node joins. It also ends when the " +
			"group gets another launch template or a maxSize of 0, or is deleted.",
	})
)

// The code WorkersMissing, and its messages.
var (
	CodeWorkersMissing = defineCode("WorkersMissing", "A group has fewer instances than it should. Find out what keeps it from launching them.")

	WorkersMissing = CodeWorkersMissing.define("WorkersMissing", message{
		actor:  Operator,
		text:   "{group} has only {count} of {least} instances",
		remedy: "run aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name {group}",
		explanation: "Auto Scaling has not launched the missing instances, for example for lack of capacity. In the output of the command, " +
			"StatusMessage says why a launch has failed.",
	})

	GroupDeleted = CodeWorkersMissing.define("GroupDeleted", message{
		actor:  Operator,
		text:   "{group} has been deleted in AWS",
		remedy: "wait for Quorate to create it again; if it does not, quorate status says why under Sync",
		explanation: "The manifests that were last applied have this group. Quorate creates it again as it was, without waiting for a " +
			"window, unless the cluster is paused, only reports drift, or has invalid manifests or rules.",
	})

	GroupScaledDown = CodeWorkersMissing.define("GroupScaledDown", message{
		actor:  Operator,
		text:   "{group} has been scaled down in AWS: it has {count} instances, and its minSize is {least}",
		remedy: "commit the lower minSize, or wait for Quorate to raise it again; if it does not, quorate status says why under Sync",
		explanation: "The group's minimum size in AWS is below the one that was last applied. Quorate raises it again, without waiting " +
			"for a window, unless the cluster is paused, only reports drift, or has invalid manifests or rules.",
	})
)

// The code SystemPodFailing, and its message.
var (
	CodeSystemPodFailing = defineCode("SystemPodFailing", "A system pod is not ready. Repair it.")

	SystemPodFailing = CodeSystemPodFailing.define("SystemPodFailing", message{
		actor:       Operator,
		text:        "{why}",
		remedy:      "{remedy}",
		explanation: "A pod with a system-critical priority class is not ready, or its controller has not created it.",
	})
)

// The code HealthStale, and its message.
var (
	CodeHealthStale = defineCode("HealthStale", "The service has stopped observing the cluster. Read its log.")

	HealthStale = CodeHealthStale.define("HealthStale", message{
		actor:       Operator,
		text:        "the cluster has not been observed for {age}",
		remedy:      "look for errors about this cluster in the service's log",
		shortRemedy: "read the service's log",
		explanation: "The service probes each cluster every 30 seconds. The latest result is too old to rely on.",
	})
)

// The code HealthNoAccess, and its messages.
var (
	CodeHealthNoAccess = defineCode("HealthNoAccess", "Quorate has no credentials for Kubernetes or etcd. Give it some.")

	HealthNoAccess = CodeHealthNoAccess.define("HealthNoAccess", message{
		actor:       Operator,
		text:        "Quorate has no credentials for {what}",
		remedy:      "give --keys-from-state or --kubeconfig: https://github.com/quorate/quorate/blob/main/docs/how-to/access-kubernetes.md",
		explanation: "Quorate needs credentials for Kubernetes and etcd to determine the health of the cluster.",
	})

	DrainNeedsKubernetes = CodeHealthNoAccess.define("DrainNeedsKubernetes", message{
		actor:  Operator,
		text:   "the workers of {group} cannot be drained without access to Kubernetes; {do}",
		remedy: "give --keys-from-state or --kubeconfig, or set quorate.dev/cloud-only: \"true\" on the Cluster",
		explanation: "Quorate drains a worker through the Kubernetes API before it terminates the instance. With quorate.dev/cloud-only, it " +
			"terminates workers without draining them, so their pods stop without an eviction.",
	})

	LabelsNeedKubernetes = CodeHealthNoAccess.define("LabelsNeedKubernetes", message{
		actor: Operator,
		text:  "the nodes of {group} cannot get their new labels without access to Kubernetes; {do}",
		remedy: "give --keys-from-state or --kubeconfig, or have the nodes replaced without a drain by setting quorate.dev/cloud-only: " +
			"\"true\" on the Cluster",
		explanation: "Quorate changes the labels of running nodes through the Kubernetes API, and checks there that their pods stay " +
			"healthy. It cannot leave this to kops-controller, which never removes a label.",
	})

	EtcdNotChecked = CodeHealthNoAccess.define("EtcdNotChecked", message{
		actor:       Operator,
		text:        "the health of etcd could not be checked",
		remedy:      "let the service reach etcd: https://github.com/quorate/quorate/blob/main/docs/how-to/access-kubernetes.md",
		explanation: "Quorate terminates no control-plane instance without checking the health of etcd.",
	})

	RestoreNeedsEtcd = CodeHealthNoAccess.define("RestoreNeedsEtcd", message{
		actor:  Operator,
		text:   "a restore needs a client certificate for etcd; {do}",
		remedy: "run Quorate with --keys-from-state",
		explanation: "During a restore, Quorate connects to etcd to check the result, and to remove the addresses of the old API servers. " +
			"It signs its client certificate with the etcd CA key in the state store.",
	})
)

// The code ClusterUnreachable, and its messages.
var (
	CodeClusterUnreachable = defineCode("ClusterUnreachable",
		"Kubernetes or etcd does not answer. Check whether the cluster is down, or Quorate's route to it.")

	ClusterUnreachable = CodeClusterUnreachable.define("ClusterUnreachable", message{
		actor:  Operator,
		text:   "{what} cannot be reached: {why}",
		remedy: "run kubectl get --raw /readyz; then follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#health-is-unknown",
		explanation: "Either the network between Quorate and the cluster fails, or the cluster is down. A loss of etcd quorum can have " +
			"the same symptom.",
	})

	ControlPlaneNoAnswer = CodeClusterUnreachable.define("ControlPlaneNoAnswer", message{
		actor: Operator,
		text:  "the control plane cannot be observed: {why}",
		remedy: "if the API is down, follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#health-is-unknown; otherwise give Quorate access to AWS and to " +
			"etcd (--keys-from-state and access to Kubernetes, or --proxy)",
		explanation: "No control-plane instance is replaced until Quorate can check the health of the control plane.",
	})

	HealthUnknown = CodeClusterUnreachable.define("HealthUnknown", message{
		actor:       Operator,
		text:        "the health of nodes and pods is unknown: {why}",
		remedy:      "check that Quorate's credentials can run kubectl get pods --all-namespaces",
		explanation: "No healthy node is replaced until the Kubernetes API responds.",
	})

	DrainUnknown = CodeClusterUnreachable.define("DrainUnknown", message{
		actor:       Operator,
		text:        "cannot tell whether instance {instance} in {zone} is drained: {why}",
		remedy:      "check that the API server responds: kubectl get nodes",
		explanation: "Quorate does not terminate an instance that may still be running pods.",
	})

	DrainNotObserved = CodeClusterUnreachable.define("DrainNotObserved", message{
		actor:       Operator,
		text:        "{drain} cannot be observed: {why}",
		remedy:      "check that the API server responds: kubectl get nodes",
		explanation: "The Kubernetes API did not respond.",
	})

	StopCannotDrain = CodeClusterUnreachable.define("StopCannotDrain", message{
		actor: Operator,
		text:  "the workers cannot be drained for the stop: {why}",
		remedy: "restore access to the API, or terminate the workers undrained: aws autoscaling update-auto-scaling-group " +
			"--min-size 0 --desired-capacity 0 --auto-scaling-group-name NAME",
		explanation: "The manifests scale all groups to zero to stop the cluster. Quorate drains the workers first, which needs the " +
			"Kubernetes API.",
	})

	KubernetesSilent = CodeClusterUnreachable.define("KubernetesSilent", message{
		actor:       Service,
		text:        "Kubernetes does not answer: {why}",
		explanation: "This can happen while a control-plane instance is being replaced.",
	})

	GroupNotJudged = CodeClusterUnreachable.define("GroupNotJudged", message{
		actor:       AWS,
		text:        "the health of {group} is unknown",
		explanation: "AWS or Kubernetes did not respond, so Quorate does not repair this group until the next check.",
	})

	WaitsForCluster = CodeClusterUnreachable.define("WaitsForCluster", message{
		actor: Service,
		text:  "nothing is changed or repaired until the cluster answers",
		explanation: "Quorate cannot reach the cluster, so it cannot tell whether a change or a repair is safe. The Health line of quorate " +
			"status says why the cluster is unreachable.",
	})
)
