package kopsspec

import "go.yaml.in/yaml/v4"

// maxKustomizationBytes is the size of the largest kustomization that is parsed. A hostile commit can have thousands.
const maxKustomizationBytes = 64 << 10

// ListKustomizeResources returns the paths under resources in a kustomization. Syntax errors are left for Kustomize to report.
func ListKustomizeResources(data []byte) []string {
	var doc struct {
		Resources []string `yaml:"resources"`
	}
	if len(data) <= maxKustomizationBytes {
		_ = yaml.Unmarshal(data, &doc)
	}
	return doc.Resources
}
