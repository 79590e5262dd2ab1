package topology

import "fmt"

// A Swap is the value of [TagSwap]: what a group is owed while one of its instances makes room for a detached one.
type Swap struct {
	// Spare is the ID of the detached instance.
	Spare string
	// Min and Desired are the group's minimum size and desired capacity before the swap.
	Min, Desired int32
}

const swapFormat = "instance=%s min=%d desired=%d"

// String returns the tag value, such as "instance=i-0abc min=2 desired=2".
func (s Swap) String() string { return fmt.Sprintf(swapFormat, s.Spare, s.Min, s.Desired) }

// ParseSwap parses what [Swap.String] wrote. It returns false for any other value.
func ParseSwap(value string) (Swap, bool) {
	var s Swap
	if _, err := fmt.Sscanf(value, swapFormat, &s.Spare, &s.Min, &s.Desired); err != nil {
		return Swap{}, false
	}
	return s, true
}

// LowersMin reports whether the group is at its minimum size, so that the swap must lower that by one.
func (s Swap) LowersMin() bool { return s.Min > 0 && s.Desired <= s.Min }

// RestoredMin returns the minimum size that a group has without the swap. A value that someone else has set is kept.
func (s Swap) RestoredMin(current int32) int32 {
	if s.LowersMin() && current == s.Min-1 {
		return s.Min
	}
	return current
}
