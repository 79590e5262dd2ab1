package topology

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
)

// LaunchTemplate is what the instances of one group are made from. AWS keeps it in
// numbered versions; this is the content of one of them.
type LaunchTemplate struct {
	Name string `json:"name"`
	// Image is the name or AMI id as the manifest writes it; actual writes the
	// manifest's name for the AMI that it stands for.
	Image        string `json:"image"`
	InstanceType string `json:"instanceType"`
	// KeyPair and InstanceProfile are zero when there is none.
	KeyPair           Ref   `json:"keyPair,omitzero"`
	InstanceProfile   Ref   `json:"instanceProfile,omitzero"`
	SecurityGroups    []Ref `json:"securityGroups"` // sorted
	AssociatePublicIP bool  `json:"associatePublicIP"`
	IPv6Addresses     int   `json:"ipv6Addresses"`
	// BlockDevices has the root device first, then the others sorted by device.
	BlockDevices []BlockDevice `json:"blockDevices"`
	// HTTPTokens is "required" or "optional".
	HTTPTokens   string `json:"httpTokens"`
	HTTPHopLimit int    `json:"httpHopLimit"`
	MetadataIPv6 bool   `json:"metadataIPv6"`
	Monitoring   bool   `json:"monitoring"`
	EBSOptimized bool   `json:"ebsOptimized"`
	CPUCredits   string `json:"cpuCredits,omitempty"`
	Tenancy      string `json:"tenancy,omitempty"`
	// Spot is zero for instances on demand.
	Spot SpotOptions `json:"spot,omitzero"`
	// UserData is the text that the instance boots from; empty for none, and as long as kops was not asked.
	UserData string `json:"userData,omitempty"`
	// UserDataPending is why UserData cannot be known yet: an address that AWS has yet to give, keys that are
	// not made. Until it is, no version is made.
	UserDataPending string `json:"userDataPending,omitempty"`
	// EtcdSetup is a digest of what a control-plane instance boots from and its user data does not tell: the manifests and
	// versions of etcd. With it a change of those is a roll. It stands in the version's description, which kops ignores.
	EtcdSetup string `json:"etcdSetup,omitempty"`
	// Tags are on the template, and on the instances, volumes and network
	// interfaces made from it.
	Tags Tags `json:"tags"`
	// UntaggedInterfaces leaves the network interfaces out of that, as kops 1.33 and older do.
	UntaggedInterfaces bool      `json:"untaggedInterfaces,omitempty"`
	Ownership          Ownership `json:"ownership"`
}

// Words that a group may write in place of a version's number. Instances that it makes
// then change with the template, without the gate being asked whether they may.
const (
	LatestVersion  = "$Latest"
	DefaultVersion = "$Default"
)

// EtcdSetupPrefix stands before [LaunchTemplate.EtcdSetup] in a description.
const EtcdSetupPrefix = "quorate.dev/etcd-setup="

// SpotOptions ask for instances that AWS may take back. A group with a
// [MixedInstances] policy has its price there and none here.
type SpotOptions struct {
	// MaxPrice is in US dollars an hour.
	MaxPrice string `json:"maxPrice"`
	// DurationMinutes is how long AWS leaves the instance alone; zero for no promise.
	DurationMinutes int `json:"durationMinutes,omitempty"`
	// Interruption is what becomes of an instance that is taken back: "terminate",
	// "stop" or "hibernate"; empty for AWS's default.
	Interruption string `json:"interruption,omitempty"`
}

// RootDevice is the [BlockDevice.Device] of the image's root device, whose real
// name only the image knows ([KindRootDevice]).
const RootDevice = "root"

// BlockDevice is a disk of an instance.
type BlockDevice struct {
	Device string `json:"device"`
	// Ephemeral is an instance-store name such as "ephemeral0"; the other fields
	// are zero then.
	Ephemeral  string `json:"ephemeral,omitempty"`
	Type       string `json:"type,omitempty"`
	SizeGiB    int    `json:"sizeGiB,omitempty"`
	IOPS       int    `json:"iops,omitempty"`
	Throughput int    `json:"throughput,omitempty"` // MiB/s
	Encrypted  bool   `json:"encrypted,omitempty"`
	KMSKey     string `json:"kmsKey,omitempty"`
	// DeleteOnTermination removes the disk with its instance.
	DeleteOnTermination bool `json:"deleteOnTermination,omitempty"`
}

func (t LaunchTemplate) Ref() Ref { return Ref{KindLaunchTemplate, t.Name} }

// Digest tells contents apart. Two versions with the same digest make the same instance, so there is no roll from one
// to the other. It is a prefix of a SHA-256.
func (t LaunchTemplate) Digest() string {
	content, err := json.Marshal(t)
	if err != nil {
		panic("a launch template is plain data: " + err.Error())
	}
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:6])
}
