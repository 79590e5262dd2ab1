package topology

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// An Instance is an EC2 instance of a cluster, as read from AWS. It is not a [Resource]: Auto Scaling groups launch instances, so
// manifests never specify a particular one.
type Instance struct {
	// ID is the EC2 instance ID.
	ID string `json:"id"`

	// Group is the instance's Auto Scaling group, or zero if it is in none.
	Group Ref `json:"group"`
	// Detached is the group that the instance was detached from to make the group launch a replacement, or zero.
	Detached Ref `json:"detached,omitzero"`
	// NodePool is the Karpenter node pool that launched the instance, or empty.
	NodePool string `json:"nodePool,omitempty"`
	// Pool is the [NodePool] of such an instance, or zero. As in kops, it is named by [TagGroup], which differs from NodePool if a
	// user has written the pool.
	Pool Ref `json:"pool,omitzero"`

	Role   Role   `json:"role"`
	Zone   string `json:"zone"`
	Subnet Ref    `json:"-"`

	// InstanceType is the actual type, which may differ from the type that the group launches now.
	InstanceType string `json:"instanceType,omitempty"`
	// Spot is set for a Spot Instance.
	Spot bool `json:"spot,omitempty"`
	// Template is the content hash ([LaunchTemplate.Digest]) of the launch template version that the instance was launched from,
	// or whose tags and labels it has been given since. It is empty if that version has been deleted.
	Template string `json:"template"`
	// TemplateVersion is the number of that version.
	TemplateVersion string `json:"-"`
	// Relabel is the value of [TagRelabeled].
	Relabel Relabel `json:"-"`
	// Attachments has the IDs of the volumes and of the network interface that got the launch template's tags with the instance.
	Attachments []string `json:"-"`
	// EtcdVersions is the value of [TagEtcdVersions], or empty.
	EtcdVersions string `json:"-"`
	// BootedWith is the value of [TagBootedWith], or empty.
	BootedWith string `json:"-"`
	// KubernetesVersion is the version that the instance's launch template version installs. It is empty if unknown, for
	// example because the template version was deleted or another tool wrote its user data.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`

	// State is EC2's instance state: pending, running, shutting-down, stopping, …
	State string `json:"state"`
	// Lifecycle is the Auto Scaling lifecycle state: Pending, InService, Terminating, …
	Lifecycle string `json:"lifecycle,omitempty"`
	// Protected is set for an instance with scale-in protection.
	Protected bool `json:"protected,omitempty"`
	// ProtectedByQuorate is set if it has [TagProtected], so that its protection is not a user's.
	ProtectedByQuorate bool `json:"protectedByQuorate,omitempty"`
	// Healthy is the health status that Auto Scaling reports.
	Healthy   bool       `json:"healthy"`
	PrivateIP netip.Addr `json:"privateIP"`
	// Addresses has the addresses and the prefixes of all its network interfaces. With the VPC's own network, its pods have those.
	Addresses []netip.Prefix `json:"-"`

	Launched time.Time `json:"launched"`
	// ReadyAfter is the time from launch until the instance was first seen ready ([TagReadyAfter]), or zero if it has not been
	// seen ready.
	ReadyAfter time.Duration `json:"readyAfter,omitzero"`
	// MountedGiB has the file system size of each etcd volume that Quorate grew while this instance had it mounted, by
	// ETCD/MEMBER. It comes from [TagMountedSize], and is nil if there is no such volume.
	MountedGiB map[string]int `json:"mountedGiB,omitempty"`
}

// Owner returns the [InstanceGroup] that the instance belongs to, even if it is detached. It is zero if there is none.
func (m Instance) Owner() Ref { return cmp.Or(m.Group, m.Detached, m.Pool) }

// InService reports whether the instance is running, in service and healthy according to AWS. It does not check the node or its
// workloads.
func (m Instance) InService() bool {
	if !m.Pool.IsZero() {
		return m.State == "running"
	}
	return m.State == "running" && m.Lifecycle == "InService" && m.Healthy
}

// IsInWarmPool reports whether the instance is in, or is entering, its group's warm pool. Such an instance is not a node and does
// not count towards the group's capacity.
func (m Instance) IsInWarmPool() bool { return strings.HasPrefix(m.Lifecycle, "Warmed:") }

// IsGone reports whether the instance is terminating, stopping or detaching, or has terminated or stopped.
func (m Instance) IsGone() bool {
	if m.IsInWarmPool() { // being stopped is normal in a warm pool
		return strings.HasPrefix(m.Lifecycle, "Warmed:Terminat") || m.State == "shutting-down" || m.State == "terminated"
	}

	switch m.State {
	case "shutting-down", "terminated", "stopping", "stopped":
		return true
	}
	return !IsActiveLifecycle(m.Lifecycle)
}

// TagLeaving is set on a control-plane instance that is being taken out of service for replacement. Its value is the start time
// (RFC 3339). The tag is removed if the instance is returned to service.
const TagLeaving = "quorate.dev/leaving"

// TagProtected is set on a worker while Quorate, and not a user, has given it scale-in protection.
const TagProtected = "quorate.dev/protected"

// TagLeadershipTransfer is set on a control-plane instance to count the attempts to move etcd leadership off it. Its value has
// the count, and the time and error of the last attempt.
const TagLeadershipTransfer = "quorate.dev/leadership-transfer"

// TagEtcdVersions is set on a control-plane instance that was running when the etcd version changed in the state store. Its
// value lists the previous versions.
const TagEtcdVersions = "quorate.dev/etcd-versions"

// TagMountedSize is followed by ETCD/MEMBER in the key of a tag on a control-plane instance whose etcd volume Quorate has
// resized. Its value is the previous size in GiB. The file system keeps that size until another instance mounts the volume.
const TagMountedSize = "quorate.dev/mounted-size/"

// ActiveInstances returns the instances of a group that are neither gone nor in its warm pool.
func ActiveInstances(group Ref, instances []Instance) []Instance {
	// Callers ask for each group in turn, so the instances of other groups are not copied.
	var active []Instance
	for i := range instances {
		if m := &instances[i]; cmp.Or(m.Group, m.Pool) == group && !m.IsGone() && !m.IsInWarmPool() {
			active = append(active, *m)
		}
	}
	return active
}

// IsActiveLifecycle reports whether an instance in the given Auto Scaling lifecycle state is active: not terminating,
// terminated, detaching or detached.
func IsActiveLifecycle(lifecycle string) bool {
	return !strings.HasPrefix(lifecycle, "Terminat") && !IsDetaching(lifecycle)
}

// IsDetaching reports whether an instance in the given lifecycle state has been detached. Its group lists it until the load
// balancers have drained its connections, 300 seconds by default, but launches its replacement at once.
func IsDetaching(lifecycle string) bool { return lifecycle == "Detaching" || lifecycle == "Detached" }

// TagLabelPrefix precedes the key of a node label in the key of a tag. kops copies nodeLabels to such tags, and kops-controller
// sets a node's labels from those of its instance. It never removes one.
const TagLabelPrefix = "k8s.io/cluster-autoscaler/node-template/label/"

// TagTaintPrefix precedes the key of a taint in the key of a tag. kops copies taints to such tags, for the cluster autoscaler.
const TagTaintPrefix = "k8s.io/cluster-autoscaler/node-template/taint/"

// TagRelabeled is set on an instance whose tags and node labels Quorate has changed in place. Its value is a [Relabel].
const TagRelabeled = "quorate.dev/relabeled"

// A Relabel records which launch template versions an instance has its tags and labels from. It is zero for an instance that still
// has those of its launch.
type Relabel struct {
	// Version is the number of the version that the instance last equaled in full. It takes the place of the one that launched it.
	Version string
	// Pending lists the later versions of which it may have some tags or labels. It is empty once the change has proven healthy.
	Pending []string
	// Began is when the first of those was written.
	Began time.Time

	// Tagged is the pending version whose tags are all written, or "".
	Tagged string
	// Labeled is when the node got the labels of that version, or zero.
	Labeled time.Time
}

// IsPending reports whether a change of tags or labels has begun, and has not proven healthy yet.
func (r Relabel) IsPending() bool { return len(r.Pending) > 0 }

// String returns the tag value, such as "version=1 pending=2 began=2027-01-02T03:04:05Z".
func (r Relabel) String() string {
	pending := strings.Join(r.Pending, ",")
	return FormatFields(r.fields(&pending))
}

func (r *Relabel) fields(pending *string) []TagField {
	return []TagField{
		{Key: "version", Value: &r.Version},
		{Key: "pending", Value: pending},
		{Key: "began", Value: &r.Began},
		{Key: "tagged", Value: &r.Tagged},
		{Key: "labeled", Value: &r.Labeled},
	}
}

// ParseRelabel parses what [Relabel.String] wrote. An empty value is no error.
func ParseRelabel(value string) (Relabel, error) {
	if value == "" {
		return Relabel{}, nil
	}

	var relabel Relabel
	var pending string
	if err := ParseFields(value, relabel.fields(&pending)); err != nil {
		return Relabel{}, err
	}
	if pending != "" {
		relabel.Pending = strings.Split(pending, ",")
	}

	isInvalid := func(version string) bool { return !IsNewerTemplateVersion(version, "0") }
	if isInvalid(relabel.Version) || slices.ContainsFunc(relabel.Pending, isInvalid) {
		return Relabel{}, fmt.Errorf("%q has a version that is not a number", value)
	}
	return relabel, nil
}
