package awssim

import (
	"encoding/base64"
	"slices"
)

type runInstancesInput struct {
	launchTemplateData
	ClientToken    string
	MinCount       int
	MaxCount       int
	SubnetID       string `wire:"SubnetId"`
	LaunchTemplate *templateVersionReference
}

// templateVersionReference names a version of a launch template.
type templateVersionReference struct {
	templateReference
	Version string
}

// templateData returns a launch template and the referenced version, which is a number, $Latest or $Default.
func (w *world) templateData(ref templateVersionReference) (*launchTemplate, *launchTemplateVersion, error) {
	t, err := w.referencedTemplate(ref.templateReference)
	if err != nil {
		return nil, nil, err
	}
	v, err := t.version(ref.Version)
	return t, v, err
}

func (w *world) runInstances(in runInstancesInput) (reservationXML, error) {
	if in.MinCount < 1 || in.MaxCount < in.MinCount {
		return reservationXML{}, refuse("InvalidParameterValue", "Value (%d) for parameter maxCount is invalid.", in.MaxCount)
	}
	id, err := w.once("RunInstances", in.ClientToken, in, w.reservationExists, func() (string, error) { return w.launchAll(in) })
	if err != nil {
		return reservationXML{}, err
	}
	return w.reservationXML(id), nil
}

// A DirectLaunch describes an instance that belongs to no Auto Scaling group and has no launch template.
type DirectLaunch struct {
	ImageID, Type, SubnetID string
	SecurityGroupIDs        []string
	// Profile is the name of the instance profile, and UserData is plain text.
	Profile, UserData string
	Tags              map[string]string
}

// LaunchDirectly launches an instance for a controller in the cluster, whatever the enforced IAM policies allow. It returns its ID.
func (r *Region) LaunchDirectly(l DirectLaunch) (id string, err error) {
	request := launchRequest{
		SubnetID: l.SubnetID,
		Data: launchTemplateData{
			ImageID:            l.ImageID,
			InstanceType:       l.Type,
			UserData:           base64.StdEncoding.EncodeToString([]byte(l.UserData)),
			IAMInstanceProfile: &profileReference{Name: l.Profile},
			SecurityGroupIDs:   l.SecurityGroupIDs,
		},
	}
	for key, value := range l.Tags {
		request.Tags = append(request.Tags, tag{Key: key, Value: value})
	}

	r.update(func(w *world) {
		var launched *instance
		if launched, err = w.launch(request); err == nil {
			id = launched.ID
		}
	})
	return id, err
}

// reservationExists reports whether any instance of a reservation is still listed.
func (w *world) reservationExists(id string) bool {
	for _, i := range w.Instances {
		if i.ReservationID == id {
			return true
		}
	}
	return false
}

// validateDryRun rejects a request that could never launch an instance.
func (in runInstancesInput) validateDryRun(w *world) error {
	request, err := in.request(w)
	if err == nil {
		_, _, err = w.planLaunch(request)
	}
	return err
}

// request applies the caller's parameters on top of the launch template.
func (in runInstancesInput) request(w *world) (launchRequest, error) {
	request := launchRequest{Data: in.launchTemplateData, SubnetID: in.SubnetID, ClientToken: in.ClientToken}
	if in.LaunchTemplate != nil {
		t, v, err := w.templateData(*in.LaunchTemplate)
		if err != nil {
			return request, err
		}
		request.Data, request.Template, request.Version = request.Data.over(v.Data), t, v.Number
	}
	return request, checkUserData(request.Data.UserData)
}

// launchAll launches between MinCount and MaxCount instances in one reservation, or none.
func (w *world) launchAll(in runInstancesInput) (reservation string, err error) {
	request, err := in.request(w)
	if err != nil {
		return "", err
	}
	var launched []*instance
	for range in.MaxCount {
		i, err := w.launch(request)
		if err != nil && len(launched) < in.MinCount {
			w.rollBackLaunches(launched)
			return "", err
		}
		if err != nil {
			break
		}
		launched = append(launched, i)
		i.ReservationID = launched[0].ReservationID
	}
	return launched[0].ReservationID, nil //nolint:nilerr // the call succeeds once MinCount is reached
}

// rollBackLaunches removes the instances of a failed request. AWS would not have launched them at all.
func (w *world) rollBackLaunches(launched []*instance) {
	for _, i := range launched {
		w.deleteInterface(w.interfaceOf(i.ID).ID)
		w.releaseVolumes(i.ID)
		delete(w.Instances, i.ID)
		delete(w.Tags, i.ID)
	}
}

type instanceIDsInput struct {
	InstanceIDs []string `wire:"InstanceId"`
}

type stateChange struct {
	InstanceID string           `xml:"instanceId"`
	Current    instanceStateXML `xml:"currentState"`
	Previous   instanceStateXML `xml:"previousState"`
}

type terminateInstancesOutput struct {
	Changes items[stateChange] `xml:"instancesSet"`
}

type terminateInstancesInput struct {
	instanceIDsInput
	// SkipOSShutdown skips the graceful shutdown of the operating system. It makes no difference in the simulator.
	SkipOSShutdown bool `wire:"SkipOsShutdown"`
}

// terminateInstances terminates instances. An instance that is already terminated is not an error.
func (w *world) terminateInstances(in terminateInstancesInput) (terminateInstancesOutput, error) {
	if len(in.InstanceIDs) == 0 {
		return terminateInstancesOutput{}, missingParameter("InstanceId")
	}
	var list []*instance
	for _, id := range in.InstanceIDs {
		i, err := w.instance(id)
		if err != nil {
			return terminateInstancesOutput{}, err
		}
		if d := i.Data.DisableTermination; d != nil && *d {
			return terminateInstancesOutput{}, refuse("OperationNotPermitted", "The instance '%s' may not be terminated. Modify its 'disableApiTermination' instance attribute and try again.", id)
		}
		list = append(list, i)
	}
	var out terminateInstancesOutput
	for _, i := range slices.Compact(list) {
		change := stateChange{InstanceID: i.ID, Previous: newInstanceStateXML(i)}
		w.terminate(i, "Client.UserInitiatedShutdown")
		change.Current = newInstanceStateXML(i)
		out.Changes.Items = append(out.Changes.Items, change)
	}
	return out, nil
}

type modifyInstanceAttributeInput struct {
	InstanceID         string         `wire:"InstanceId"`
	DisableTermination *attributeFlag `wire:"DisableApiTermination"`
	SourceDestCheck    *attributeFlag
}

// attributeFlag is a boolean attribute in an EC2 request: Attribute.Value=true.
type attributeFlag struct {
	Value bool
}

// modifyInstanceAttribute changes termination protection. It accepts the source/destination check but ignores it, because
// the simulated network does no routing.
func (w *world) modifyInstanceAttribute(in modifyInstanceAttributeInput) (successOutput, error) {
	i, err := w.instance(in.InstanceID)
	if err != nil {
		return successOutput{}, err
	}
	if in.DisableTermination != nil {
		i.Data.DisableTermination = &in.DisableTermination.Value
	}
	return success, nil
}
