package kopsspec

// Role is the role of an instance group.
type Role string

// The kops roles that Quorate supports.
const (
	ControlPlane Role = "ControlPlane"
	Node         Role = "Node"
	Bastion      Role = "Bastion"
	APIServer    Role = "APIServer"
)

// roleSpellings maps the values of spec.role to roles. kops writes "Master" and also reads "ControlPlane". Its command line and
// newer manifests use "control-plane".
var roleSpellings = map[string]Role{
	"Master":        ControlPlane,
	"ControlPlane":  ControlPlane,
	"control-plane": ControlPlane,
	"Node":          Node,
	"Bastion":       Bastion,
	"APIServer":     APIServer,
}

// ParseRole returns the role that a value of spec.role names, or "" if it is not a known role.
func ParseRole(text string) Role { return roleSpellings[text] }
