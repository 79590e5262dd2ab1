package desired

import (
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/desired/kopsspec"
)

// AWS names a type FAMILY.SIZE, and puts a g behind the generation of a Graviton family (Amazon EC2 Instance Types
// Guide, "Naming conventions").
var (
	typeName     = regexp.MustCompile(`^[a-z][-a-z0-9]{0,31}\.[-a-z0-9]{1,32}$`)
	gravitonName = regexp.MustCompile(`^[a-z]+[0-9]+g`)
)

// machineTypes lists machineType, and then those of the mixedInstancesPolicy.
func machineTypes(g kopsspec.InstanceGroup) []string {
	names := []string{g.Spec.MachineType}
	if p := g.Spec.MixedInstancesPolicy; p != nil {
		names = append(names, p.Instances...)
	}
	return strings.FieldsFunc(strings.Join(names, ","), func(c rune) bool { return c == ',' })
}

// isUnlisted reports whether a name could be that of a type which is newer than package instancetype's table.
func isUnlisted(name string) bool {
	_, listed := instancetype.Find(name)
	return !listed && typeName.MatchString(name)
}

// UnlistedTypes are the instance types of the manifests that only AWS can describe, sorted.
func (c Cluster) UnlistedTypes() (names []string) {
	for _, g := range c.manifest.groups {
		names = append(names, slices.DeleteFunc(machineTypes(g), func(name string) bool { return !isUnlisted(name) })...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// listedType is the first type of a group that the table has.
func listedType(g kopsspec.InstanceGroup) (instancetype.Type, bool) {
	for _, name := range machineTypes(g) {
		if t, listed := instancetype.Find(name); listed {
			return t, true
		}
	}
	return instancetype.Type{}, false
}

// architectureOf goes by the name of a type only if the table has none of the group's.
func architectureOf(g kopsspec.InstanceGroup) string {
	t, listed := listedType(g)
	if t.Runs("arm64") || !listed && slices.ContainsFunc(machineTypes(g), gravitonName.MatchString) {
		return "arm64"
	}
	return "x86_64"
}

// placeholderTypes describe the unlisted types for a sketch, so that kops finds no fault with them: each resembles the
// other types of its group, and runs any image.
func (m manifest) placeholderTypes() map[string]instancetype.Type {
	types := map[string]instancetype.Type{}
	for _, g := range m.groups {
		for _, name := range slices.DeleteFunc(machineTypes(g), func(name string) bool { return !isUnlisted(name) }) {
			t, listed := listedType(g)
			if _, described := types[name]; described && !listed {
				continue
			}
			t.Name, t.Architectures = name, []string{architectureOf(g), "arm64", "x86_64"} // kops picks a default image by the first
			types[name] = t
		}
	}
	return types
}

// machineTypeRule only warns: AWS adds types every month, and a plan asks it.
func machineTypeRule(m manifest, r *report) {
	check := func(g kopsspec.InstanceGroup, path, names string) {
		for name := range strings.SplitSeq(names, ",") {
			if isUnlisted(name) {
				r.warnf(g.Source, path, "%s", strings.TrimSuffix(`instance type "`+name+`" is not in Quorate's list, so a plan asks AWS about it; `+suggestType(name), "; "))
			}
		}
	}
	for _, g := range m.groups {
		check(g, "spec.machineType", g.Spec.MachineType)
		if p := g.Spec.MixedInstancesPolicy; p != nil {
			for i, names := range p.Instances {
				check(g, item("spec.mixedInstancesPolicy.instances", i), names)
			}
		}
	}
}

// suggestType is empty if no listed type has a similar name.
func suggestType(name string) string {
	var listed []string
	for t := range instancetype.All() {
		listed = append(listed, t.Name)
	}
	if nearest, ok := kopsspec.Nearest(name, slices.Values(listed)); ok {
		return `did you mean "` + nearest + `"?`
	}
	return ""
}

// guessArchitecture takes a group's image to fit its instance types. If another group has the same image and other types, one of
// them is wrong, and the image's name or else the first group decides which.
func (m manifest) guessArchitecture(g kopsspec.InstanceGroup) string {
	var all []string
	for _, other := range m.groups {
		if _, listed := listedType(other); listed && other.Spec.Image == g.Spec.Image && !slices.Contains(all, architectureOf(other)) {
			all = append(all, architectureOf(other))
		}
	}
	switch image := g.Spec.Image; {
	case len(all) < 2:
		return architectureOf(g)
	case strings.Contains(image, "arm64") || strings.Contains(image, "aarch64"):
		return "arm64"
	case strings.Contains(image, "amd64") || strings.Contains(image, "x86_64"):
		return "x86_64"
	}
	return all[0]
}
