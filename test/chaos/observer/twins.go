package observer

import (
	"slices"

	"github.com/quorate/quorate/sim/awssim"
)

// uniqueTypes are the resource types of which kops creates one per name.
var uniqueTypes = []string{
	"vpc", "subnet", "dhcp-options", "internet-gateway", "route-table", "elastic-ip", "natgateway", "security-group", "volume",
	"launch-template", "load-balancer", "target-group", "auto-scaling-group", "iam-role", "iam-instance-profile",
}

// irreplaceableTypes are the resource types that hold unique state. A second resource with the same name is a violation even if
// the first no longer exists.
var irreplaceableTypes = []string{"vpc", "volume"}

// findDuplicates reports resources of the cluster that exist twice, and irreplaceable ones that were created again.
func (w *Watch) findDuplicates() {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := map[string]bool{}
	for _, item := range w.Region.Inventory() {
		if !w.owns(item) {
			continue
		}
		name := item.Type + "/" + item.Tags["Name"]
		first, known := w.firstIDs[name]
		recreated := known && first != item.ID && slices.Contains(irreplaceableTypes, item.Type)
		if !known {
			w.firstIDs[name] = item.ID
		}
		if (seen[name] || recreated) && !w.duplicates[name] {
			w.duplicates[name] = true
			w.addFindingLocked(DuplicateResource, "%s was made again", name)
		}
		seen[name] = true
	}
}

func (w *Watch) owns(item awssim.Item) bool {
	return item.Tags["KubernetesCluster"] == w.Cluster && item.Tags["Name"] != "" && slices.Contains(uniqueTypes, item.Type)
}
