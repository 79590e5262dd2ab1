package diff

// A SecurityFinding is a change of the manifests that widens access, weakens a protection, or that nobody has classified.
type SecurityFinding struct {
	// Category is a short noun phrase, such as "network access".
	Category string `json:"category"`
	// Summary is one sentence of at most 100 characters, without a full stop: "SSH is opened to 0.0.0.0/0".
	Summary string `json:"summary"`
	// Path names the document and the field: "Cluster spec.sshAccess", or "ClusterRoleBinding metrics" for a whole object.
	Path string `json:"path"`
	// Before and After are the complete values as YAML, with secret values redacted. One is empty if the field is added or
	// removed. They come from a pull request: escape them before display.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}
