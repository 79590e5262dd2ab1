package condition

// A PauseSource is what has paused a cluster. Each is ended in its own way, and the other way does nothing.
type PauseSource int

// The values of [PauseSource].
const (
	// PausedByAnnotation is the zero value, because manifests that have only been parsed know of no other pause.
	PausedByAnnotation PauseSource = iota
	// PausedByOperator is for quorate pause, the UI's button and a comment.
	PausedByOperator
	PausedByBoth
)

// Remedy returns how to end the pause of a cluster.
func (s PauseSource) Remedy(cluster string) string {
	const removeAnnotation = "remove quorate.dev/paused from the Cluster in Git"
	resume := "run quorate resume " + cluster

	switch s {
	case PausedByOperator:
		return resume
	case PausedByBoth:
		return resume + ", and " + removeAnnotation
	default:
		return removeAnnotation
	}
}

// Advise returns a copy of a condition about a pause, with the remedy for this source.
func (s PauseSource) Advise(c Condition, cluster string) Condition {
	c.JudgedRemedy = s.Remedy(cluster)
	return c
}
