package actual

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// GroupDetails are what explains why an Auto Scaling group lacks a working instance.
type GroupDetails struct {
	Group
	// Launch is read only while instances are missing.
	Launch Launch
	// PastLaunch is read in its place for a worker group in a rollout whose desired capacity an autoscaler may have lowered.
	PastLaunch Launch
	// ZoneDown and Volumes are read for the control plane.
	ZoneDown bool
	Volumes  []EtcdVolume
	// Targets and StatusChecks, by instance ID, are read for workers that are not ready in time.
	Targets      Targets
	StatusChecks map[string]StatusCheck
	// Err is set if the details are incomplete.
	Err error
}

// LastLaunch returns the group's latest attempt to launch an instance, whether or not it still wants that instance.
func (d GroupDetails) LastLaunch() Launch { return cmp.Or(d.Launch, d.PastLaunch) }

// maxStatusChecks bounds the instances of one group that are checked in an outage. A repair terminates only one worker at a time.
const maxStatusChecks = 10

// readGroups reads the details of the groups. It makes no request for a group that works and has no marks.
func (o Observer) readGroups(ctx context.Context, req Request, plane ControlPlane, nodes Nodes) map[topology.Ref]GroupDetails {
	groups := map[topology.Ref]GroupDetails{}
	for _, host := range plane.Hosts {
		if live, exists := plane.AWS.Groups[host.Group.Name]; exists {
			details := GroupDetails{Group: live}
			details.Err = o.readHost(ctx, plane, host, &details)
			groups[host.Group.Ref()] = details
		}
	}

	for _, want := range topology.Of[topology.AutoScalingGroup](req.Want) {
		ref := want.Ref()
		have, exists := topology.Find[topology.AutoScalingGroup](req.State.Topology, ref)
		if want.Role == topology.ControlPlane || !exists {
			continue
		}

		expectsNode := len(nodes.ByInstance) > 0 && want.Role != topology.Bastion
		unready := slices.DeleteFunc(topology.ActiveInstances(ref, req.State.Instances), func(instance topology.Instance) bool {
			return instance.InService() && (!expectsNode || nodes.ByInstance[instance.ID].Ready)
		})
		isShort := req.State.CountInService(ref) < max(have.Min, want.Min, req.State.Facts.Desired[ref])
		hasMarks := req.State.Facts.Marks[ref].IsSet()
		if isShort || hasMarks || len(unready) > 0 {
			var details GroupDetails
			details.Err = o.readWorkers(ctx, req, want, unready, &details)
			groups[ref] = details
		}
	}
	return groups
}

// readHost asks AWS why a control-plane instance is missing, or slow to become ready, and adds the answers to details.
func (o Observer) readHost(ctx context.Context, plane ControlPlane, host Host, details *GroupDetails) (err error) {
	count := len(details.ActiveInstances())
	if count > 1 || (count == 1 && !plane.needsExplanation(host)) {
		return nil
	}

	if count == 0 {
		details.Launch, err = o.AWS.LastLaunch(ctx, host.Group.Name)
		if err != nil {
			return err
		}
	}

	details.ZoneDown, err = o.AWS.ZoneDown(ctx, host.Group.Zones[0])
	if err != nil {
		return err
	}

	for _, want := range host.Volumes {
		volume := plane.AWS.describeVolume(want.Ref(), details.Group)
		isElsewhere := volume.AttachedTo != "" && volume.AttachedTo != host.Instance.ID
		if isElsewhere && !volume.InstanceTerminating {
			volume.InstanceState, volume.ShutdownBegan, err = o.AWS.DescribeState(ctx, volume.AttachedTo)
			if err != nil {
				return err
			}
		}
		details.Volumes = append(details.Volumes, volume)
	}
	return nil
}

// needsExplanation reports whether the host's instance has had the time to attach its volumes, and does not work.
func (c ControlPlane) needsExplanation(host Host) bool {
	if c.At.Sub(host.Instance.Launched) < VolumeMoveLimit {
		return false
	}
	return !c.runsAllMembers(host) || c.mayBeBroken(host)
}

// readWorkers fills in the details of a worker group. unready are its instances that are not in service, or have no Ready node.
func (o Observer) readWorkers(
	ctx context.Context,
	req Request,
	group topology.AutoScalingGroup,
	unready []topology.Instance,
	details *GroupDetails,
) (err error) {
	details.Group, err = o.AWS.Group(ctx, group.Name)
	if err != nil {
		return err
	}

	hasMarks := req.State.Facts.Marks[group.Ref()].IsSet()
	switch {
	case len(details.ActiveInstances()) < details.Desired:
		details.Launch, err = o.AWS.LastLaunch(ctx, group.Name)
	case hasMarks && (details.Desired < group.Max || details.Marks.Surge.IsSet()):
		details.PastLaunch, err = o.AWS.LastLaunch(ctx, group.Name)
	}
	if err != nil {
		return err
	}

	limit := req.Rolling[group.Ref()].RecoveryLimit()
	late := slices.DeleteFunc(unready, func(instance topology.Instance) bool { return o.Now().Sub(instance.Launched) <= limit })
	if len(late) == 0 {
		return nil
	}

	// The newest instances are checked first, because old ones are never repaired.
	slices.SortFunc(late, func(a, b topology.Instance) int { return b.Launched.Compare(a.Launched) })
	var ids []string
	for _, instance := range late[:min(len(late), maxStatusChecks)] {
		ids = append(ids, instance.ID)
	}
	details.StatusChecks = o.AWS.StatusChecks(ctx, ids...)

	details.Targets, err = o.AWS.Targets(ctx, BalancersOf(group), req.State.Bindings)
	return err
}

// A Launch is a group's most recent attempt to launch an instance.
type Launch struct {
	// Failure is the error message from AWS; empty if the launch succeeded or is in progress.
	Failure string
	// Since is the time of the first of the consecutive failures, as far back as the scaling activities were read.
	Since time.Time
	// FailedAt is the time of the last of them.
	FailedAt time.Time
	// Succeeded is the latest moment at which a launch may have begun that did not fail; zero if there was none.
	Succeeded time.Time
	// MayBeOlder is set if all activities that were read are failures, so that they may have begun before Since.
	MayBeOlder bool
	// Total counts the group's launches that did not fail, in the six weeks for which AWS keeps them. It is valid only if
	// IsTotalKnown is set.
	Total        int
	IsTotalKnown bool
}
