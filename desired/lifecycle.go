package desired

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// Annotations about resources that are managed outside Quorate: which ones to leave alone, and which ones to remove.
const (
	lifecycleOverrides = "lifecycle-overrides"
	removeUnmanaged    = "remove-unmanaged"

	// LifecycleAnnotation is quorate.dev/lifecycle-overrides.
	LifecycleAnnotation = annotationPrefix + lifecycleOverrides
)

// ParseLifecycleOverrides parses entries such as IAMRole=Ignore or SecurityGroup/nodes.*=Ignore, separated by commas or white
// space. It returns the valid entries, and one message for each invalid entry.
func ParseLifecycleOverrides(value string) (overrides topology.LifecycleOverrides, problems []string) {
	tasks := slices.Collect(topology.TaskNames())
	var lifecycles []string
	for _, l := range topology.Lifecycles() {
		lifecycles = append(lifecycles, string(l))
	}

	for _, entry := range splitList(value) {
		subject, lifecycle, hasLifecycle := strings.Cut(entry, "=")
		task, name, hasName := strings.Cut(subject, "/")
		switch {
		case !hasLifecycle || (hasName && name == ""):
			problems = append(problems,
				fmt.Sprintf("%q is incomplete; write TASK=LIFECYCLE or TASK/NAME=LIFECYCLE, such as IAMRole=ExistsAndWarnIfChanges", entry))
		case slices.Contains(stateStoreTasks, task):
			problems = append(problems, fmt.Sprintf("%s is a task of the state store, which Quorate must manage; remove %q", task, entry))
		case !slices.Contains(tasks, task):
			problems = append(problems, unknownValueMessage("kops task", task, tasks))
		case !slices.Contains(lifecycles, lifecycle):
			problems = append(problems, unknownValueMessage("lifecycle", lifecycle, lifecycles))
		default:
			overrides = append(overrides, topology.LifecycleOverride{
				Task:      task,
				Name:      name,
				Lifecycle: topology.Lifecycle(lifecycle),
			})
		}
	}
	return overrides, problems
}

// stateStoreTasks are the kops tasks that write to the state store: the types of kops's package fitasks.
var stateStoreTasks = []string{"Keypair", "ManagedFile", "MirrorKeystore", "MirrorSecrets", "Secret"}

// validateLifecycleOverrides checks the syntax, and rejects overrides that stop Quorate from managing the etcd volumes or the
// control plane.
func validateLifecycleOverrides(m manifest, value string) string {
	overrides, problems := ParseLifecycleOverrides(value)
	if len(overrides) == 0 && len(problems) == 0 {
		return "it is empty; write entries such as IAMRole=ExistsAndWarnIfChanges, or remove the annotation"
	}

	for _, override := range overrides {
		if override.Lifecycle.Manages() {
			continue
		}

		switch {
		case override.Task == "EBSVolume":
			problems = append(problems, fmt.Sprintf("Quorate must manage the etcd volumes to keep quorum; remove %q", override))
		case m.coversControlPlane(overrides, override):
			problems = append(problems, fmt.Sprintf("%q includes the control plane, which Quorate must manage to keep quorum; "+
				"name the worker groups instead, as in %s/nodes*=%s", override, override.Task, override.Lifecycle))
		}
	}
	return strings.Join(problems, "; ")
}

// coversControlPlane reports whether o is the entry, among all, that applies to a control-plane group's Auto Scaling group or
// launch template. The two have the same name.
func (m manifest) coversControlPlane(all topology.LifecycleOverrides, o topology.LifecycleOverride) bool {
	if o.Task != "AutoscalingGroup" && o.Task != "LaunchTemplate" {
		return false
	}
	return slices.ContainsFunc(m.groups, func(g kopsspec.InstanceGroup) bool {
		return g.Role() == kopsspec.ControlPlane && all.Find(o.Task, m.groupRef(g).Name) == o
	})
}

// splitPatterns splits a value at commas and newlines. It does not split at spaces, because quorate.dev/remove-unmanaged has
// names such as "iam-role/nodes.* inlinePolicies[old]".
func splitPatterns(value string) (patterns []string) {
	for pattern := range strings.FieldsFuncSeq(value, func(c rune) bool { return c == ',' || c == '\n' }) {
		if pattern = strings.TrimSpace(pattern); pattern != "" {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

func validateUnmanagedPatterns(_ manifest, value string) string {
	const remedy = `write "exposed", or names that quorate plan lists as unmanaged, such as security-group-rule/nodes.*`
	patterns := splitPatterns(value)
	if len(patterns) == 0 {
		return "it is empty; " + remedy
	}

	for _, pattern := range patterns {
		kind, _, hasSlash := strings.Cut(pattern, "/")
		startsWithKind := hasSlash && slices.Contains(topology.Kinds(), topology.Kind(kind))
		if pattern != "exposed" && !startsWithKind {
			return fmt.Sprintf("%q does not begin with a kind of resource; %s", pattern, remedy)
		}
	}
	return ""
}
