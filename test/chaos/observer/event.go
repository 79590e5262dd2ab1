package observer

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// disruption is an AWS call that removes a control-plane instance, or one of its volumes, from service.
type disruption struct {
	operation string
	zone      string
	instances []string // IDs of the zone's control-plane instances
}

func (d disruption) String() string { return d.operation + " in " + d.zone }

// parseDisruption returns what a call does to the control plane. ok is false if the call removes nothing.
func (w World) parseDisruption(c awssim.Call) (d disruption, ok bool) {
	form, err := url.ParseQuery(string(c.Body))
	if err != nil {
		return disruption{}, false // only Query API calls can remove instances
	}
	var ids []string
	switch c.Operation {
	case "TerminateInstanceInAutoScalingGroup", "TerminateInstances", "StopInstances", "RebootInstances":
		ids = formValues(form, "InstanceId")
	case "DetachVolume", "DeleteVolume":
		ids = formValues(form, "VolumeId")
	case "UpdateAutoScalingGroup", "SetDesiredCapacity":
		group := form.Get("AutoScalingGroupName")
		for _, size := range []string{"DesiredCapacity", "MaxSize"} {
			if n, err := strconv.Atoi(form.Get(size)); err == nil && n < max(1, len(w.ControlPlaneInstances()[w.zoneOfResource(group)])) {
				ids = []string{group}
			}
		}
	case "DeleteAutoScalingGroup":
		ids = []string{form.Get("AutoScalingGroupName")}
	case "DeregisterTargets":
		if w.Members != nil { // only for a model: real members may be recovering at this very moment
			ids = formValues(form, "Targets.member")
		}
	}
	for _, id := range ids {
		if zone := w.zoneOfResource(id); zone != "" {
			d := disruption{operation: c.Operation, zone: zone}
			for _, m := range w.ControlPlaneInstances()[zone] {
				d.instances = append(d.instances, m.ID)
			}
			return d, true
		}
	}
	return disruption{}, false
}

// formValues returns the values of a parameter and of its numbered forms, such as InstanceId.1.
func formValues(form url.Values, name string) []string {
	var all []string
	for key, v := range form {
		if key == name || strings.HasPrefix(key, name+".") {
			all = append(all, v...)
		}
	}
	return all
}

// zoneOfResource returns the zone of a control-plane instance, its Auto Scaling group, or an etcd volume. It returns "" for any
// other ID.
func (w World) zoneOfResource(id string) string {
	for zone, instances := range w.ControlPlaneInstances() {
		if slices.ContainsFunc(instances, func(i awssim.Instance) bool { return i.ID == id }) {
			return zone
		}
		if id == "master-"+zone+".masters."+w.Cluster {
			return zone
		}
	}
	for _, item := range w.Region.Inventory() {
		if member, _, etcd := strings.Cut(item.Tags["k8s.io/etcd/main"]+item.Tags["k8s.io/etcd/events"], "/"); item.ID == id && etcd {
			return w.ZoneOf(member)
		}
	}
	return ""
}

// How many checks must find a violation before it is reported. Violations that AWS and the kernel show are hard evidence. Those
// that members report need many more checks, because their answers change during a leader election.
const (
	hardConfirmations = 2
	softConfirmations = 30
	queryInterval     = 50 * time.Millisecond
)

// checkDisruption returns the safety rules that a disruption violates, one message for each. If it finds any, it checks again,
// until they disappear or have been confirmed often enough.
func (w *Watch) checkDisruption(ctx context.Context, d disruption) []string {
	for hardCount, softCount := 0, 0; ; {
		statuses := w.QueryMembers(ctx)
		hard := slices.Concat(d.checkMajority(statuses), w.checkOtherZones(d, statuses), w.checkRolloutSteps(d, statuses))
		if w.Members != nil {
			return slices.Concat(hard, w.checkOtherNodesReady(d, statuses))
		}
		soft := d.checkServingMajority(statuses)
		if len(hard) > 0 {
			hardCount++
		}
		if len(soft) > 0 {
			softCount++
		}
		switch {
		case hardCount == hardConfirmations:
			return hard
		case softCount == softConfirmations:
			return soft
		case len(hard)+len(soft) == 0, ctx.Err() != nil:
			return nil
		}
		sleep(ctx, queryInterval)
	}
}

func (d disruption) checkMajority(statuses ClusterStatuses) []string {
	var violations []string
	for etcd, l := range statuses {
		down := l.inStateExcept(MemberIn(d.zone), Down)
		if majority := len(l)/2 + 1; len(l.others(MemberIn(d.zone)))-len(down) < majority {
			violations = append(violations, fmt.Sprintf("of etcd %s %v are down beside it, and a majority is %d of %d", etcd, down, majority, len(l)))
		}
	}
	return violations
}

// checkServingMajority returns a violation for each etcd cluster in which the other serving members are not a majority. Members
// that do not respond count as serving.
func (d disruption) checkServingMajority(statuses ClusterStatuses) []string {
	var violations []string
	target := MemberIn(d.zone)
	for etcd, l := range statuses {
		remaining := slices.DeleteFunc(l.Serving(), func(name string) bool { return name == target })
		if majority := len(l)/2 + 1; len(remaining)+len(l.inStateExcept(target, Silent)) < majority {
			violations = append(violations, fmt.Sprintf("of etcd %s only %v serve beside it, and a majority is %d", etcd, remaining, majority))
		}
	}
	return violations
}

// checkOtherZones returns a violation for each other zone whose control-plane node is being replaced. Only one zone may be
// disrupted at a time.
func (w *Watch) checkOtherZones(d disruption, statuses ClusterStatuses) []string {
	var violations []string
	controlPlane := w.ControlPlaneInstances()
	for _, zone := range w.votingZones(statuses) {
		instances := controlPlane[zone]
		switch {
		case zone == d.zone:
		case len(instances) != 1:
			violations = append(violations, fmt.Sprintf("%s is in progress: it has %d control-plane nodes", zone, len(instances)))
		case !instances[0].Up:
			violations = append(violations, fmt.Sprintf("%s is in progress: %s is not up", zone, instances[0].ID))
		case !w.Region.Registered(instances[0].ID):
			violations = append(violations, fmt.Sprintf("%s is in progress: no clients are sent to %s", zone, instances[0].ID))
		}
	}
	return violations
}

// checkOtherNodesReady returns a violation for each other control-plane node that is not ready. It is valid only for a model,
// where nothing changes between the service's check and its call. The replacement of a broken node need not wait for other
// Kubernetes nodes.
func (w *Watch) checkOtherNodesReady(d disruption, statuses ClusterStatuses) []string {
	var violations []string
	controlPlane, nodes := w.ControlPlaneInstances(), w.Nodes()
	for _, zone := range w.votingZones(statuses) {
		if zone == d.zone || len(controlPlane[zone]) != 1 {
			continue
		}
		id := controlPlane[zone][0].ID
		if !w.Region.Healthy(id) {
			violations = append(violations, fmt.Sprintf("%s is in progress: %s does not serve clients yet", zone, id))
		}
		if !nodes[id].Ready && statuses.Serves(MemberIn(d.zone)) {
			violations = append(violations, fmt.Sprintf("%s is in progress: node %s is not ready", zone, id))
		}
	}
	return violations
}

const (
	// maxSnapshotAge is the half hour for which a snapshot counts as fresh, plus a few minutes between the service's check and
	// its call.
	maxSnapshotAge = 35 * time.Minute
	// minLeaderSamples is how many consecutive samples must show the same leader to prove that leadership was not transferred.
	// Leadership can return to a member between the service's last check and its call.
	minLeaderSamples = 5
	// checkToCallDelay is how long a service on a busy host may take from its last check to its call, in real time.
	checkToCallDelay = 3 * time.Second
)

// checkRolloutSteps returns the steps that were skipped before a serving instance is terminated. The instance must be outdated,
// drained and deregistered, and must not lead etcd. Each etcd cluster must have a fresh snapshot.
func (w *Watch) checkRolloutSteps(d disruption, statuses ClusterStatuses) []string {
	instances := w.ControlPlaneInstances()[d.zone]
	if !isTermination(d.operation) || len(instances) != 1 || !statuses.Serves(MemberIn(d.zone)) || w.Members == nil && w.hasJustStarted(MemberIn(d.zone)) {
		return nil
	}
	w.mu.Lock()
	wanted, leaders := instances[0].Type == w.desiredType && !w.outdated[templateOf(instances[0])], maps.Clone(w.leaders)
	w.mu.Unlock()
	var violations []string
	if wanted {
		violations = append(violations, "the instance serves, and is as it is wanted, of type "+instances[0].Type)
	}
	for etcd, l := range statuses {
		member, led := l[MemberIn(d.zone)], leaders[etcd]
		if len(l) > 1 && member.Leader == member.ID && (w.Members != nil || led.member == MemberIn(d.zone) && led.samples >= minLeaderSamples) {
			violations = append(violations, "the instance leads etcd "+etcd)
		}
		if !slices.ContainsFunc(w.Region.Snapshots(), func(s awssim.Snapshot) bool { return w.isFresh(s, etcd) }) {
			violations = append(violations, "there is no fresh snapshot of etcd "+etcd)
		}
	}
	if w.Region.Healthy(instances[0].ID) { // a load balancer sends no traffic to an unhealthy or unchecked target
		violations = append(violations, "clients are still sent to the instance")
	}
	if w.Nodes != nil && !w.Nodes()[instances[0].ID].Drained {
		violations = append(violations, "nobody has drained the instance")
	}
	return violations
}

func (w World) isFresh(s awssim.Snapshot, etcd string) bool {
	return s.Completed && s.Tags["k8s.io/etcd/"+etcd] != "" && w.Region.Now().Sub(s.Begun) < maxSnapshotAge
}
