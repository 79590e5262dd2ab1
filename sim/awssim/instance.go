package awssim

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"
)

// instance is an EC2 instance.
type instance struct {
	ID            string
	ReservationID string
	ClientToken   string
	State         string // pending, running, stopping, stopped, shutting-down, terminated
	Launched      time.Time
	StateReason   string // a code, such as Client.UserInitiatedShutdown
	EndedAt       time.Time
	Image         image
	Type          string
	VPCID         string
	SubnetID      string
	Zone          string
	PrivateIP     netip.Addr
	DNSName       string
	Profile       string // ARN of the instance profile, or empty
	Data          launchTemplateData
	TemplateID    string
	Version       int
	// Impaired is true if the instance fails its system status checks because its zone is down.
	Impaired bool

	DiesWhilePending bool // see [DiesWhilePending]
}

// stateCodes maps instance states to EC2's numeric state codes.
var stateCodes = map[string]int{"pending": 0, "running": 16, "shutting-down": 32, "terminated": 48, "stopping": 64, "stopped": 80}

// alive reports whether the instance is running, is about to run, or can be started again.
func (i *instance) alive() bool { return i.State != "shutting-down" && i.State != "terminated" }

// launchRequest describes an instance to launch. Data is the launch template's data with the caller's overrides applied.
type launchRequest struct {
	Data        launchTemplateData
	SubnetID    string // overrides the subnet of the network interface
	Tags        []tag  // in addition to the tag specifications in Data
	ClientToken string
	// Template and Version identify the launch template that Data comes from, if any.
	Template *launchTemplate
	Version  int
}

// launch creates one instance. The instance is pending at first, and boots when it becomes running after a delay. RunInstances
// and Auto Scaling groups both use launch, so they get the same errors.
func (w *world) launch(in launchRequest) (*instance, error) {
	i, nic, err := w.planLaunch(in)
	if err != nil {
		return nil, err
	}
	if err := w.injectedLaunchError(i); err != nil {
		return nil, err
	}
	n, err := w.newInterface(nic)
	if err != nil {
		return nil, err
	}
	i.ID = w.newID("i")
	n.InstanceID, n.AttachmentID, n.AttachedAt = i.ID, w.newID("eni-attach"), w.now()
	i.PrivateIP = n.PrivateIP
	i.DNSName = w.hostName(i)
	w.Instances[i.ID] = i
	volumes, err := w.attachNewVolumes(i)
	if err != nil {
		w.deleteInterface(n.ID)
		delete(w.Instances, i.ID)
		return nil, err
	}
	w.tagLaunched(i, n, volumes, in)
	w.startInstance(i)
	return i, nil
}

// startInstance sets a new or stopped instance to pending, and to running after a delay.
func (w *world) startInstance(i *instance) {
	id := i.ID
	i.State = "pending"
	w.after(instancePendingDelay, func(w *world) {
		if i, exists := w.Instances[id]; exists && i.State == "pending" {
			i.State = "running"
			w.boot(i)
		}
	})
}

// stopInstance stops an instance. The instance keeps its address and volumes.
func (w *world) stopInstance(i *instance) {
	i.State = "stopping"
	w.region.powerOff(i.ID)
	w.after(instanceShutdownDelay, func(w *world) {
		w.region.afterGuestExit(i.ID, func(w *world, id string) {
			if i, exists := w.Instances[id]; exists && i.State == "stopping" {
				i.State = "stopped"
			}
		})
	})
}

// planLaunch resolves the resources that a launch refers to, and rejects missing or incompatible ones.
func (w *world) planLaunch(in launchRequest) (*instance, interfaceRequest, error) {
	nic, err := w.planInterface(in)
	if err = cmp.Or(err, w.checkProfilePropagated(in.Data.IAMInstanceProfile)); err != nil {
		return nil, nic, err
	}
	s, err := w.subnet(nic.SubnetID)
	if err != nil {
		return nil, nic, err
	}
	i := &instance{
		ReservationID: w.newID("r"),
		ClientToken:   in.ClientToken,
		State:         "pending",
		Launched:      w.now(),
		Type:          in.Data.InstanceType,
		VPCID:         s.VPCID,
		SubnetID:      s.ID,
		Zone:          s.Zone,
		Data:          in.Data,
		Version:       in.Version,
	}
	if in.Template != nil {
		i.TemplateID = in.Template.ID
	}
	if len(nic.Groups) == 0 {
		nic.Groups = one(w.defaultGroupOf(s.VPCID))
	}
	nic.PublicIP = nic.PublicIP || s.Attribute.MapPublicIP && !w.disablesPublicIP(in.Data)
	nic.IPv6 = nic.IPv6 || s.Attribute.AssignIPv6
	return i, nic, w.checkLaunch(i)
}

func (w *world) planInterface(in launchRequest) (interfaceRequest, error) {
	nic := interfaceRequest{SubnetID: in.SubnetID, Groups: in.Data.SecurityGroupIDs}
	if len(in.Data.NetworkInterfaces) > 1 {
		return nic, refuse("Unsupported", "The simulated region knows instances with one network interface only.")
	}
	for _, spec := range in.Data.NetworkInterfaces {
		if len(in.Data.SecurityGroupIDs) > 0 {
			return nic, refuse("InvalidParameterCombination", "Network interfaces and an instance-level security groups may not be specified on the same request")
		}
		nic.Description, nic.Groups = spec.Description, spec.Groups
		nic.PublicIP = spec.AssociatePublicIP != nil && *spec.AssociatePublicIP
		nic.IPv6 = spec.IPv6AddressCount != nil && *spec.IPv6AddressCount > 0
		if nic.SubnetID == "" {
			nic.SubnetID = spec.SubnetID
		}
		if spec.PrivateIPAddress != "" {
			ip, err := netip.ParseAddr(spec.PrivateIPAddress)
			if err != nil {
				return nic, refuse("InvalidParameterValue", "Value (%s) for parameter privateIpAddress is invalid.", spec.PrivateIPAddress)
			}
			nic.PrivateIP = ip
		}
	}
	if nic.SubnetID == "" {
		return nic, refuse("MissingInput", "No subnets found for the default VPC. Please specify a subnet.")
	}
	return nic, nil
}

// disablesPublicIP reports whether the launch explicitly disables the public IP address, overriding the subnet's setting.
func (w *world) disablesPublicIP(d launchTemplateData) bool {
	return slices.ContainsFunc(d.NetworkInterfaces, func(s interfaceSpecification) bool {
		return s.AssociatePublicIP != nil && !*s.AssociatePublicIP
	})
}

func (w *world) checkLaunch(i *instance) error {
	d := i.Data
	if d.ImageID == "" {
		return missingParameter("ImageId")
	}
	var err error
	if i.Image, err = w.image(d.ImageID); err != nil {
		return err
	}
	t, exists := w.instanceType(i.Type)
	if !exists {
		return refuse("InvalidParameterValue", "Invalid value '%s' for InstanceType.", i.Type)
	}
	if !t.SupportsArchitecture(i.Image.Architecture) {
		return refuse("InvalidParameterValue", "The architecture '%s' of the specified instance type does not match the architecture '%s' of the specified AMI. "+
			"Specify an instance type and an AMI that have matching architectures, and try again.", strings.Join(t.Architectures, ", "), i.Image.Architecture)
	}
	if w.region.unoffered[Offer{i.Type, i.Zone}] {
		return refuse("Unsupported", "Your requested instance type (%s) is not supported in your requested Availability Zone (%s).", i.Type, i.Zone)
	}
	if d.KeyName != "" && w.keyPairNamed(d.KeyName) == nil {
		return refuse("InvalidKeyPair.NotFound", "The key pair '%s' does not exist", d.KeyName)
	}
	if i.Profile, err = w.profileARN(d.IAMInstanceProfile); err != nil {
		return err
	}
	if err := w.injectedImageError(i); err != nil {
		return err
	}
	if w.DownZones[i.Zone] {
		return refuseStatus(500, "InsufficientInstanceCapacity",
			"We currently do not have sufficient %s capacity in the Availability Zone you requested (%s).", i.Type, i.Zone)
	}
	return nil
}

// profileARN returns the ARN of the instance profile that a launch refers to by name or ARN.
func (w *world) profileARN(p *profileReference) (string, error) {
	if p == nil {
		return "", nil
	}
	parameter, value := "iamInstanceProfile.name", p.Name
	if p.ARN != "" {
		parameter, value = "iamInstanceProfile.arn", p.ARN
	}
	profile, err := w.instanceProfile(path.Base(value))
	if err != nil || p.ARN != "" && profile.ARN != p.ARN {
		return "", refuse("InvalidParameterValue", "Value (%s) for parameter %s is invalid. Invalid IAM Instance Profile", value, parameter)
	}
	return profile.ARN, nil
}

// hostName returns the private DNS name of an instance, according to the hostname type of the launch or the subnet.
func (w *world) hostName(i *instance) string {
	kind := w.Subnets[i.SubnetID].Attribute.HostnameType
	if o := i.Data.PrivateDNSName; o != nil && o.HostnameType != "" {
		kind = o.HostnameType
	}
	name := i.ID
	if kind == "ip-name" && i.PrivateIP.IsValid() {
		a := i.PrivateIP.As4()
		name = fmt.Sprintf("ip-%d-%d-%d-%d", a[0], a[1], a[2], a[3])
	}
	return name + "." + w.region.internalDomain()
}

// internalDomain returns the domain of the private DNS names of instances.
func (r *Region) internalDomain() string {
	if r.cfg.Region == "us-east-1" {
		return "ec2.internal"
	}
	return r.cfg.Region + ".compute.internal"
}

// attachNewVolumes creates and attaches the root volume and the other volumes in the block device mappings. It returns their IDs.
func (w *world) attachNewVolumes(i *instance) ([]string, error) {
	rootSize, deleteOnTermination := imageVolumeSize, true
	devices := []blockDevice{{DeviceName: i.Image.RootDevice, EBS: &ebsBlockDevice{VolumeSize: &rootSize, VolumeType: "gp3", DeleteOnTermination: &deleteOnTermination}}}
	for _, d := range i.Data.BlockDevices {
		if d.DeviceName == i.Image.RootDevice {
			devices = devices[1:]
		}
	}
	var created []string
	for _, d := range append(devices, i.Data.BlockDevices...) {
		if d.EBS == nil {
			continue // instance store volumes are not simulated
		}
		v, err := w.newVolumeFor(i, d)
		if err != nil {
			for _, id := range created {
				w.removeVolume(id)
			}
			return nil, err
		}
		created = append(created, v.ID)
	}
	return created, nil
}

func (w *world) newVolumeFor(i *instance, d blockDevice) (*volume, error) {
	size := d.EBS.VolumeSize
	if size == nil && d.EBS.SnapshotID == "" {
		n := imageVolumeSize
		size = &n
	}
	v, err := w.newVolume(createVolumeInput{
		AvailabilityZone: i.Zone,
		VolumeType:       d.EBS.VolumeType,
		Size:             size,
		IOPS:             d.EBS.IOPS,
		Throughput:       d.EBS.Throughput,
		Encrypted:        d.EBS.Encrypted,
		KMSKeyID:         d.EBS.KMSKeyID,
		SnapshotID:       d.EBS.SnapshotID,
	})
	if err != nil {
		return nil, err
	}
	v.State = "in-use"
	v.Attachment = &volumeAttachment{
		InstanceID: i.ID, Device: d.DeviceName, State: "attached", At: w.now(),
		DeleteOnTermination: d.EBS.DeleteOnTermination == nil || *d.EBS.DeleteOnTermination,
	}
	return v, nil
}

// tagLaunched tags a new instance, its network interface and its volumes.
func (w *world) tagLaunched(i *instance, n *networkInterface, volumes []string, in launchRequest) {
	for _, spec := range i.Data.TagSpecifications {
		switch spec.ResourceType {
		case "instance":
			w.tag(i.ID, spec.Tags)
		case "network-interface":
			w.tag(n.ID, spec.Tags)
		case "volume":
			for _, id := range volumes {
				w.tag(id, spec.Tags)
			}
		}
	}
	w.tag(i.ID, in.Tags)
	if in.Template != nil {
		w.tag(i.ID, []tag{{"aws:ec2launchtemplate:id", in.Template.ID}, {"aws:ec2launchtemplate:version", fmt.Sprint(in.Version)}})
	}
}

// terminate starts to terminate an instance, with a reason code such as Client.UserInitiatedShutdown. The guest is killed
// immediately. The address and the volumes are released once the instance is terminated.
func (w *world) terminate(i *instance, reason string) {
	if !i.alive() {
		return
	}
	i.State, i.StateReason, i.EndedAt = "shutting-down", reason, w.now()
	w.region.powerOff(i.ID)
	w.after(instanceShutdownDelay, func(w *world) { w.region.afterGuestExit(i.ID, (*world).finishTermination) })
}

// finishTermination completes the termination of an instance whose guest has exited.
func (w *world) finishTermination(id string) {
	i, exists := w.Instances[id]
	if !exists {
		return
	}
	i.State = "terminated"
	if n := w.interfaceOf(id); n != nil {
		w.deleteInterface(n.ID)
	}
	w.releaseVolumes(id)
	w.after(instanceForgetDelay, func(w *world) {
		delete(w.Instances, id)
		delete(w.Tags, id)
	})
}

func (w *world) instance(id string) (*instance, error) {
	i, exists := w.Instances[id]
	if !exists {
		return nil, refuse("InvalidInstanceID.NotFound", "The instance ID '%s' does not exist", id)
	}
	return i, nil
}

// userData returns the decoded user data of the instance.
func (i *instance) userData() []byte {
	decoded, err := decodeUserData(i.Data.UserData)
	if err != nil {
		return nil // invalid user data was rejected when the template was created
	}
	return decoded
}

func decodeUserData(encoded string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(encoded)
}

// stateTransitionReason returns EC2's reason for the last state change. It is empty until termination is requested.
func (i *instance) stateTransitionReason() string {
	if i.EndedAt.IsZero() {
		return ""
	}
	return "User initiated (" + i.EndedAt.Format("2006-01-02 15:04:05") + " GMT)"
}
