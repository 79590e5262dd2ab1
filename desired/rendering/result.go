package rendering

import (
	"github.com/quorate/quorate/topology"
)

// A Result is what kops would make.
type Result struct {
	// KopsVersion is the version that made it, as in 1.36.2.
	KopsVersion string `json:"kopsVersion"`
	// Groups are what the instances of each group boot from, by the group's name in the manifests. Those of
	// Karpenter are not among them: their files are in Files.
	Groups map[string]Group `json:"groups,omitempty"`
	// Files are those of the state store that are not a group's own. The key is the path below the cluster's
	// folder, or a whole URL for what kops keeps elsewhere.
	Files map[string]string `json:"files,omitempty"`
	// Public marks those of Files that must be readable without credentials.
	Public map[string]bool `json:"public,omitempty"`
	// Secrets are the paths of keysets and secrets that must exist before any instance boots.
	Secrets []string `json:"secrets,omitempty"`
	// Unseen are those keysets among Secrets of which [Request.Store] shows no certificate.
	Unseen []string `json:"unseen,omitempty"`
	// Topology is what kops makes on AWS. Launch templates have no user data in it: see Groups.
	Topology topology.Topology `json:"topology"`
	// Pending says why the bytes of groups and files cannot be final yet: keys that are not made, a load
	// balancer without addresses. What is rendered then must not be written. Empty means that all is final.
	Pending string `json:"pending,omitempty"`
	// Pins are those of the container images that kops resolved, by [ImageName].
	Pins map[string]Pin `json:"pins,omitempty"`
	// Problems are what kops has against the manifests; nothing else is set then.
	Problems []Problem `json:"problems,omitempty"`
}

// A Group is what the instances of one instance group boot from.
type Group struct {
	// Template is the name of the launch template.
	Template string `json:"template"`
	UserData string `json:"userData"`
	// Files are those of the state store that only this group reads, by their path below the cluster's folder.
	Files map[string]string `json:"files,omitempty"`
}

// A Problem is kops's word on a field of a manifest.
type Problem struct {
	// Group is the name of the instance group that it is about; empty for the cluster.
	Group string `json:"group,omitempty"`
	// Path is where it is, in kops's internal names, as in spec.networking.subnets[0].cidr; it may be empty.
	Path    string `json:"path,omitempty"`
	Message string `json:"message"`
}
