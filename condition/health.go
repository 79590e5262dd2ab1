package condition

// Conditions that say why a running cluster is unhealthy, or why its health is unknown. docs/how-to/on-call.md says what to do
// about each.
var (
	QuorumLost           = define("QuorumLost", Operator, "etcd {etcd} has lost quorum: {why}", "The Kubernetes API fails. Pods that are running keep running.", "{first}follow docs/how-to/on-call.md#quorum-is-lost")
	EtcdRejectsWrites    = define("EtcdRejectsWrites", Operator, "etcd {etcd} is out of space, and rejects writes", "etcd has raised the NOSPACE alarm. Quorate compacts and defragments it, and disarms the alarm if that frees enough space.", "follow docs/how-to/on-call.md#etcd-is-full")
	APIDown              = define("APIDown", Operator, "the Kubernetes API is down: {why}", "The API does not answer, and every control-plane node has a fault.", "{first}follow docs/how-to/on-call.md#a-control-plane-node-is-down")
	ControlPlaneMissing  = define("ControlPlaneMissing", Operator, "the cluster has no control plane", "AWS has no Auto Scaling group for the control plane. That is normal before a cluster is created, and after it is deleted.", "see quorate plan")
	ControlPlaneNodeDown = define("ControlPlaneNodeDown", Operator, "the control-plane node in {zone} is down: {why}", "etcd still has quorum, but can tolerate one failure fewer. Auto Scaling or Quorate replaces the instance.", "{first}follow docs/how-to/on-call.md#a-control-plane-node-is-down")
	NoWorkerReady        = define("NoWorkerReady", Operator, "no worker is ready: {why}", "The control plane works, but workloads have no node to run on.", "{remedy}")
	WorkerDown           = define("WorkerDown", Operator, "{why}", "A worker instance has no Ready node in Kubernetes.", "{remedy}")
	WorkersMissing       = define("WorkersMissing", Operator, "{group} has {count} of at least {least} instances", "Auto Scaling has not launched the missing instances, for example for lack of capacity.", "aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name {group}")
	SystemPodFailing     = define("SystemPodFailing", Operator, "{why}", "A pod with a system-critical priority class is not ready, or its controller has not created it.", "{remedy}")
	HealthStale          = define("HealthStale", Operator, "the cluster has not been observed for {age}", "The service probes each cluster every 30 seconds. The latest result is too old to rely on.", "read the service's log")
	HealthNoAccess       = define("HealthNoAccess", Operator, "Quorate has no credentials for {what}", "Quorate needs credentials for Kubernetes and etcd to determine the health of the cluster.", "give --keys-from-state or --kubeconfig: docs/how-to/access-kubernetes.md")
	ClusterUnreachable   = define("ClusterUnreachable", Operator, "{what} cannot be reached: {why}", "Either the network between Quorate and the cluster fails, or the cluster is down. A loss of etcd quorum can have the same symptom.", "run kubectl get --raw /readyz; then follow docs/how-to/on-call.md#health-is-unknown")
)
