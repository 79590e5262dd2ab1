package groupstatus

import (
	"fmt"
)

// A Surge is the value of [topology.TagSurge]: by how much a rollout has raised the sizes of a group. It is written before
// the sizes, so it only sets limits. What the group has left of its surge follows from its desired capacity.
type Surge struct {
	// Size is the desired capacity without the surge, and Count the number of instances that were added to it.
	Size, Count int
	// Max is the maximum size without the surge.
	Max int
}

const surgeFormat = "size=%d count=%d max=%d"

// String returns the tag value, such as "size=4 count=1 max=4".
func (s Surge) String() string {
	return fmt.Sprintf(surgeFormat, s.Size, s.Count, s.Max)
}

// parseSurge returns zero if the value is missing or malformed.
func parseSurge(value string) Surge {
	var s Surge
	if _, err := fmt.Sscanf(value, surgeFormat, &s.Size, &s.Count, &s.Max); err != nil {
		return Surge{}
	}
	return s
}

// IsSet reports whether the group has the tag. Its count is zero once the rollout has used the surge up.
func (s Surge) IsSet() bool { return s != Surge{} }

// Remaining returns how much of a group's desired capacity is surge. Whoever lowers that capacity, or raises the minimum size, uses
// up the surge first.
func (s Surge) Remaining(minSize, desired int) int {
	return max(0, min(s.Count, desired-max(s.Size, minSize)))
}

// RestoredMax returns the maximum size that a group has without the surge. A value that the surge cannot explain is kept.
func (s Surge) RestoredMax(current int) int {
	if current > s.Max && current <= s.Size+s.Count {
		return s.Max
	}
	return current
}
