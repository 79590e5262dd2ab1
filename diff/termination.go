package diff

import "slices"

// A Termination is a way in which Auto Scaling ends instances by itself once a change is written. Quorate neither paces nor drains
// them. Only package diff/nodes decides which changes have one.
type Termination struct {
	// Field is the path of the field that causes it. It is empty if the whole change does.
	Field string
	// Count is the most instances that it can end, of those that the group has now. With zero it still counts for a pull request,
	// which knows nothing of the instances.
	Count int
	// Cause completes the sentence "AWS terminates nodes …".
	Cause string
}

// SpotShareField is the [Termination.Field] of a new share of Spot Instances. Its count is what AWS will replace, and no upper bound.
const SpotShareField = "mixed"

// LetsAWSTerminate reports whether Auto Scaling may end one of the present instances because of the change.
func (c Change) LetsAWSTerminate() bool {
	return slices.ContainsFunc(c.Terminations, func(t Termination) bool { return t.Count > 0 })
}

// CountSpotReplacements returns how many instances Auto Scaling replaces to meet the group's new share of Spot Instances.
func (c Change) CountSpotReplacements() int {
	for _, termination := range c.Terminations {
		if termination.Field == SpotShareField {
			return termination.Count
		}
	}
	return 0
}
