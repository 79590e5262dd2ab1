package awssim

import (
	"fmt"
	"strconv"
	"time"
)

// noCapacity is EC2's error code for a zone that has no capacity for an instance type.
const noCapacity = "InsufficientInstanceCapacity"

// subnetSpecificErrors are the error codes after which a launch may still succeed in another subnet.
var subnetSpecificErrors = map[string]bool{noCapacity: true, "InsufficientFreeAddressesInSubnet": true, "InvalidSubnetID.NotFound": true}

// launchKind is an instance type and a purchase option to launch with. An empty Type means the template's type.
type launchKind struct {
	Type     string
	Template *templateChoice // overrides that of the group
	Spot     bool
	MaxPrice string
}

// addInstance launches an instance into the least loaded of the given subnets that has capacity, and returns nil if none has.
// Each subnet that fails gets a failed activity and a retry delay.
func (w *world) addInstance(g *scalingGroup, subnets []string, cause string) *groupInstance {
	zoneOf := func(id string) string {
		if s, exists := w.Subnets[id]; exists {
			return s.Zone
		}
		return ""
	}
	for _, id := range g.sortSubnetsByLoad(subnets, zoneOf) {
		if w.now().Before(g.RetryAt[id]) {
			continue
		}
		var launchErr *apiError
		for _, kind := range w.launchKinds(g) {
			i, err := w.launchInto(g, id, kind)
			if err == nil {
				w.addToGroup(g, i, cause)
				return i
			}
			launchErr = asAPIError(err)
			if !subnetSpecificErrors[launchErr.Code] {
				break
			}
		}
		w.recordLaunchFailure(g, id, zoneOf(id), cause, launchErr)
		if !subnetSpecificErrors[launchErr.Code] {
			break
		}
	}
	return nil
}

func (w *world) launchInto(g *scalingGroup, subnetID string, kind launchKind) (*groupInstance, error) {
	request, err := w.launchRequest(g, subnetID, kind)
	if err != nil {
		return nil, err
	}
	instance, err := w.launch(request)
	if err != nil {
		return nil, err
	}
	return &groupInstance{
		ID: instance.ID, Zone: instance.Zone, SubnetID: subnetID, Type: instance.Type, Launched: w.now(),
		Template: templateChoice{request.Template.ID, request.Template.Name, strconv.Itoa(request.Version)},
		State:    "Pending",
		Health:   "Healthy",
		Spot:     kind.Spot,
	}, nil
}

// launchRequest resolves the group's template at launch time, because the version that $Latest refers to can change.
func (w *world) launchRequest(g *scalingGroup, subnetID string, kind launchKind) (launchRequest, error) {
	choice := g.Template
	if kind.Template != nil {
		choice = *kind.Template
	}
	t, err := w.launchTemplate(choice.ID, "")
	if err != nil {
		return launchRequest{}, err
	}
	v, err := t.version(choice.Version)
	if err != nil {
		return launchRequest{}, err
	}
	data := clone(v.Data)
	if kind.Type != "" {
		data.InstanceType = kind.Type
	}
	if kind.Spot {
		data.MarketOptions = &marketOptions{MarketType: "spot", SpotOptions: &spotOptions{MaxPrice: kind.MaxPrice}}
	}
	return launchRequest{
		Data: data, SubnetID: subnetID, Template: t, Version: v.Number,
		Tags: append(w.propagatedTags(g), tag{"aws:autoscaling:groupName", g.Name}),
	}, nil
}

// addToGroup adds a launched instance to the group and begins its activity.
func (w *world) addToGroup(g *scalingGroup, i *groupInstance, cause string) {
	a := w.beginActivity(g, "Launching a new EC2 instance: "+i.ID,
		fmt.Sprintf("At %s an instance was started %s.", w.now().Format(time.RFC3339), cause), i.SubnetID, i.Zone)
	i.ActivityID = a.ID
	g.Instances = append(g.Instances, i)
}

// recordLaunchFailure records a failed activity and delays the next attempt in the subnet. If the error is not specific to the
// subnet, it delays all subnets of the group.
func (w *world) recordLaunchFailure(g *scalingGroup, subnetID, zone, cause string, launchErr *apiError) {
	a := w.beginActivity(g, "Launching a new EC2 instance.  Status Reason: "+launchErr.Message+" Launching EC2 instance failed.",
		fmt.Sprintf("At %s an instance was started %s.", w.now().Format(time.RFC3339), cause), subnetID, zone)
	w.finishActivity(a.ID, "Failed", launchErr.Message+" Launching EC2 instance failed.")
	delayed := []string{subnetID}
	if !subnetSpecificErrors[launchErr.Code] {
		delayed = g.Subnets
	}
	for _, id := range delayed {
		g.RetryAt[id] = w.now().Add(w.scaled(scalingRetryDelay))
	}
}
