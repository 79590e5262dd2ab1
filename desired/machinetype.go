package desired

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/instancetype"
)

// AWS names an instance type FAMILY.SIZE. A Graviton family has a g after its generation number, as in m7g (Amazon EC2 Instance
// Types Guide, "Naming conventions").
var (
	instanceTypeSyntax = regexp.MustCompile(`^[a-z][-a-z0-9]{0,31}\.[-a-z0-9]{1,32}$`)
	gravitonName       = regexp.MustCompile(`^[a-z]+[0-9]+g`)
)

// machineTypes returns the instance types of a group: those of spec.machineType, then those of its mixedInstancesPolicy.
func machineTypes(g kopsspec.InstanceGroup) []string {
	names := []string{g.Spec.MachineType}
	if p := g.Spec.MixedInstancesPolicy; p != nil {
		names = append(names, p.Instances...)
	}
	return strings.FieldsFunc(strings.Join(names, ","), func(c rune) bool { return c == ',' })
}

// isUnlistedType reports whether name is well-formed but missing from package instancetype's table. It may be a type that is
// newer than the table.
func isUnlistedType(name string) bool {
	_, listed := instancetype.Find(name)
	return !listed && instanceTypeSyntax.MatchString(name)
}

// unlistedTypesOf returns the instance types of a group that the built-in table lacks.
func unlistedTypesOf(g kopsspec.InstanceGroup) []string {
	return slices.DeleteFunc(machineTypes(g), func(name string) bool { return !isUnlistedType(name) })
}

// UnlistedTypes returns the instance types in the manifests that the built-in table lacks, sorted. Only AWS can describe them.
func (c Cluster) UnlistedTypes() (names []string) {
	for _, g := range c.manifest.groups {
		names = append(names, unlistedTypesOf(g)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// firstListedType returns the first of a group's instance types that is in the built-in table.
func firstListedType(g kopsspec.InstanceGroup) (instancetype.Type, bool) {
	for _, name := range machineTypes(g) {
		if t, listed := instancetype.Find(name); listed {
			return t, true
		}
	}
	return instancetype.Type{}, false
}

// architectureOf returns the architecture of a group's instance types: arm64 or x86_64. If the built-in table has none of the
// types, it guesses from their names.
func architectureOf(g kopsspec.InstanceGroup) string {
	var isARM bool
	if instanceType, listed := firstListedType(g); listed {
		isARM = instanceType.SupportsArchitecture("arm64")
	} else {
		isARM = slices.ContainsFunc(machineTypes(g), gravitonName.MatchString)
	}

	if isARM {
		return "arm64"
	}
	return "x86_64"
}

// placeholderTypes makes up a description of each unlisted instance type so that kops accepts it when it runs without access to
// AWS. The description copies a listed type of the same group, and supports every architecture.
func (m manifest) placeholderTypes() map[string]instancetype.Type {
	types := map[string]instancetype.Type{}
	for _, group := range m.groups {
		for _, name := range unlistedTypesOf(group) {
			// Without a listed type the description is blank, and must not replace another group's.
			placeholder, listed := firstListedType(group)
			if _, described := types[name]; described && !listed {
				continue
			}

			placeholder.Name = name
			placeholder.Architectures = []string{architectureOf(group), "arm64", "x86_64"} // kops picks a default image by the first
			types[name] = placeholder
		}
	}
	return types
}

// machineTypeRule warns about unlisted instance types. They are not errors, because AWS adds types every month, and Quorate asks
// AWS about them when it plans changes.
func machineTypeRule(m manifest, r *report) {
	check := func(group kopsspec.InstanceGroup, path, names string) {
		for name := range strings.SplitSeq(names, ",") {
			if !isUnlistedType(name) {
				continue
			}

			message := fmt.Sprintf("instance type %q is not in Quorate's list, so a plan asks AWS about it", name)
			if suggestion := suggestType(name); suggestion != "" {
				message += "; " + suggestion
			}
			r.warnf(group.Source, path, "%s", message)
		}
	}

	for _, group := range m.groups {
		check(group, "spec.machineType", group.Spec.MachineType)
		if policy := group.Spec.MixedInstancesPolicy; policy != nil {
			for i, names := range policy.Instances {
				check(group, itemPath("spec.mixedInstancesPolicy.instances", i), names)
			}
		}
	}
}

// suggestType returns a "did you mean" hint with the closest listed instance type, or "" if none is similar.
func suggestType(name string) string {
	var listed []string
	for t := range instancetype.All() {
		listed = append(listed, t.Name)
	}
	if nearest, ok := kopsspec.SuggestName(name, slices.Values(listed)); ok {
		return `did you mean "` + nearest + `"?`
	}
	return ""
}

// guessArchitecture guesses the architecture of a group's image, without asking AWS. Normally it is that of the group's
// instance types. If groups of different architectures share the image, one of them is wrong. The guess then follows the
// image's name, or else the first of those groups.
func (m manifest) guessArchitecture(g kopsspec.InstanceGroup) string {
	var architectures []string
	for _, other := range m.groups {
		_, listed := firstListedType(other)
		if !listed || other.Spec.Image != g.Spec.Image {
			continue
		}
		if architecture := architectureOf(other); !slices.Contains(architectures, architecture) {
			architectures = append(architectures, architecture)
		}
	}

	switch image := g.Spec.Image; {
	case len(architectures) < 2:
		return architectureOf(g)
	case strings.Contains(image, "arm64") || strings.Contains(image, "aarch64"):
		return "arm64"
	case strings.Contains(image, "amd64") || strings.Contains(image, "x86_64"):
		return "x86_64"
	}
	return architectures[0]
}
