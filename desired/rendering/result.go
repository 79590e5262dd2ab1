package rendering

import (
	"github.com/quorate/quorate/internal/topology"
)

// A Result is what kops would create for a [Request].
type Result struct {
	// KopsVersion is the version of kops that produced the result, such as 1.36.2.
	KopsVersion string `json:"kopsVersion"`
	// Groups has the boot configuration of each instance group, by the group's name in the manifests. Karpenter's groups are not
	// included: their files are in Files.
	Groups map[string]Group `json:"groups,omitempty"`
	// Files are the state store files that belong to no single group. The key is the path below the cluster's folder, or a full
	// URL for a file that kops stores elsewhere.
	Files map[string]string `json:"files,omitempty"`
	// Public marks the keys of Files that must be readable without credentials.
	Public map[string]bool `json:"public,omitempty"`
	// Secrets are the paths of keysets and secrets that must exist before any instance boots.
	Secrets []string `json:"secrets,omitempty"`
	// MissingSecrets lists the Secrets for which [Request.Store] has no certificate or digest.
	MissingSecrets []string `json:"unseen,omitempty"`
	// Topology has the AWS resources. Its launch templates have no user data, which is in Groups.
	Topology topology.Topology `json:"topology"`
	// Pending says why Groups and Files are not final yet, for example because a keyset or the load balancer's address is
	// missing. They must not be written unless Pending is empty.
	Pending string `json:"pending,omitempty"`
	// Pins are the digests of the container images that kops resolved, by fully qualified image name.
	Pins map[string]Pin `json:"pins,omitempty"`
	// Problems are the errors that kops found in the manifests. If there are any, the result has no resources and no files.
	Problems []Problem `json:"problems,omitempty"`
}

// A Group is the boot configuration of one instance group.
type Group struct {
	// Template is the name of the launch template.
	Template string `json:"template"`
	UserData string `json:"userData"`
	// Files are the state store files that only this group reads, by their path below the cluster's folder.
	Files map[string]string `json:"files,omitempty"`
}

// A Problem is an error that kops found in a manifest.
type Problem struct {
	// Group names the instance group with the error. It is empty for the Cluster.
	Group string `json:"group,omitempty"`
	// Path is the field in kops's internal names, such as spec.networking.subnets[0].cidr. It may be empty.
	Path    string `json:"path,omitempty"`
	Message string `json:"message"`
}
