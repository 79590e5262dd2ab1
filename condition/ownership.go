package condition

// Conditions of resources that Quorate does not manage, or shares with other tools.
var (
	LifecycleDependencyMissing = define("LifecycleDependencyMissing", Operator, "it needs {resource}, which does not exist and has the lifecycle override {override}; {do}", "The lifecycle override tells Quorate not to create this resource.", "ask its owner to create it, or remove the override")
	LifecycleValidationFailed  = define("LifecycleValidationFailed", Operator, "it {problem}, and has the lifecycle override {override}; {do}", "As in kops, ExistsAndValidates stops the update unless the resource matches the manifests.", "ask its owner to correct it, or use ExistsAndWarnIfChanges")
	LoadBalancerDetached       = define("LoadBalancerDetached", Service, "the instances no longer get traffic from {balancers}", "The plan detaches this group from these load balancers. Clients may lose their connections, so the change is classified as destructive.", "")
	PermissionRemoved          = define("PermissionRemoved", Service, "this removes permissions: {permissions}", "Nodes or pods may rely on these permissions, so the change is classified as destructive.", "")
	UnmanagedDeletedWithParent = define("UnmanagedDeletedWithParent", Service, "someone else added it, but it cannot exist without {resource}, which is deleted", "AWS deletes a rule or a listener together with its security group or load balancer.", "")
	UnmanagedGroup             = define("UnmanagedGroup", Author, "{fields}; {do}", "An Auto Scaling group has the cluster's tags, but was never in a manifest that Quorate applied. Quorate neither upgrades nor deletes it. To ignore it, add AutoscalingGroup/NAME=Ignore to quorate.dev/lifecycle-overrides.", "add it to Git, or to remove-unmanaged")
	UnmanagedRemovalRequested  = define("UnmanagedRemovalRequested", Service, "someone else added it, and quorate.dev/remove-unmanaged lists it", "Without that annotation it would be kept.", "")
	UnmanagedRuleExposes       = define("UnmanagedRuleExposes", Author, "an unmanaged rule exposes {services}: {rules}; {do}", "Someone added a security group rule that the manifests do not have. Like kops update cluster, Quorate keeps it. To have it revoked, set quorate.dev/remove-unmanaged: exposed. To accept it, add the source to the manifests, or add SecurityGroupRule/NAME=Ignore to quorate.dev/lifecycle-overrides.", "run quorate plan")
)
