package desired

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/instancetype"
)

// Remedy returns advice on fixing a field of an instance group that kops has rejected, for cases where kops's own message gives
// none. path is the field's YAML path. It returns "" if there is nothing to add.
func (c Cluster) Remedy(group, path string) string {
	g := c.manifest.findGroup(group)
	switch {
	case path == "spec.machineType":
		return instanceTypeRemedy(strings.Split(g.Spec.MachineType, ",")...)
	case strings.HasPrefix(path, "spec.mixedInstancesPolicy.instances") && g.Spec.MixedInstancesPolicy != nil:
		for i, name := range g.Spec.MixedInstancesPolicy.Instances {
			if path == itemPath("spec.mixedInstancesPolicy.instances", i) {
				return instanceTypeRemedy(name)
			}
		}
	case strings.HasPrefix(path, "spec.subnets["):
		var names []string
		for _, s := range c.manifest.Spec.Subnets {
			names = append(names, s.Name)
		}
		for i, name := range g.Spec.Subnets {
			if path == itemPath("spec.subnets", i) && !slices.Contains(names, name) && len(names) > 0 {
				return "name a subnet of the cluster: " + strings.Join(names, ", ")
			}
		}
	}
	return ""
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
