package topology

// SecurityGroup is a security group without its rules. Rules are a separate kind, because groups that refer to each other would
// otherwise form a dependency cycle.
type SecurityGroup struct {
	// Name is both the group name and the Name tag, or the ID of an existing group that the cluster does not own.
	Name        string `json:"name"`
	Description string `json:"description"`
	VPC         Ref    `json:"vpc"`
	// Network is the cluster's network plugin (CNI), which is stored in [TagNetwork] on the control-plane security group. It is
	// empty for other groups, and if it was never recorded.
	Network   string    `json:"network,omitempty"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

// TagNetwork records the network plugin on the control-plane security group, where kops ignores unknown tags.
const TagNetwork = "quorate.dev/network"

func (g SecurityGroup) Ref() Ref { return Ref{KindSecurityGroup, g.Name} }
