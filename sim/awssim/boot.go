package awssim

import (
	"context"
	"net/netip"
	"time"
)

// Boot starts the software of an instance when the instance enters the running state. The region does not know what the software
// is.
//
// ctx is canceled when the instance stops, even if Boot has not returned yet. Boot may block until then, for example to wait for
// a volume, and the instance is running in the meantime. If Boot returns an error, the instance keeps running without software,
// as it would after its agent failed.
type Boot func(ctx context.Context, m Guest) (Process, error)

// Process is the software of one instance.
type Process interface {
	// Kill stops the process abruptly, like kill -9: nothing is flushed and no peer is notified. It may return before the process
	// is gone, and may be called more than once.
	Kill()
	// Done is closed when the process is gone and its volumes are no longer in use.
	Done() <-chan struct{}
}

// Guest is the environment of the software on an instance. The software boots only from its user data and its volumes.
type Guest struct {
	InstanceID   string
	InstanceType string
	Zone         string
	Image        string // the name of the AMI
	Profile      string // ARN of the instance profile, or empty
	Role         string // the name of that profile's role
	PrivateIP    netip.Addr
	UserData     []byte            // decoded
	Tags         map[string]string // of the instance, when it booted

	// Volumes lists the volumes in the instance's zone that have all the given tags, sorted by ID. An empty tag value matches any
	// value. Volumes attached to other instances are included.
	Volumes func(tags map[string]string) []AttachableVolume
	// Attach attaches a volume under a device name, such as /dev/xvdu, and returns its directory. If the volume is already
	// attached to this instance under that name, Attach returns the directory again, so that a rebooted instance finds its
	// volumes. The errors are those of AttachVolume, such as InvalidVolume.ZoneMismatch and VolumeInUse.
	Attach func(volumeID, device string) (dir string, err error)

	// Receive returns messages from the named queue. A message is delivered again after the queue's visibility timeout, unless
	// Delete is called with its receipt.
	Receive func(queue string) []Message
	Delete  func(queue, receipt string)
	// Complete completes the lifecycle action that an instance of the group is waiting for.
	Complete func(group, hook, instanceID string) error

	// Read and Write get and put the S3 object at s3://BUCKET/KEY. Read returns fs.ErrNotExist if the object does not exist.
	// After any other error, it is unknown whether the object exists.
	Read  func(url string) ([]byte, error)
	Write func(url string, data []byte) error
	// List returns the URLs of the objects whose URL starts with a prefix, sorted. Remove deletes an object.
	List   func(prefix string) []string
	Remove func(url string) error
	// Now returns the region's simulated time.
	Now func() time.Time
	// CurrentTags returns the tags that the instance has now.
	CurrentTags func() map[string]string
	// FindInstance returns any instance of the region by its ID, as a controller on a control-plane node can.
	FindInstance func(id string) (instance Instance, found bool)
}

// Message is a message as software on an instance receives it.
type Message struct{ Receipt, Body string }

// AttachableVolume is an EBS volume as an instance sees it.
type AttachableVolume struct {
	ID         string
	State      string // creating, available, in-use
	Tags       map[string]string
	AttachedTo string // instance ID, or empty
	Device     string // device name, or empty if not attached
}
