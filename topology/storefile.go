package topology

// StoreFile is a file of the cluster's kops state store that belongs to no single group: the manifests of
// addons, the completed specification, and what kops reads of a cluster. What instances of one group boot
// from moves with the group ([AutoScalingGroup.BootFiles]).
type StoreFile struct {
	// Path is below the cluster's folder of the store, or a whole URL for what kops keeps elsewhere.
	Path    string `json:"path"`
	Content string `json:"content"`
	// Public files must be readable without credentials. A new one gets a public ACL unless its bucket's policy is public.
	Public bool `json:"public,omitempty"`
	// Pending is why Content cannot be known yet; empty if it is known.
	Pending   string    `json:"pending,omitempty"`
	Ownership Ownership `json:"ownership"`
}

func (f StoreFile) Ref() Ref { return Ref{KindStoreFile, f.Path} }
