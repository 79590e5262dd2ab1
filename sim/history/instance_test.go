package history

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/sim/awssim"
)

const (
	// bootTime is the time from a launch until nodeup reads the boot files.
	bootTime = 50 * time.Second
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

	// version is that of Kubernetes. It is empty until nodeup has accepted the boot files.
	version string
	// volumes has the ID of the volume that etcd-manager has attached, by etcd cluster.
	volumes     map[string]string
	hasJoined   bool
	isCordoned  bool
	needsUpdate bool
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

func (i *instance) countsAsCapacity() bool {
	state := i.group.Lifecycles[i.ID]
	return i.stays() && (state == "InService" || strings.HasPrefix(state, "Pending"))
}

// boot only hands the guest to the world, whose ticks run the software of all instances in a fixed order.
func (w *world) boot(ctx context.Context, guest awssim.Guest) (awssim.Process, error) {
	w.guests.Store(guest.InstanceID, guest)
	<-ctx.Done()
	return nil, ctx.Err()
}

func (w *world) decideLaunch(launch awssim.Launch) awssim.LaunchOutcome {
	if launch.Type == typeNoCapacity || selects(w.faults.noCapacity, groupName(launch.Template)) {
		return awssim.NoCapacity
	}
	return awssim.LaunchSucceeds
}

// refuseType withdraws [typeRefused] from all zones. The preflight does not learn of it; see [process.read].
func (w *world) refuseType() {
	var offers []awssim.Offer
	for _, zone := range zones {
		offers = append(offers, awssim.Offer{Type: typeRefused, Zone: regionName + zone})
	}
	w.region.SetUnoffered(offers...)
}

// runSoftware takes an instance as far as it can get: through nodeup and etcd-manager to a Ready node.
func (w *world) runSoftware(i *instance) {
	neverBoots := i.Type == typeNoBoot || i.Type == typeRecycled
	if neverBoots || i.isOff || time.Since(i.launchedAt) < bootTime {
		return
	}

	if i.version == "" {
		i.version = w.bootVersion(i.group, i.Template)
	}
	if i.version == "" {
		return
	}

	if i.isControlPlane() {
		for _, e := range w.etcd {
			e.attachVolume(w, i)
		}
		if !w.etcd[0].runsOn(i) {
			return
		}
	}
	if i.hasJoined || !w.isAPIUp() {
		return
	}

	w.logf("%s joins with Kubernetes %s", i.name, i.version)
	i.hasJoined = true
	i.joinedAt = time.Now()
	i.group.proven[i.Template] = true
	i.group.joinedAt = time.Now()
	w.progressAt = time.Now()
	w.kube.addNode(i)
}

// bootVersion returns the version of Kubernetes in the group's boot files, or "" if they do not match the template.
func (w *world) bootVersion(g *group, template awssim.Template) (version string) {
	config, err := w.region.ReadObject(configBase + "/" + nodeupConfigPath(g.name))
	if err != nil {
		return ""
	}
	if encodedUserData(string(config)) != template.UserData {
		return ""
	}

	w.mustCall(fmt.Sscanf(string(config), nodeupConfigFormat, &version, new(int)))
	return version
}

func (w *world) powerOff(i *instance) {
	if !i.isOff {
		i.isOff = true
		w.kube.stopNode(i)
	}
}

func (w *world) isDeregistered(i *instance) bool {
	return i.isControlPlane() && !w.region.Registered(i.ID)
}

func (w *world) predatesRestore(i *instance) bool {
	return w.etcd[0].id > 1 && i.launchedAt.Before(w.etcd[0].createdAt)
}

func (w *world) isAPIUp() bool { return w.etcd[0].hasQuorum(w) }

// isServing answers the health checks of the API's load balancer.
func (w *world) isServing(address netip.AddrPort) bool {
	return slices.ContainsFunc(w.instances, func(i *instance) bool { return i.PrivateIP == address.Addr() && i.isReady() })
}

// removeIfUnregistered does what EC2's status checks and the cluster-autoscaler do to an instance that has not joined in time.
func (w *world) removeIfUnregistered(i *instance) {
	if i.hasJoined || !i.countsAsCapacity() || time.Since(i.launchedAt) < provisionTime {
		return
	}

	switch {
	case i.Type == typeRecycled:
		w.terminate(i)
	case w.hasAutoscaler && w.isAPIUp():
		w.scaleIn(i)
	}
}

// terminate ends an instance at once, as a hardware failure does.
func (w *world) terminate(i *instance) {
	w.mustCall(w.operator.EC2.TerminateInstances(w.t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{i.ID}}))
	w.observe(byWorld)
}

// scaleIn terminates an instance and lowers the capacity of its group, unless that is at its minimum.
func (w *world) scaleIn(i *instance) {
	if i.isControlPlane() || i.group.Desired <= i.group.Min {
		return
	}

	w.mustCall(w.operator.AutoScaling.TerminateInstanceInAutoScalingGroup(w.t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId:                     &i.ID,
		ShouldDecrementDesiredCapacity: new(true),
	}))
	w.observe(byWorld)
}

// scaleOut adds an instance to each group of the target that is below its maximum.
func (w *world) scaleOut(target string) {
	for _, g := range w.groups {
		if selects(target, g.name) && g.Desired < g.Max {
			w.mustCall(w.operator.AutoScaling.SetDesiredCapacity(w.t.Context(), &autoscaling.SetDesiredCapacityInput{
				AutoScalingGroupName: &g.Name,
				DesiredCapacity:      new(int32(g.Desired + 1)),
			}))
		}
	}
	w.observe(byWorld)
}
