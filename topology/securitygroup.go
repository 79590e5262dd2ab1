package topology

// SecurityGroup is a security group without its rules, which are a kind of their
// own: groups refer to each other, and a kind breaks that circle.
type SecurityGroup struct {
	// Name is both the group name and the Name tag, or the id of a shared group.
	Name        string `json:"name"`
	Description string `json:"description"`
	VPC         Ref    `json:"vpc"`
	// Network is the network plugin by which pods reach each other. The control-plane nodes' own group remembers it for
	// the cluster, in [TagNetwork]; it is empty on all others, and where it was not recorded.
	Network   string    `json:"network,omitempty"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

// TagNetwork is on the control-plane nodes' security group: of the tags of security groups kops minds only its own.
const TagNetwork = "quorate.dev/network"

func (g SecurityGroup) Ref() Ref { return Ref{KindSecurityGroup, g.Name} }
