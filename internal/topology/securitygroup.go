package topology

// SecurityGroup is a security group without its rules. Rules are a separate kind, because groups that refer to each other would
// otherwise form a dependency cycle.
type SecurityGroup struct {
	// Name is both the group name and the Name tag, or the ID of an existing group that the cluster does not own.
	Name        string    `json:"name"`
	Description string    `json:"description"`
	VPC         Ref       `json:"vpc"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

func (g SecurityGroup) Ref() Ref { return Ref{Kind: KindSecurityGroup, Name: g.Name} }
