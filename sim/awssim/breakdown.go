package awssim

import "time"

// Launch describes an instance that is about to be launched, by an Auto Scaling group or a caller, or is about to boot.
type Launch struct {
	Instance string // empty while the launch may still be rejected
	Type     string
	Image    string // an AMI ID
	Zone     string
	// Template and Version are the name and version number of the launch template. A copy has the number of its
	// original, because a fault follows the content.
	Template string
	Version  int
}

// LaunchOutcome is the outcome of a launch.
type LaunchOutcome int

// The outcomes of a launch, with EC2's error codes. API callers see the code, and Auto Scaling activities show the message.
const (
	LaunchSucceeds          LaunchOutcome = iota
	NoCapacity                            // InsufficientInstanceCapacity: the zone has no capacity for the type
	NoVCPUs                               // VcpuLimitExceeded: the account's quota is used up
	NoImage                               // InvalidAMIID.NotFound: the image was deregistered
	TypeNotInZone                         // Unsupported: the zone does not offer the type
	NoAddressesLeft                       // InsufficientFreeAddressesInSubnet
	UnrecognizedLaunchError               // PendingVerification: a code that Quorate has no specific message for
	DiesWhilePending                      // the call succeeds, and the activity ends as Cancelled: Auto Scaling may not use the KMS key
)

// SetLaunchHook sets the hook that decides the outcome of each launch. With a nil hook, all launches proceed. The hook must not
// call methods of the Region.
func (r *Region) SetLaunchHook(decide func(Launch) LaunchOutcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.breakdowns.launch = decide
}

// SetBootHook sets the hook that decides whether an instance boots. With a nil hook, all instances boot. An instance that does not
// boot is running according to EC2, but has no software. The hook must not call methods of the Region.
func (r *Region) SetBootHook(boots func(Launch) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.breakdowns.boots = boots
}

// MakeVolumeStuck makes the current attachment of a volume stuck, so that it survives the termination of the instance. DetachVolume
// without Force leaves the volume detaching forever.
func (r *Region) MakeVolumeStuck(volumeID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.breakdowns.stuck == nil {
		r.breakdowns.stuck = map[string]bool{}
	}
	r.breakdowns.stuck[volumeID] = true
}

// LoseVolume permanently removes a volume and its data, even if the volume is attached.
func (r *Region) LoseVolume(volumeID string) { r.update(func(w *world) { w.removeVolume(volumeID) }) }

// Backdate moves the launch time of an instance into the past. It reports whether the instance exists.
func (r *Region) Backdate(id string, by time.Duration) (found bool) {
	r.update(func(w *world) {
		if i, ok := w.Instances[id]; ok {
			i.Launched, found = i.Launched.Add(-by), true
		}
	})
	return found
}

// injectedFailures holds the launch, boot and volume failures that tests and demos have set up.
type injectedFailures struct {
	launch func(Launch) LaunchOutcome
	boots  func(Launch) bool
	stuck  map[string]bool // by volume ID
}

// launchError returns EC2's error for the outcome, or nil if the launch succeeds.
func (f LaunchOutcome) launchError(l Launch) *apiError {
	switch f {
	case NoCapacity:
		return refuseStatus(500, noCapacity, "We currently do not have sufficient %s capacity in the Availability Zone you requested (%s). "+
			"Our system will be working on provisioning additional capacity.", l.Type, l.Zone)
	case NoVCPUs:
		return refuse("VcpuLimitExceeded", "You have requested more vCPU capacity than your current vCPU limit of 32 allows for the instance bucket "+
			"that the specified instance type belongs to. Please visit http://aws.amazon.com/contact-us/ec2-request to request an adjustment to this limit.")
	case NoImage:
		return refuse("InvalidAMIID.NotFound", "The image id '[%s]' does not exist", l.Image)
	case TypeNotInZone:
		return refuse("Unsupported", "Your requested instance type (%s) is not supported in your requested Availability Zone (%s).", l.Type, l.Zone)
	case NoAddressesLeft:
		return refuse("InsufficientFreeAddressesInSubnet", "There are not enough free addresses in the subnet to satisfy the requested number of instances.")
	case UnrecognizedLaunchError:
		return refuse("PendingVerification", "Your account is currently being verified. Verification normally takes less than 2 hours.")
	default:
		return nil
	}
}

// launchOf returns the description of an instance that the hooks receive.
func (w *world) launchOf(i *instance) Launch {
	l := Launch{Instance: i.ID, Type: i.Type, Image: i.Image.ID, Zone: i.Zone, Version: i.Version}
	if t, exists := w.LaunchTemplates[i.TemplateID]; exists {
		l.Template = t.Name
		l.Version = t.originalOf(i.Version)
	}
	return l
}

// injectedLaunchError returns the injected error that only a real launch hits. injectedImageError returns the one that dry runs
// and the validation of Auto Scaling groups hit too.
func (w *world) injectedLaunchError(i *instance) error {
	return w.launchHookError(i, func(f LaunchOutcome) bool { return f != NoImage })
}

func (w *world) injectedImageError(i *instance) error {
	return w.launchHookError(i, func(f LaunchOutcome) bool { return f == NoImage })
}

func (w *world) launchHookError(i *instance, applies func(LaunchOutcome) bool) error {
	decide := w.region.breakdowns.launch
	if decide == nil {
		return nil
	}
	outcome := decide(w.launchOf(i))
	i.DiesWhilePending = outcome == DiesWhilePending
	if refused := outcome.launchError(w.launchOf(i)); refused != nil && applies(outcome) {
		return refused
	}
	return nil
}

func (w *world) shouldBoot(i *instance) bool {
	boots := w.region.breakdowns.boots
	return boots == nil || boots(w.launchOf(i))
}

// isVolumeStuck reports whether the volume can only be detached by force.
func (w *world) isVolumeStuck(volumeID string) bool { return w.region.breakdowns.stuck[volumeID] }

func (w *world) unstickVolume(volumeID string) { delete(w.region.breakdowns.stuck, volumeID) }
