package topology

// InstanceProfile is an IAM instance profile.
type InstanceProfile struct {
	// Name is the profile's name, also for a shared one.
	Name string `json:"name"`
	// Role is the profile's IAM role. For a shared profile, it is a [Given] reference by name in an observed topology, and zero
	// in a desired one.
	Role      Ref       `json:"role,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (p InstanceProfile) Ref() Ref { return Ref{KindInstanceProfile, p.Name} }
