package topology

import (
	"cmp"
	"maps"
	"slices"
)

// A Role is the role of an instance group.
type Role string

// The instance group roles. kops calls the control-plane role "Master" in v1alpha2 manifests and "masters" in AWS names, and
// writes both the old and the new role tag for it.
const (
	ControlPlane Role = "control-plane"
	APIServer    Role = "apiserver"
	Worker       Role = "worker"
	Bastion      Role = "bastion"
)

// ServesAPI reports whether instances of the role run kube-apiserver.
func (r Role) ServesAPI() bool { return r == ControlPlane || r == APIServer }

var roleTags = map[Role]Tags{
	ControlPlane: {TagRoleMaster: "1", TagRoleControl: "1"},
	APIServer:    {TagRoleAPI: "1"},
	Bastion:      {TagRoleBastion: "1"},
	Worker:       {TagRoleNode: "1"},
}

// RoleTags returns the tags that identify an instance's role.
func RoleTags(r Role) Tags { return Tags{}.With(roleTags[r]) }

// RoleOf returns the role that the tags identify, or "" if there is none. Either tag of the control plane is enough, so that
// an instance which has lost the other is not taken for a worker.
func RoleOf(tags Tags) Role {
	for _, role := range []Role{ControlPlane, APIServer, Bastion, Worker} {
		for key, value := range roleTags[role] {
			if tags[key] == value {
				return role
			}
		}
	}
	return ""
}

// RunsWorkloads reports whether the role is worker or unknown.
func (r Role) RunsWorkloads() bool { return r != ControlPlane && r != APIServer && r != Bastion }

// An InstanceGroup is what launches the instances of a kops InstanceGroup: an [AutoScalingGroup] or a [NodePool].
type InstanceGroup interface {
	Resource
	// InstanceRole returns the role of the group's instances.
	InstanceRole() Role
}

// KarpenterAddon is the name of kops's addon for Karpenter, which has a NodePool and an EC2NodeClass for each of its groups.
const KarpenterAddon = "karpenter.sh"

// A NodePool is a kops InstanceGroup with manager: Karpenter. It does not exist in AWS, so no [Topology] has it. A plan has a
// change for it only while Quorate must remove some of its instances.
type NodePool struct {
	// Name is that of the InstanceGroup.
	Name string `json:"name"`
	// Replicas is the size of a static pool, which kops takes from minSize. It is zero for a pool that grows for pending pods.
	Replicas int `json:"replicas,omitempty"`
	// Max is the limit on its nodes, or zero if it has none.
	Max int `json:"max,omitempty"`
	// Closed is true for a static pool with a limit of zero, which Quorate sets before it drains a deleted group.
	Closed bool `json:"closed,omitempty"`
	// Template is a hash of the settings whose change makes Karpenter replace the nodes.
	Template  string    `json:"template,omitempty"`
	Ownership Ownership `json:"ownership"`
}

func (p NodePool) Ref() Ref { return Ref{Kind: KindNodePool, Name: p.Name} }

// InstanceRole returns [Worker], because kops allows Karpenter no other role.
func (NodePool) InstanceRole() Role { return Worker }

// IsStatic reports whether the pool has a fixed size, and does not grow for pending pods.
func (p NodePool) IsStatic() bool { return p.Replicas > 0 }

// IsFull reports whether a pool with that many instances launches another only after one has gone.
func (p NodePool) IsFull(instances int) bool {
	size := cmp.Or(p.Replicas, p.Max)
	return size > 0 && instances >= size
}

// NodePoolsIn returns the node pools that have rolling update settings, sorted.
func NodePoolsIn(rolling map[Ref]RollingUpdate) []Ref {
	groups := slices.SortedFunc(maps.Keys(rolling), CompareRefs)
	return slices.DeleteFunc(groups, func(group Ref) bool { return group.Kind != KindNodePool })
}
