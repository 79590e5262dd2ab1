package condition

// Conditions for stopping a cluster, which scales all its instance groups to zero.
var (
	ClusterStopped      = define("ClusterStopped", Service, "stopped: no node runs, and the etcd volumes are kept", "The manifests scale the control plane to zero, with quorate.dev/allow-downtime. To start the cluster, restore the sizes in a commit.", "")
	ClusterStops        = define("ClusterStops", Service, "the cluster is being stopped: workers are drained, etcd gets a snapshot, and then the API goes down", "The manifests scale the control plane to zero, with quorate.dev/allow-downtime. The etcd volumes are kept.", "")
	StopCannotDrain     = define("StopCannotDrain", Operator, "the workers cannot be drained for the stop: {why}", "The manifests scale all groups to zero to stop the cluster. Quorate drains the workers first, which needs the Kubernetes API.", "restore access to the API, or terminate the workers undrained: aws autoscaling update-auto-scaling-group --min-size 0 --desired-capacity 0 --auto-scaling-group-name NAME")
	StopKarpenterNodes  = define("StopKarpenterNodes", Operator, "Karpenter still has {count} instances, which would outlive the control plane; {do}", "Karpenter would replace each node that a stop drains.", "set spec.limits.cpu of each NodePool to 0, then run kubectl delete nodeclaims --all")
	StopOverridden      = define("StopOverridden", Author, "a lifecycle override keeps this group running, so the cluster cannot stop; {do}", "To stop a cluster, Quorate must be able to scale every group to zero.", "take the group out of quorate.dev/lifecycle-overrides, or have its owner scale it to zero")
	StoppedCannotChange = define("StoppedCannotChange", Author, "the versions of Kubernetes and etcd, and the members of etcd, change only while the cluster runs; {do}", "These changes are made one control-plane node at a time, and need the other nodes to be healthy.", "make this change before the stop or after the start")
)
