package awssim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// groupInstance is an instance as its Auto Scaling group sees it.
type groupInstance struct {
	ID        string
	Zone      string
	SubnetID  string
	Type      string
	Template  templateChoice // the launch template, with the version resolved to a number
	Spot      bool
	Launched  time.Time
	State     string // lifecycle state without the "Warmed:" prefix: Pending, Pending:Wait, InService, Terminating, …
	Warm      bool   // is in the warm pool
	FromPool  bool   // was taken from the warm pool
	Attached  bool   // was attached, and not launched
	Health    string // Healthy or Unhealthy
	Protected bool   // from scale-in
	ScaledIn  bool   // the group chose to terminate it, because it had too many

	InServiceAt    time.Time
	UnhealthySince time.Time                   // when first seen impaired; zero if healthy
	DrainedAt      time.Time                   // when connection draining ends
	Ended          bool                        // termination was requested from EC2
	Abandoned      bool                        // a lifecycle action was abandoned
	Actions        map[string]*lifecycleAction // in progress, by hook
	ActivityID     string
}

// countsTowardCapacity reports whether the instance is part of the group's capacity.
func (i *groupInstance) countsTowardCapacity() bool {
	return !i.Warm && (i.State == "InService" || strings.HasPrefix(i.State, "Pending"))
}

func (i *groupInstance) isTerminating() bool { return strings.HasPrefix(i.State, "Terminating") }

// capacity returns the number of instances that are in service or pending.
func (g *scalingGroup) capacity() int {
	n := 0
	for _, i := range g.Instances {
		if i.countsTowardCapacity() {
			n++
		}
	}
	return n
}

// isScaling reports whether an instance outside the warm pool is launching or terminating.
func (g *scalingGroup) isScaling() bool {
	return slices.ContainsFunc(g.Instances, func(i *groupInstance) bool {
		return !i.Warm && i.State != "InService" && i.State != "Standby"
	})
}

// instance finds a member of the group, or nil.
func (g *scalingGroup) instance(id string) *groupInstance {
	for _, i := range g.Instances {
		if i.ID == id {
			return i
		}
	}
	return nil
}

// findManagedInstance returns an instance and the group that it belongs to.
func (w *world) findManagedInstance(id string) (*scalingGroup, *groupInstance, error) {
	for _, g := range w.ScalingGroups {
		if i := g.instance(id); i != nil {
			return g, i, nil
		}
	}
	return nil, nil, invalidScaling("Instance Id not found - No managed instance found for instance ID %s", id)
}

// instancesByID returns the given instances, or an error if one is not in the group.
func (g *scalingGroup) instancesByID(ids []string) ([]*groupInstance, error) {
	var list []*groupInstance
	for _, id := range ids {
		i := g.instance(id)
		if i == nil {
			return nil, invalidScaling("The instance %s is not part of Auto Scaling group %s.", id, g.Name)
		}
		list = append(list, i)
	}
	return list, nil
}

type describeScalingInstancesInput struct {
	InstanceIds []string
	scalingPage
}

type describeScalingInstancesOutput struct {
	Instances members[groupInstanceXML] `xml:"AutoScalingInstances"`
	NextToken string                    `xml:",omitempty"`
}

func (w *world) describeScalingInstances(in describeScalingInstancesInput) (describeScalingInstancesOutput, error) {
	found := map[string]groupInstanceXML{}
	for _, g := range w.ScalingGroups {
		for _, i := range g.Instances {
			if len(in.InstanceIds) == 0 || slices.Contains(in.InstanceIds, i.ID) {
				x := i.xml()
				x.GroupName = g.Name
				// As in AWS, this operation reports health in upper case, unlike DescribeAutoScalingGroups.
				x.Health = strings.ToUpper(x.Health)
				found[i.ID] = x
			}
		}
	}
	cut, next, err := scalingList(sortedRows(found), func(x groupInstanceXML) string { return x.ID }, in.scalingPage)
	return describeScalingInstancesOutput{members[groupInstanceXML]{cut}, next}, err
}

type groupInstanceXML struct {
	ID        string                `xml:"InstanceId"`
	GroupName string                `xml:"AutoScalingGroupName,omitempty"`
	Type      string                `xml:"InstanceType"`
	Zone      string                `xml:"AvailabilityZone"`
	State     string                `xml:"LifecycleState"`
	Health    string                `xml:"HealthStatus"`
	Template  templateSpecification `xml:"LaunchTemplate"`
	Protected bool                  `xml:"ProtectedFromScaleIn"`
}

func (i *groupInstance) xml() groupInstanceXML {
	x := groupInstanceXML{
		ID: i.ID, Type: i.Type, Zone: i.Zone, State: i.State, Health: i.Health, Protected: i.Protected,
		Template: templateSpecification{i.Template.ID, i.Template.Name, i.Template.Version},
	}
	if i.Warm {
		x.State = "Warmed:" + i.State
	}
	return x
}

type terminateScalingInstanceInput struct {
	InstanceID string `wire:"InstanceId"`
	Decrement  *bool  `wire:"ShouldDecrementDesiredCapacity"`
}

type activityOutput struct {
	Activity activityXML
}

// terminateScalingInstance starts terminating an instance. If the instance is already terminating, it returns the activity in
// progress, so that a retry after a lost response is harmless.
func (w *world) terminateScalingInstance(in terminateScalingInstanceInput) (activityOutput, error) {
	g, i, err := w.findManagedInstance(in.InstanceID)
	if err != nil {
		return activityOutput{}, err
	}
	if in.Decrement == nil {
		return activityOutput{}, invalidScaling("ShouldDecrementDesiredCapacity is required")
	}

	switch {
	case i.Warm: // API reference, TerminateInstanceInAutoScalingGroup. AWS's message is unknown.
		return activityOutput{}, invalidScaling("Instance %s is in a warm pool", i.ID)
	case strings.HasPrefix(i.State, "Pending"): // LeanerCloud/AutoSpotting, pull request 354
		return activityOutput{}, refuse("ScalingActivityInProgress", "Activity %s is in progress.", i.ActivityID)
	case w.region.traits.SuspensionStopsTerminations && !g.isProcessActive("Terminate"):
		return activityOutput{}, invalidScaling("The Terminate process of group %s is suspended", g.Name)
	case i.isTerminating() && *in.Decrement && w.region.traits.SecondTerminationDecrements:
		return activityOutput{w.ScalingActivities[i.ActivityID].xml()}, g.decrementDesired(1, "Terminating")
	case i.isTerminating():
		return activityOutput{w.ScalingActivities[i.ActivityID].xml()}, nil
	}

	cause := "in response to a user request"
	if *in.Decrement && i.countsTowardCapacity() {
		if err := g.decrementDesired(1, "Terminating"); err != nil {
			return activityOutput{}, err
		}
		cause += fmt.Sprintf(", shrinking the capacity from %d to %d", g.Desired+1, g.Desired)
	}
	return activityOutput{w.beginTermination(g, i, cause).xml()}, nil
}

// decrementDesired lowers the desired capacity by n, unless that would take it below the minimum.
func (g *scalingGroup) decrementDesired(n int, action string) error {
	if g.Desired-n < g.Min {
		return invalidScaling("Currently, desiredSize equals minSize (%d). %s instance without replacement will violate group's min size constraint. "+
			"Either set shouldDecrementDesiredCapacity flag to false or lower group's min size.", g.Min, action)
	}
	g.Desired -= n
	return nil
}

type moveInstancesInput struct {
	AutoScalingGroupName string
	InstanceIds          []string
	Decrement            *bool `wire:"ShouldDecrementDesiredCapacity"`
}

type activitiesOutput struct {
	Activities members[activityXML]
}

// detachScalingInstances removes instances from a group without terminating them. The group lists them until their
// connections have drained.
func (w *world) detachScalingInstances(in moveInstancesInput) (activitiesOutput, error) {
	return w.takeOutOfService(in, "Detaching", func(g *scalingGroup, i *groupInstance) {
		i.State = "Detaching"
		w.advanceLifecycle(g, i)
	})
}

type attachInstancesInput struct {
	AutoScalingGroupName string
	InstanceIds          []string
}

// attachScalingInstances adds running instances to a group and raises its desired capacity.
func (w *world) attachScalingInstances(in attachInstancesInput) (none, error) {
	g, err := w.scalingGroup(in.AutoScalingGroupName)
	if err != nil {
		return none{}, err
	}
	if !g.isProcessActive("Launch") { // user guide, "Suspend and resume a process for an Auto Scaling group"
		return none{}, invalidScaling("The Launch process of group %s is suspended", g.Name)
	}
	if g.Desired+len(in.InstanceIds) > g.Max {
		return none{}, invalidScaling("AutoScalingGroup %s has min-size=%d, max-size=%d, and desired-size=%d. To attach %d instance, please update the AutoScalingGroup sizes appropriately.", g.Name, g.Min, g.Max, g.Desired, len(in.InstanceIds))
	}
	for _, id := range in.InstanceIds {
		if instance := w.Instances[id]; instance == nil || instance.State != "running" {
			return none{}, invalidScaling("Instance %s is not in correct state. Instance(s) must be in 'running' state.", id)
		}
		if other, _, err := w.findManagedInstance(id); err == nil {
			return none{}, invalidScaling("The Instance: %s is already part of AutoScalingGroup:%s", id, other.Name)
		}
	}
	for _, id := range in.InstanceIds {
		instance := w.Instances[id]
		i := &groupInstance{
			ID: id, Zone: instance.Zone, SubnetID: instance.SubnetID, Type: instance.Type, Launched: w.now(), State: "Pending", Health: "Healthy", Attached: true,
			Template: templateChoice{ID: w.Tags[id]["aws:ec2launchtemplate:id"], Version: w.Tags[id]["aws:ec2launchtemplate:version"]},
		}
		g.Desired++
		g.Instances = append(g.Instances, i)
		w.recordMove(g, i, "Attaching an existing EC2 instance: "+id)
	}
	return none{}, nil
}

// enterStandby takes instances out of service temporarily.
func (w *world) enterStandby(in moveInstancesInput) (activitiesOutput, error) {
	return w.takeOutOfService(in, "Moving to Standby", func(_ *scalingGroup, i *groupInstance) { i.State = "Standby" })
}

func (w *world) takeOutOfService(in moveInstancesInput, action string, move func(*scalingGroup, *groupInstance)) (activitiesOutput, error) {
	g, err := w.scalingGroup(in.AutoScalingGroupName)
	if err != nil {
		return activitiesOutput{}, err
	}
	list, err := g.instancesByID(in.InstanceIds)
	if err != nil {
		return activitiesOutput{}, err
	}
	for _, i := range list {
		if i.State != "InService" {
			return activitiesOutput{}, invalidScaling("The instance %s is not in InService.", i.ID)
		}
	}
	if in.Decrement != nil && *in.Decrement {
		if err := g.decrementDesired(len(list), action); err != nil {
			return activitiesOutput{}, err
		}
	}
	var out activitiesOutput
	for _, i := range list {
		w.drainConnections(g, i)
		move(g, i)
		out.Activities.Members = append(out.Activities.Members, w.recordMove(g, i, action+" EC2 instance: "+i.ID))
	}
	return out, nil
}

func (w *world) recordMove(g *scalingGroup, i *groupInstance, description string) activityXML {
	a := w.beginActivity(g, description, fmt.Sprintf("At %s instance %s was moved in response to a user request.",
		w.now().Format(time.RFC3339), i.ID), i.SubnetID, i.Zone)
	w.finishActivity(a.ID, "Successful", "")
	return a.xml()
}

type exitStandbyInput struct {
	AutoScalingGroupName string
	InstanceIds          []string
}

// exitStandby puts instances back into service, which raises the desired capacity.
func (w *world) exitStandby(in exitStandbyInput) (activitiesOutput, error) {
	g, err := w.scalingGroup(in.AutoScalingGroupName)
	if err != nil {
		return activitiesOutput{}, err
	}
	list, err := g.instancesByID(in.InstanceIds)
	if err != nil {
		return activitiesOutput{}, err
	}
	if g.Desired+len(list) > g.Max {
		return activitiesOutput{}, invalidScaling("AutoScalingGroup %s has max-size=%d. %d instances cannot exit standby.", g.Name, g.Max, len(list))
	}
	var out activitiesOutput
	for _, i := range list {
		if i.State != "Standby" {
			return activitiesOutput{}, invalidScaling("The instance %s is not in Standby.", i.ID)
		}
		g.Desired++
		i.State, i.ActivityID = "Pending", ""
		out.Activities.Members = append(out.Activities.Members, w.recordMove(g, i, "Moving EC2 instance out of Standby: "+i.ID))
	}
	return out, nil
}

type setInstanceHealthInput struct {
	InstanceID         string `wire:"InstanceId"`
	HealthStatus       string
	RespectGracePeriod *bool `wire:"ShouldRespectGracePeriod"`
}

func (w *world) setInstanceHealth(in setInstanceHealthInput) (none, error) {
	g, i, err := w.findManagedInstance(in.InstanceID)
	if err != nil {
		return none{}, err
	}
	if in.HealthStatus != "Healthy" && in.HealthStatus != "Unhealthy" {
		return none{}, invalidScaling("Instance health status '%s' is not valid. Valid values: Healthy, Unhealthy", in.HealthStatus)
	}
	respects := in.RespectGracePeriod == nil || *in.RespectGracePeriod
	inGrace := w.now().Sub(i.InServiceAt) < w.scaled(time.Duration(g.Grace)*time.Second)
	if respects && inGrace {
		return none{}, nil
	}
	i.Health = in.HealthStatus
	return none{}, nil
}

type setInstanceProtectionInput struct {
	AutoScalingGroupName string
	InstanceIds          []string
	ProtectedFromScaleIn bool
}

func (w *world) setInstanceProtection(in setInstanceProtectionInput) (none, error) {
	return w.onScalingGroup(in.AutoScalingGroupName, func(g *scalingGroup) error {
		list, err := g.instancesByID(in.InstanceIds)
		if err != nil {
			return err
		}
		for _, i := range list {
			if i.Warm || (i.State != "InService" && i.State != "Standby") {
				return invalidScaling("The instance %s is not in InService or EnteringStandby or Standby.", i.ID)
			}
		}

		for _, i := range list {
			i.Protected = in.ProtectedFromScaleIn
		}
		return nil
	})
}
