package topology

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
