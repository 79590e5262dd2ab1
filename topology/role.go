package topology

// A Role is what the instances of an instance group are for.
type Role string

// kops calls the first role "Master" in v1alpha2 manifests and "masters" in AWS names, and writes
// both the old and the new tag for it.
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

// RoleTags are the tags that mark an instance's role.
func RoleTags(r Role) Tags { return Tags{}.With(roleTags[r]) }

// RoleOf reads the role back from tags; it is empty if they carry none.
func RoleOf(tags Tags) Role {
	for _, role := range []Role{ControlPlane, APIServer, Bastion, Worker} {
		if tags.Has(RoleTags(role)) {
			return role
		}
	}
	return ""
}

// RunsWorkloads is true for workers, and for instances whose role is unknown.
func (r Role) RunsWorkloads() bool { return r != ControlPlane && r != APIServer && r != Bastion }
