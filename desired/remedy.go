package desired

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/instancetype"
)

// Remedy returns advice on fixing a field of an instance group that kops has rejected, for cases where kops's own message gives
// none. path is the field's YAML path. It returns "" if there is nothing to add.
func (c Cluster) Remedy(group, path string) string {
	spec := c.manifest.findGroup(group).Spec
	if path == "spec.machineType" {
		return instanceTypeRemedy(strings.Split(spec.MachineType, ",")...)
	}

	if policy := spec.MixedInstancesPolicy; policy != nil {
		for i, name := range policy.Instances {
			if path == itemPath("spec.mixedInstancesPolicy.instances", i) {
				return instanceTypeRemedy(name)
			}
		}
	}

	for i, name := range spec.Subnets {
		if path == itemPath("spec.subnets", i) {
			return c.manifest.subnetRemedy(name)
		}
	}
	return ""
}

// subnetRemedy lists the cluster's subnets if name is not one of them. It returns "" otherwise.
func (m manifest) subnetRemedy(name string) string {
	var names []string
	for _, subnet := range m.Spec.Subnets {
		names = append(names, subnet.Name)
	}

	if len(names) == 0 || slices.Contains(names, name) {
		return ""
	}
	return "name a subnet of the cluster: " + strings.Join(names, ", ")
}

// instanceTypeRemedy returns advice for the first name that is not a known instance type, or "" if all are known.
func instanceTypeRemedy(names ...string) string {
	for _, name := range names {
		if _, ok := instancetype.Find(name); !ok && name != "" {
			return cmp.Or(suggestType(name), "write an EC2 instance type such as m5.large")
		}
	}
	return ""
}
