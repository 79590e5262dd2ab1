package condition

import "slices"

// A State is how a cluster is in one word.
type State string

// The states, the one that needs a person most urgently first.
const (
	Blocked    State = "blocked"     // until a person acts
	Unknown    State = "unknown"     // it could not be observed
	InProgress State = "in progress" // it goes on by itself
	Ready      State = "ready"       // it is as its manifest says, and works
)

// Urgency is where a cluster of that state stands in a list of them: the smallest comes first.
func (s State) Urgency() int {
	return slices.Index([]State{Blocked, Unknown, InProgress, Ready}, s)
}

// unseen are the codes that say no more than that something could not be observed.
var unseen = []Code{ControlPlaneNoAnswer, DrainUnseen, DrainsUnseen, EtcdMemberUnknown, HealthUnknown, KubernetesSilent, LeaseUnseen}

// Unseen reports that it could not be observed, which is neither healthy nor unhealthy.
func (c Condition) Unseen() bool { return slices.Contains(unseen, c.Code) }

// Foremost is the state of a cluster that waits for all of these, with the one to show; none if it is ready.
func Foremost(waiting []Condition) (State, Condition) {
	blocked := slices.IndexFunc(waiting, func(c Condition) bool { return c.Who.Person() && !c.Unseen() })
	unknown := slices.IndexFunc(waiting, Condition.Unseen)
	switch {
	case blocked >= 0:
		return Blocked, waiting[blocked]
	case unknown >= 0:
		return Unknown, waiting[unknown]
	case len(waiting) > 0:
		return InProgress, waiting[0]
	}
	return Ready, Condition{}
}
