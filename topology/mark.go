package topology

import "slices"

// Tags by which the service remembers what it did. They are no part of a topology: no manifest wants them, and no plan misses
// them. The first four are on Auto Scaling groups while a roll or a repair is in progress, and are not passed on to
// instances; apply/controlplane/repair writes and reads their values.
const (
	// TagHalted is on a group whose roll halted that of the whole cluster.
	TagHalted = "quorate.dev/halted"
	// TagRolledFrom is on a group that rolls, until the new template has proved itself on it.
	TagRolledFrom = "quorate.dev/rolled-from"
	// TagEnded is on a group of which an instance was ended because it did not recover.
	TagEnded = "quorate.dev/ended"
	// TagUnhealthy is on a group whose instance is away although it had been back before.
	TagUnhealthy = "quorate.dev/unhealthy"
	// TagSuspended is on a group whose Launch process Quorate has suspended for a scale-down; apply/node writes it.
	TagSuspended = "quorate.dev/suspended"
	// TagApplied is on the cluster's security groups once a service has fully applied the cluster. It proves that when the state
	// store is lost. kops minds tags of others on Auto Scaling groups, but not on these.
	TagApplied = "quorate.dev/applied"
)

// MarkTags are all of them that tell of repairs and rolls, sorted.
var MarkTags = []string{TagEnded, TagHalted, TagRolledFrom, TagUnhealthy}

// IsMark reports whether a tag is one by which the service remembers something.
func IsMark(key string) bool {
	return key == TagApplied || key == TagSuspended || slices.Contains(MarkTags, key)
}
