package history

import (
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	kopsyaml "sigs.k8s.io/yaml"

	"github.com/quorate/quorate/sim/awssim"
)

const (
	// shortBoot is [cluster.bootTime] in a history.
	shortBoot = 50 * time.Second
	// provisionTime is how long the autoscaler and EC2's status checks wait for an instance. It is less than [readyWithin].
	provisionTime = 10 * time.Minute
)

// An instance is an EC2 instance with the state of its software.
type instance struct {
	awssim.Instance
	name       string // in the trace, such as nodes/3
	group      *group
	launchedAt time.Time
	joinedAt   time.Time

	// userData is what it was launched with. That of its Template lacks the labels.
	userData string
	// parts are the IDs of the volumes and the network interface that were created with it.
	parts []string
	// launchedWith is what its tags were at first.
	launchedWith labeling

	// version is that of Kubernetes. It is empty until nodeup has accepted the boot files.
	version string
	// kubeletLabels are the node labels in those boot files.
	kubeletLabels map[string]string
	// volumes has the ID of the volume that etcd-manager has attached, by etcd cluster.
	volumes    map[string]string
	hasJoined  bool
	isCordoned bool
	// isDeregistered means that it is not in the load balancer of its group.
	isDeregistered bool
	// leftIngressAt is when it was last out of its group's attached load balancer.
	leftIngressAt time.Time
	// unhealthyUntil is the end of a time in which it fails the health checks of the [cluster.balancers].
	unhealthyUntil time.Time
	// lostPodsAt is when Quorate first evicted a ready pod of the application from it.
	lostPodsAt time.Time
	// volumeUsedAt is when it last had a pod of the application. It is zero once that pod's volume is detached.
	volumeUsedAt time.Time
	// isSurplus means that Quorate has taken it out in a scale-down. If it is detached, it may outlast that.
	isSurplus bool
	// endsSurge means that it is up to date, and that Quorate has taken it out to give its group's surge back.
	endsSurge bool
	// hasDrainingConnections means that its deregistration has begun, and the delay for open connections is not over.
	hasDrainingConnections bool
	// volumeGiB is the size that the etcd volumes of its zone had at its launch.
	volumeGiB int
	// hasForeignSetting is that of its group at its launch.
	hasForeignSetting bool
	// hasRefusedTemplate means that it was launched from a version with [typeRefused], which a mixed instances policy has overridden.
	hasRefusedTemplate bool
	// hasSettled means that it has worked in a settled cluster after its time to boot was over.
	hasSettled bool
	// needsUpdate means that its node has kops's annotation, or that it is over the maximum age.
	needsUpdate bool
	// deadMember is the etcd cluster whose member has died on this instance.
	deadMember string
	// isDisrupted means that Karpenter is removing it.
	isDisrupted bool
	// isOff means that its software has stopped for good.
	isOff bool
	// isLeaving means that its termination was requested. It may run for much longer.
	isLeaving bool
	// takenOutAt is when Quorate cordoned, deregistered or detached it. It is zero while the instance is in service.
	takenOutAt time.Time
}

func (i *instance) stays() bool          { return !i.isLeaving }
func (i *instance) isControlPlane() bool { return isControlPlane(i.group.name) }
func (i *instance) isReady() bool        { return i.hasJoined && !i.isOff }

// works reports whether it is a Ready node that runs its system pods.
func (i *instance) works() bool { return i.isReady() && i.Type != typeBadCNI }

// isServing reports whether it works, and gets new pods and requests.
func (i *instance) isServing() bool {
	return i.stays() && i.works() && !i.isCordoned && !i.isDeregistered
}

func (i *instance) isOutOfService() bool { return i.isCordoned || i.isDeregistered }

func (i *instance) isDetached() bool {
	return i.stays() && !i.countsAsCapacity() && !isPool(i.group.name)
}

func (i *instance) isOutdated() bool { return i.stays() && i.Template != i.group.Launches }

// isBooting reports whether it has not joined yet, and still has time to.
func (i *instance) isBooting() bool {
	return !i.hasJoined && !i.isOff && time.Since(i.launchedAt) < readyWithin
}

func (i *instance) countsAsCapacity() bool {
	state := i.group.Lifecycles[i.ID]
	return i.stays() && (state == "InService" || strings.HasPrefix(state, "Pending"))
}

// runSoftware takes an instance as far as it can get: through nodeup and etcd-manager to a Ready node.
func (c *cluster) runSoftware(i *instance) {
	neverBoots := i.Type == typeNoBoot || i.Type == typeRecycled
	if neverBoots || i.isOff || time.Since(i.launchedAt) < c.bootTime {
		return
	}

	if i.version == "" {
		c.runNodeup(i)
	}
	if i.version == "" {
		return
	}

	if i.isControlPlane() {
		for _, e := range c.etcd {
			e.attachVolume(c, i)
		}
		if !c.etcd[0].runsOn(i) {
			return
		}
	}
	if i.hasJoined || !c.isAPIUp() {
		return
	}

	c.logf("%s joins with Kubernetes %s", i.name, i.version)
	i.hasJoined = true
	i.joinedAt = time.Now()
	if i.works() && !i.group.proven[i.Template] {
		i.group.change.risked = 0
	}
	i.group.proven[i.Template] = i.works()
	i.group.newestVersion = max(i.group.newestVersion, i.version)
	i.group.joinedAt = time.Now()
	c.progressAt = time.Now()
	c.kube.addNode(i)
	c.reach("join")
}

// runNodeup configures an instance, if the boot files match its user data.
func (c *cluster) runNodeup(i *instance) {
	text, matches := c.readNodeupConfig(i.group, i.userData)
	if !matches {
		return
	}

	var config nodeupFields
	c.must(kopsyaml.Unmarshal(text, &config))
	i.version = config.KubernetesVersion
	i.kubeletLabels = config.KubeletConfig.NodeLabels
}

// readNodeupConfig returns the group's nodeupconfig.yaml, and whether the encoded user data accepts it.
func (c *cluster) readNodeupConfig(g *group, userData string) (text []byte, matches bool) {
	text, err := c.region.ReadObject(c.configBase() + "/" + nodeupConfigPath(g.name))
	return text, err == nil && encodedUserData(string(text)) == userData
}

func (c *cluster) powerOff(i *instance) {
	if !i.isOff {
		i.isOff = true
		c.kube.stopNode(i)
	}
}

func (c *cluster) predatesRestore(i *instance) bool {
	return c.etcd[0].id > 1 && i.launchedAt.Before(c.etcd[0].createdAt)
}

// smallestVolumeIn returns the size in GiB of the smallest etcd volume in an availability zone, or zero.
func (c *cluster) smallestVolumeIn(zone string) (size int) {
	for _, e := range c.etcd {
		for _, v := range e.volumes(c) {
			if v.Zone == zone && (size == 0 || v.SizeGiB < size) {
				size = v.SizeGiB
			}
		}
	}
	return size
}

// hasOutdatedVolume reports whether an instance must go so that its etcd members get larger or new volumes.
func (c *cluster) hasOutdatedVolume(i *instance) bool {
	if !i.isControlPlane() {
		return false
	}

	isReplaced := func(made *commit) bool {
		return made.replacesOneOf(i.volumes) || made.Annotations["replace-volume"] == c.etcd[0].data[zoneOf(i.group.name)]
	}
	return i.volumeGiB != c.operator.head().Cluster.VolumeGiB || slices.ContainsFunc(c.operator.commits, isReplaced)
}

func (c *cluster) isAPIUp() bool { return c.etcd[0].hasQuorum(c) }

// removeIfUnregistered does what EC2's status checks and the cluster-autoscaler do to an instance that has not joined in time.
func (c *cluster) removeIfUnregistered(i *instance) {
	if i.hasJoined || !i.countsAsCapacity() || time.Since(i.launchedAt) < provisionTime {
		return
	}

	switch {
	case i.Type == typeRecycled:
		c.terminate(i)
	case c.hasAutoscaler && c.isAPIUp():
		c.scaleIn(i)
	}
}

// terminate ends an instance at once, as a hardware failure does.
func (c *cluster) terminate(i *instance) {
	c.mustCall(c.aws.EC2.TerminateInstances(c.t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{i.ID}}))
	if i.stays() {
		c.recordRemoval(i, byWorld)
	}
	c.observe(byWorld)
}

// scaleIn terminates an instance and lowers the capacity of its group, unless that is at its minimum.
func (c *cluster) scaleIn(i *instance) {
	if i.isControlPlane() || i.group.Desired <= i.group.Min {
		return
	}

	c.mustCall(c.aws.AutoScaling.TerminateInstanceInAutoScalingGroup(c.t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId:                     &i.ID,
		ShouldDecrementDesiredCapacity: new(true),
	}))
	c.recordRemoval(i, byWorld)
	c.observe(byWorld)
	i.group.isShrunkByOthers = true
	i.group.wasEmpty = i.group.wasEmpty || c.count(i.group, (*instance).stays) == 0
}

// scaleOut adds an instance to each group of the target that is below its maximum.
func (c *cluster) scaleOut(target string) {
	for _, g := range c.groups {
		if selects(target, g.name) && g.Desired < g.Max {
			c.mustCall(c.aws.AutoScaling.SetDesiredCapacity(c.t.Context(), &autoscaling.SetDesiredCapacityInput{
				AutoScalingGroupName: &g.Name,
				DesiredCapacity:      new(int32(g.Desired + 1)),
			}))
		}
	}
	c.observe(byWorld)
}
