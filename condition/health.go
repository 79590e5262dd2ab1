package condition

// The findings of actual/health. docs/how-to/on-call.md says what to do about each.
var (
	QuorumLost           = code("QuorumLost", Operator, "etcd {etcd} has lost quorum: {why}", "The Kubernetes API fails. Pods that are running keep running.", "follow docs/how-to/on-call.md#quorum-is-lost")
	EtcdRejectsWrites    = code("EtcdRejectsWrites", Operator, "etcd {etcd} is out of space, and rejects writes", "etcd has raised the alarm NOSPACE. Quorate compacts and defragments it, and disarms the alarm if that frees enough.", "follow docs/how-to/on-call.md#etcd-is-full")
	APIDown              = code("APIDown", Operator, "the Kubernetes API is down: {why}", "The API does not answer, and every control-plane node has a fault.", "follow docs/how-to/on-call.md#a-control-plane-node-is-down")
	ControlPlaneMissing  = code("ControlPlaneMissing", Operator, "the cluster has no control plane", "AWS has no Auto Scaling group for the control plane. That is normal before a cluster is created, and after it is deleted.", "see quorate plan")
	ControlPlaneNodeDown = code("ControlPlaneNodeDown", Operator, "the control-plane node in {zone} is down: {why}", "etcd has quorum, with one member fewer to spare. Auto Scaling or Quorate replaces the instance.", "follow docs/how-to/on-call.md#a-control-plane-node-is-down")
	NoWorkerReady        = code("NoWorkerReady", Operator, "no worker is ready: {why}", "The control plane works, but workloads have no node to run on.", "{remedy}")
	WorkerDown           = code("WorkerDown", Operator, "{why}", "A worker that should be a ready node is not.", "{remedy}")
	WorkersMissing       = code("WorkersMissing", Operator, "{group} has {count} of at least {least} instances", "Auto Scaling has not launched the missing instances, for example for lack of capacity.", "aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name {group}")
	SystemPodFailing     = code("SystemPodFailing", Operator, "{why}", "A pod with a system-critical priority class does not work. kops validate cluster fails, too.", "{remedy}")
	HealthStale          = code("HealthStale", Operator, "the cluster has not been observed for {age}", "The service probes each cluster every 30 seconds. An older observation proves nothing.", "read the service's log")
	HealthNoAccess       = code("HealthNoAccess", Operator, "Quorate has no credentials for {what}", "Without them, the health of the cluster is unknown.", "give --keys-from-state or --kubeconfig: docs/how-to/access-kubernetes.md")
	ClusterUnreachable   = code("ClusterUnreachable", Operator, "{what} cannot be reached: {why}", "Either the network between Quorate and the cluster fails, or the cluster is down. One that has lost quorum can look like this.", "follow docs/how-to/on-call.md#health-is-unknown")
)
