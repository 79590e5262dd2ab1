package awssim

import "time"

// Durations of asynchronous AWS operations. AWS does not document them, so these are rounded from experience. Only their order of
// magnitude matters, and that they are not zero: clients must be tested against pending states.
const (
	instancePendingDelay  = 20 * time.Second // RunInstances to running
	instanceShutdownDelay = 30 * time.Second // TerminateInstances to terminated
	instanceForgetDelay   = time.Hour        // terminated instances stay visible about this long
	volumeCreateDelay     = 5 * time.Second  // creating to available
	volumeAttachDelay     = 3 * time.Second  // attaching to attached
	volumeDetachDelay     = 5 * time.Second  // detaching to available, also after a termination
	volumeModifyDelay     = 60 * time.Second // modifying to optimizing, and again to completed
	snapshotDelay         = 60 * time.Second // pending to completed
	natGatewayCreateDelay = 90 * time.Second // pending to available
	natGatewayDeleteDelay = 60 * time.Second // deleting to deleted
	natGatewayForgetDelay = time.Hour        // deleted gateways stay visible about this long

	loadBalancerDelay        = 120 * time.Second // a network load balancer from provisioning to active
	loadBalancerReleaseDelay = 20 * time.Second  // until the network interfaces of a deleted load balancer are released
	targetRegisterDelay      = 30 * time.Second  // a registration reaches the nodes, which begin to probe
	softwareStartDelay       = 30 * time.Second  // until an instance without simulated software passes probes

	dnsChangeDelay = 30 * time.Second // a change of records from PENDING to INSYNC

	scalingInterval      = 5 * time.Second  // between two checks of an Auto Scaling group
	scalingRetryDelay    = 60 * time.Second // after a failed launch
	impairedReplaceDelay = 2 * time.Minute  // until a group replaces an instance that fails its status checks
)
