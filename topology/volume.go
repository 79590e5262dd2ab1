package topology

import "strings"

// Volume is the EBS volume of one etcd member. It outlives every instance, and only the end of the
// cluster deletes it. One that is replaced is kept as a [RetiredVolume].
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
	// IOPS is zero for the types that have none to set (gp2, standard).
	IOPS int `json:"iops,omitempty"`
	// Throughput is in MiB/s; zero for every type but gp3.
	Throughput int  `json:"throughput,omitempty"`
	Encrypted  bool `json:"encrypted"`
	// KMSKey is an ARN or id; empty for the account's default key.
	KMSKey    string    `json:"kmsKey,omitempty"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (v Volume) Ref() Ref { return Ref{KindVolume, v.Name} }

// TagBackup is the key of the tag on a snapshot that was taken of an etcd volume before an instance of the
// control plane was replaced; the value is when it was begun (RFC 3339). Beside it the snapshot has the tags
// of its volume, which say which member it is of.
const TagBackup = "quorate.dev/backup"

// Tags on a [RetiredVolume].
const (
	// TagRetiredFrom has the name that the volume had.
	TagRetiredFrom = "quorate.dev/retired-from"
	// TagRetiredReason has a time (RFC 3339) and a sentence.
	TagRetiredReason = "quorate.dev/retired-reason"
	// TagRetiredInstance has the ids of the instances that ran the member and are to be terminated, separated by spaces.
	TagRetiredInstance = "quorate.dev/retired-instance"
)

// A RetiredVolume was an etcd member's until Quorate removed the tag by which etcd-manager finds it. It is in no topology, and
// is never deleted.
type RetiredVolume struct {
	// ID is EC2's, and Name is the [Volume.Name] that it had.
	ID, Name string
	// Instance is the value of [TagRetiredInstance]; it may be empty.
	Instance string
}

// IsRetiredVolume reports whether the tags are those of a [RetiredVolume]. With etcd-manager's tag, a volume is still in use.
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
