package topology

// InstanceProfile is an IAM instance profile.
type InstanceProfile struct {
	// Name is the profile's name, also for a shared one: an existing profile that the cluster does not own.
	Name string `json:"name"`
	// Role is the profile's IAM role. For a shared profile, it is the role's AWS name ([Given]) if the profile was read from AWS,
	// and zero if it comes from the manifests.
	Role      Ref       `json:"role,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (p InstanceProfile) Ref() Ref { return Ref{Kind: KindInstanceProfile, Name: p.Name} }
