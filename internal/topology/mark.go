package topology

import "slices"

// Marks are tags in which Quorate records its own progress. They are ignored when AWS is compared with the manifests. The first
// five are set on Auto Scaling groups while Quorate replaces outdated instances (a rollout) or broken ones (a repair), and are
// not propagated to instances. Their values are key=value pairs, starting with a time. Only internal/groupstatus parses them.
const (
	// TagHalted is set on the group whose rolling update failed, which stops the rollout for the whole cluster.
	TagHalted = "quorate.dev/halted"
	// TagRolledFrom records the launch template version that a rollback would copy, until the new one is proven to work.
	TagRolledFrom = "quorate.dev/rolled-from"
	// TagTerminated is set on a group after Quorate has terminated one of its instances for failing to recover.
	TagTerminated = "quorate.dev/ended"
	// TagUnhealthy is set on a group whose instance was ready earlier and has become unhealthy.
	TagUnhealthy = "quorate.dev/unhealthy"
	// TagLimits is set by apply/backstop on a group while its nodes are replaced, and while a limit forbids that. It shows an attempt
	// that keeps the launch template, in case the record in the state store is lost.
	TagLimits = "quorate.dev/limits"
	// TagSuspended is set by apply/node on a group whose Launch process Quorate has suspended for a scale-down.
	TagSuspended = "quorate.dev/suspended"
	// TagSurge is set by apply/node on a group whose sizes a rollout has raised. Its value is a groupstatus.Surge.
	TagSurge = "quorate.dev/surge"
	// TagApplied is set on the cluster's security groups once Quorate has first made AWS match the manifests in full, so that
	// this fact survives the loss of the state store. kops ignores unknown tags on security groups, but not on Auto Scaling
	// groups.
	TagApplied = "quorate.dev/applied"
)

// MarkTags lists the marks that record rollouts and repairs, sorted.
var MarkTags = []string{TagTerminated, TagHalted, TagRolledFrom, TagUnhealthy}

// GroupMarkTags lists all marks that a group can have. They count towards AWS's limit on its tags.
var GroupMarkTags = append([]string{TagLimits, TagSuspended, TagSurge}, MarkTags...)

// IsMarkTag reports whether key is one of the tags in which Quorate records its own progress.
func IsMarkTag(key string) bool {
	return key == TagApplied || slices.Contains(GroupMarkTags, key)
}
