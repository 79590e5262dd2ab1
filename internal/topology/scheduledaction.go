package topology

// A ScheduledAction resizes an Auto Scaling group at certain times. It belongs to the cluster's operators, so it is not a
// [Resource]: Quorate only reads it.
type ScheduledAction struct {
	Name string
	// Min and Max are the sizes that the action sets, or nil for a size that it leaves alone.
	Min *int
	Max *int
	// RunsOnce is set if the action does not recur. AWS deletes such an action after it has run.
	RunsOnce bool
}
