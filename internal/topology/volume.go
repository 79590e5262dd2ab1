package topology

import (
	"strings"
	"time"
)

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

// HasKeyAlias reports whether the KMS key is given by an alias, or by the ARN of one.
func (v Volume) HasKeyAlias() bool { return strings.Contains(v.KMSKey, "alias/") }
