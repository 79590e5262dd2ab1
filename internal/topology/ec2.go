package topology

import (
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// LaunchTemplate is the content of one version of an instance group's EC2 launch template.
type LaunchTemplate struct {
	Name string `json:"name"`
	// Image is the image name or AMI ID from the manifest. For a template that was read from AWS, the AMI is translated back to
	// the manifest's name for it.
	Image string `json:"image"`
	// AMIName is the AMI as OWNER/NAME, or empty if AWS has not described it. It tells which distribution an Image is that is only an
	// ID. It is not stored, and is no part of a digest.
	AMIName      string `json:"-"`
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
	// Spot is zero for on-demand instances.
	Spot SpotOptions `json:"spot,omitzero"`

	// UserData is the decoded user data. It is empty if there is none, or if kops has not generated it yet.
	UserData string `json:"userData,omitempty"`
	// UserDataPending is the reason why UserData cannot be computed yet, such as an address that AWS has not assigned or keys
	// that do not exist. No template version is created while it is set.
	UserDataPending string `json:"userDataPending,omitempty"`
	// EtcdSetup is a digest of the etcd manifests and versions, which control-plane instances read at boot but which do not
	// affect the user data. Including it makes a change to them roll the control plane. It is stored in the template version's
	// description, which kops ignores. In a version that rolls out [SharedBootFiles], it covers those too.
	EtcdSetup string `json:"etcdSetup,omitempty"`

	// Tags apply to the template, and to the instances, volumes and network interfaces launched from it.
	Tags Tags `json:"tags"`
	// UntaggedInterfaces omits Tags from network interfaces, as kops 1.33 and older do.
	UntaggedInterfaces bool      `json:"untaggedInterfaces,omitempty"`
	Ownership          Ownership `json:"ownership"`
}

// Aliases that a group can use instead of a template version number. New instances of such a group pick up template changes at
// once, before Quorate has checked that etcd's quorum is safe.
const (
	LatestVersion  = "$Latest"
	DefaultVersion = "$Default"
)

// EtcdSetupPrefix precedes [LaunchTemplate.EtcdSetup] in the description of a template version.
const EtcdSetupPrefix = "quorate.dev/etcd-setup="

// SpotOptions request Spot Instances. For a group with a mixed instances policy, the price is in the policy instead.
type SpotOptions struct {
	// MaxPrice is in US dollars an hour.
	MaxPrice string `json:"maxPrice"`
	// DurationMinutes is the Spot block duration, during which AWS does not interrupt the instance; zero for none.
	DurationMinutes int `json:"durationMinutes,omitempty"`
	// Interruption is the interruption behavior: "terminate", "stop" or "hibernate"; empty for AWS's default.
	Interruption string `json:"interruption,omitempty"`
}

// RootDevice is the placeholder in [BlockDevice.Device] for the root device. The real device name depends on the image
// ([KindRootDevice]).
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

func (t LaunchTemplate) Ref() Ref { return Ref{Kind: KindLaunchTemplate, Name: t.Name} }

// Digest returns a short SHA-256 prefix of the template's content. Versions with the same digest launch identical instances, so
// switching between them needs no rolling update. Halts and other records store it, so it is the same in every release.
func (t LaunchTemplate) Digest() string {
	sum := sha256.Sum256(StableJSON(t))
	return hex.EncodeToString(sum[:6])
}

// A TemplateVersion is one version of a launch template in AWS.
type TemplateVersion struct {
	Content LaunchTemplate `json:"content"`
	// Digest is [LaunchTemplate.Digest]. It depends on the image's name, so compare it only within one observation.
	Digest string `json:"template"`
	// BootHash is [LaunchTemplate.BootHash].
	BootHash string `json:"bootHash"`
}

// VersionNumber returns the number that $Latest of a launch template stands for. Any other version is returned as it is.
func (b Bindings) VersionNumber(template Ref, version string) string {
	if version != LatestVersion {
		return version
	}
	return cmp.Or(b[Ref{Kind: KindTemplateVersion, Name: template.Name}], version)
}

// IsNewerTemplateVersion compares two version numbers of a launch template. It is false unless both are numbers.
func IsNewerTemplateVersion(version, than string) bool {
	number, err := strconv.Atoi(version)
	if err != nil {
		return false
	}

	other, err := strconv.Atoi(than)
	if err != nil {
		return false
	}
	return number > other
}

var (
	// configHashLine matches the hash of the nodeup configuration in kops's user data.
	configHashLine = regexp.MustCompile(`(?m)^NodeupConfigHash: (\S+)\s*$`)
	// gzipBase64 matches the base64-encoded gzip data that has the hash if the manifest sets spec.compressUserData.
	gzipBase64 = regexp.MustCompile(`H4sI[A-Za-z0-9+/]+=*`)
)

// maxDecompressedSize limits decompression. It is far above EC2's size limit for user data.
const maxDecompressedSize = 1 << 20

// BootHash returns the hash of the nodeup configuration that the user data expects, or "" if it has none, as for bastions.
func (t LaunchTemplate) BootHash() string {
	if found := configHashLine.FindStringSubmatch(t.expandUserData()); found != nil {
		return found[1]
	}
	return ""
}

// UserDataWithoutHash returns the user data, decompressed and without [LaunchTemplate.BootHash]. It is only fit for comparisons.
func (t LaunchTemplate) UserDataWithoutHash() string {
	return configHashLine.ReplaceAllString(t.expandUserData(), "")
}

func (t LaunchTemplate) expandUserData() string {
	return gzipBase64.ReplaceAllStringFunc(t.UserData, decompressBase64)
}

// decompressBase64 decodes and decompresses text into lines of their own. It returns text itself if that fails.
func decompressBase64(text string) string {
	compressed := base64.NewDecoder(base64.StdEncoding, strings.NewReader(text))
	reader, err := gzip.NewReader(compressed)
	if err != nil {
		return text
	}

	document, err := io.ReadAll(io.LimitReader(reader, maxDecompressedSize))
	if err != nil || len(document) == maxDecompressedSize {
		return text
	}
	return "\n" + string(document) + "\n"
}

// KeyPair is an EC2 key pair for SSH. Its name ends in the key's fingerprint, so changing the key creates a new key pair.
type KeyPair struct {
	Name string `json:"name"`
	// PublicKey is "TYPE BASE64" without the comment. It is empty for a key pair that the cluster does not own, or if AWS does
	// not return it.
	PublicKey string    `json:"publicKey,omitempty"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (k KeyPair) Ref() Ref { return Ref{Kind: KindKeyPair, Name: k.Name} }

// SSHKeyFolder has the public key of the SSHCredential, below a cluster's folder of the state store.
const SSHKeyFolder = "pki/ssh/public/admin/"

// Volume is the EBS volume of one etcd member. It outlives instances, and is only deleted with the cluster. A volume that is
// replaced is kept as a [RetiredVolume].
type Volume struct {
	// Name is "MEMBER.etcd-ETCD.CLUSTER".
	Name string `json:"name"`
	// EtcdCluster is "main", "events", …
	EtcdCluster string `json:"etcdCluster"`
	Member      string `json:"member"`
	// Members are the names of all members of the etcd cluster, sorted; kops keeps
	// the list in a tag of every volume.
	Members []string `json:"members"`
	Zone    string   `json:"zone"`

	// Type is gp2, gp3, io1, io2 or standard.
	Type    string `json:"type"`
	SizeGiB int    `json:"sizeGiB"`
	// IOPS is zero for types without configurable IOPS (gp2, standard).
	IOPS int `json:"iops,omitempty"`
	// Throughput is in MiB/s; zero for every type but gp3.
	Throughput int  `json:"throughput,omitempty"`
	Encrypted  bool `json:"encrypted"`
	// KMSKey is an ARN or id; empty for the account's default key.
	KMSKey    string    `json:"kmsKey,omitempty"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (v Volume) Ref() Ref { return Ref{Kind: KindVolume, Name: v.Name} }

// TagBackup is set on the snapshot of an etcd volume that is taken before a control-plane instance is replaced. Its value is
// the snapshot's start time (RFC 3339). The snapshot also has the volume's tags, which identify the etcd member.
const TagBackup = "quorate.dev/backup"

// Tags on a [RetiredVolume].
const (
	// TagRetiredFrom is the volume's former name.
	TagRetiredFrom = "quorate.dev/retired-from"
	// TagRetiredReason is the time of retirement (RFC 3339), followed by the reason.
	TagRetiredReason = "quorate.dev/retired-reason"
	// TagRetiredInstance is a space-separated list of the IDs of the instances that ran the member and must be terminated.
	TagRetiredInstance = "quorate.dev/retired-instance"
)

// A RetiredVolume is a former etcd member volume from which Quorate has removed the tag that etcd-manager searches for. It is
// not part of any topology, and is never deleted.
type RetiredVolume struct {
	// ID is the EBS volume ID, and Name is the former [Volume.Name].
	ID, Name string
	// Instance is the value of [TagRetiredInstance]; it may be empty.
	Instance string
	// At is the time in [TagRetiredReason], or zero.
	At time.Time
}

// IsRetiredVolume reports whether the tags belong to a [RetiredVolume]. A volume that still has etcd-manager's tag is in use,
// and is not retired.
func IsRetiredVolume(tags Tags) bool {
	for key := range tags {
		if strings.HasPrefix(key, TagEtcdPrefix) {
			return false
		}
	}
	return tags[TagRetiredFrom] != ""
}

// A SpareVolume is an empty volume that a restore has created before it stops anything. etcd-manager ignores it until it gets the tags
// of its member. It is not part of any topology.
type SpareVolume struct {
	// ID is the EBS volume ID, and Name is the [Volume.Name] that it is to get.
	ID, Name string
	// Restore is the confirmation ID of the restore.
	Restore string
	// IsAvailable and HasFailed are both false while AWS creates it.
	IsAvailable, HasFailed bool
}

// sparePrefix begins the name of a [SpareVolume], "spare.RESTORE.NAME". Only the name marks it, so that one call gives it to its member.
const sparePrefix = "spare."

// AsSpare returns the volume with the tags of a [SpareVolume] of the restore with the given confirmation ID.
func (v Volume) AsSpare(restore string) Volume {
	tags := Tags{}
	for key, value := range v.Tags {
		if !strings.HasPrefix(key, TagEtcdPrefix) {
			tags[key] = value
		}
	}

	tags[TagName] = sparePrefix + restore + "." + v.Name
	v.Tags = tags
	return v
}

// ParseSpareVolume returns the name and the restore of the [SpareVolume] that has the tags. A volume that has or had a member is none.
func ParseSpareVolume(tags Tags) (_ SpareVolume, isSpare bool) {
	for key := range tags {
		if strings.HasPrefix(key, TagEtcdPrefix) || key == TagRetiredFrom {
			return SpareVolume{}, false
		}
	}

	rest, hasPrefix := strings.CutPrefix(tags[TagName], sparePrefix)
	restore, name, _ := strings.Cut(rest, ".")
	if !hasPrefix || !strings.Contains(name, ".etcd-") {
		return SpareVolume{}, false
	}
	return SpareVolume{Name: name, Restore: restore}, true
}

// HasKeyAlias reports whether the KMS key is given by an alias, or by the ARN of one.
func (v Volume) HasKeyAlias() bool { return strings.Contains(v.KMSKey, "alias/") }
