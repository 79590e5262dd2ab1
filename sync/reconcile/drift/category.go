package drift

import (
	"slices"
	"strings"
)

// A category classifies findings by the kind of API call that can cause them.
type category string

const (
	tagChanged       category = "tag"
	fieldChanged     category = "field"
	resourceMissing  category = "loss"  // the resource is missing
	resourceUnwanted category = "guest" // the resource exists, but is not desired
)

func categoryOf(f Finding) category {
	switch {
	case strings.HasPrefix(f.Path, "tags["):
		return tagChanged
	case f.Path != "":
		return fieldChanged
	case f.Have == Missing:
		return resourceMissing
	}
	return resourceUnwanted
}

// deletePrefixes and createPrefixes are the name prefixes of the AWS calls that delete and create resources.
var (
	deletePrefixes = []string{"Delete", "Revoke", "Remove", "Release", "Terminate"}
	createPrefixes = []string{"Create", "Authorize", "Put", "Import", "Allocate", "Run"}
)

// routineCalls are calls that autoscalers, controllers and AWS make constantly, and that change nothing that a plan compares.
var routineCalls = []string{
	"SetDesiredCapacity", "TerminateInstanceInAutoScalingGroup", "SetInstanceProtection", "SetInstanceHealth", "CompleteLifecycleAction",
	"RecordLifecycleActionHeartbeat", "RegisterTargets", "DeregisterTargets", "AttachVolume", "DetachVolume", "CreateSnapshot",
	"RunInstances", "TerminateInstances", "SharedSnapshotVolumeCreated",
}

// canBeCausedBy reports whether the named API call can cause a finding of this category.
func (c category) canBeCausedBy(call string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(call, prefix) }
	isTagCall := strings.Contains(call, "Tag")
	switch c {
	case tagChanged:
		return isTagCall
	case resourceMissing:
		return !isTagCall && slices.ContainsFunc(deletePrefixes, hasPrefix)
	case resourceUnwanted:
		return !isTagCall && slices.ContainsFunc(createPrefixes, hasPrefix)
	default:
		return !isTagCall && !slices.Contains(routineCalls, call)
	}
}
