package edits

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
)

// A Setting names what an edit changes, such as kubelet.maxPods, without the cluster or the group. So an edit of staging and one of
// prod are of the same setting even if their groups and their values differ. It is stored.
type Setting string

// AnySetting stands for edits that are not known.
const AnySetting Setting = "*"

// groupsSetting is edited by adding or removing a group.
const groupsSetting Setting = "the instance groups"

// SettingAt returns the setting at a path in a Cluster or an InstanceGroup.
func SettingAt(path []string) Setting {
	switch {
	case len(path) == 0:
		return AnySetting
	case len(path) > 1 && path[0] == "spec":
		path = path[1:]
	case len(path) > 2 && path[1] == "annotations":
		path = path[2:]
	case len(path) > 1 && path[1] == "annotations":
		return AnySetting
	default:
		return groupsSetting
	}

	// Some fields are two ways to say one thing.
	switch path[0] {
	case "mixedInstancesPolicy":
		return "machineType"
	case "quorate.dev/refresh-image", "quorate.dev/follow-image":
		return "image"
	}
	return Setting(strings.Join(path, "."))
}

// Overlaps reports whether two settings are the same, or one is a part of the other.
func (s Setting) Overlaps(other Setting) bool {
	contains := func(a, b Setting) bool { return a == AnySetting || strings.HasPrefix(string(b)+".", string(a)+".") }
	return contains(s, other) || contains(other, s)
}

func listSettings(fields []field) (settings []Setting) {
	for _, at := range fields {
		if at.path == "" {
			settings = append(settings, Setting(at.document))
		} else {
			settings = append(settings, SettingAt(strings.Split(at.path, separator)))
		}
	}
	return Union(settings)
}

// Union returns the settings of several lists, sorted, and each once.
func Union(all ...[]Setting) []Setting {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(all...))))
}

// Between returns the settings that differ between two versions of a cluster's manifests. More workers need no proof, and are left out.
func Between(before, after desired.Cluster) []Setting {
	return listSettings(differ(read(before.WithAtLeast(after.WorkerSizes())).values, read(after).values))
}
