package topology

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// An Instance is one EC2 instance of a cluster, as observed. Instances are never wanted one by one, for Auto Scaling
// groups make them. So they are facts that a plan checks, and no resources.
type Instance struct {
	// ID is the EC2 instance id, the only name an instance has.
	ID string `json:"id"`
	// Group is the Auto Scaling group; the zero reference when the instance left it.
	Group Ref `json:"group"`
	// Detached is the group that the instance left so that the group makes another one beside it; the
	// zero reference for all others.
	Detached Ref `json:"detached,omitzero"`
	// NodePool is that of Karpenter for which it was launched; empty for all others.
	NodePool string `json:"nodePool,omitempty"`
	Role     Role   `json:"role"`
	Zone     string `json:"zone"`
	Subnet   Ref    `json:"-"`
	// InstanceType is what it is, whatever its group asks for by now.
	InstanceType string `json:"instanceType,omitempty"`
	// Template is the digest of the launch-template content the instance was made
	// from (see [LaunchTemplate.Digest]); empty when that version is gone.
	Template string `json:"template"`
	// KubernetesVersion is that of the template the instance was made from; empty when it is unknown,
	// as that version is gone or its user data is another tool's.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// State is EC2's instance state: pending, running, shutting-down, stopping, …
	State string `json:"state"`
	// Lifecycle is Auto Scaling's word: Pending, InService, Terminating, …
	Lifecycle string `json:"lifecycle,omitempty"`
	// Healthy is Auto Scaling's own judgement of the instance.
	Healthy   bool       `json:"healthy"`
	PrivateIP netip.Addr `json:"privateIP"`
	Launched  time.Time  `json:"launched"`
	// ReadyAfter is how long after its launch the instance was first seen to do its part of the work
	// ([TagReadyAfter]); zero where that has not been observed yet.
	ReadyAfter time.Duration `json:"readyAfter,omitzero"`
	// MountedGiB has the values of [TagMountedSize] by ETCD/MEMBER; nil unless Quorate grew a volume of the instance.
	MountedGiB map[string]int `json:"mountedGiB,omitempty"`
}

// InService reports whether AWS counts the instance as a working part of its group.
// It says nothing of what runs on it.
func (m Instance) InService() bool {
	return m.State == "running" && m.Lifecycle == "InService" && m.Healthy
}

// Warm reports whether the instance waits in its group's warm pool, or is on its way
// there. It runs nothing of the cluster and is no part of the group's strength.
func (m Instance) Warm() bool { return strings.HasPrefix(m.Lifecycle, "Warmed:") }

// Gone reports whether the instance is on its way out, or out already.
func (m Instance) Gone() bool {
	if m.Warm() { // one that stands still there is as it should be
		return strings.HasPrefix(m.Lifecycle, "Warmed:Terminat") || m.State == "shutting-down" || m.State == "terminated"
	}
	switch m.State {
	case "shutting-down", "terminated", "stopping", "stopped":
		return true
	}
	return strings.HasPrefix(m.Lifecycle, "Terminat") || strings.HasPrefix(m.Lifecycle, "Detach")
}

// TagLeaving is the key of the tag on a control-plane instance that is being taken out of service to be
// replaced, with the moment (RFC 3339) when that began. An instance that is to stay after all loses it when it
// is given back.
const TagLeaving = "quorate.dev/leaving"

// TagLeadershipTransfer is the key of the tag on a control-plane instance that counts the attempts to move etcd leadership
// off it. apply/controlplane writes and reads its value.
const TagLeadershipTransfer = "quorate.dev/leadership-transfer"

// TagEtcdVersions is the key of the tag on a control-plane instance that was running when the version of etcd was changed in
// the state store. Its value is the versions from before.
const TagEtcdVersions = "quorate.dev/etcd-versions"

// TagMountedSize is followed by ETCD/MEMBER in the key of a tag on a control-plane instance whose etcd volume Quorate grew. Its
// value is the size in GiB that the volume had before, which its file system keeps until another instance mounts it.
const TagMountedSize = "quorate.dev/mounted-size/"

// Members are the instances that count for a group: neither gone, nor waiting in its warm pool.
func Members(group Ref, instances []Instance) []Instance {
	return slices.DeleteFunc(slices.Clone(instances), func(m Instance) bool { return m.Group != group || m.Gone() || m.Warm() })
}
