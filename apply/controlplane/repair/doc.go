// Package repair answers: what is wrong with this group of instances, and what is to be done about it now?
//
// Start with [Node.Judge] for control-plane groups, and [Workers.Judge] for the others. Both are pure functions from
// facts to one [Advice]: the first rule of a table that has something to say decides. AWS repairs most faults itself,
// so a group first gets time. Then comes the smallest remedy that can help: a volume is detached from a dead instance,
// an instance is ended so that its group makes another, or a roll is halted and its group goes back to the template
// version that worked. Each is tried once, or a few times. Then an operator must act.
//
// No control-plane instance is ended on the word of one witness; see [Condemned]. Whether it may go now is not decided
// here: apply/controlplane asks the gate first. What was done is written on the group as a [Mark], so that a service
// that was killed goes on from there.
package repair

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

const (
	// DetachAfter is how long an instance waits for a volume before a dead instance is told to give it up:
	// AWS takes seconds, and a minute or two on a bad day.
	DetachAfter = 5 * time.Minute
	// ForceAfter is when it is not asked any more.
	ForceAfter = 10 * time.Minute
	// forgotten is how long AWS shows an instance after its end; see the EC2 guide on terminating.
	forgotten = time.Hour
	// endings is how many workers of a group are ended in a row before an operator must act.
	endings = 3
)

// A Verb is what is done about a group.
type Verb string

// The verbs.
const (
	// Wait does nothing: AWS repairs it, or a person does; the reason says who.
	Wait Verb = "wait"
	// Detach asks EC2 to take a volume from a dead instance, and ForceDetach does not ask.
	Detach      Verb = "detach"
	ForceDetach Verb = "detach by force"
	// End ends an instance through its group, which makes another.
	End Verb = "end"
	// Notice writes down since when an instance is away.
	Notice Verb = "notice"
	// Halt stops the roll of the whole cluster, and StepBack lets the group make instances from the
	// template version that worked before.
	Halt     Verb = "halt"
	StepBack Verb = "step back"
	// Return takes the instances of a group of workers back to the version of their group.
	Return Verb = "return"
	// Restore gives a group the boot files of the template version that it is pinned to.
	Restore Verb = "restore"
	// Forget takes the marks off a group that is whole again.
	Forget Verb = "forget"
)

// An Advice is what to do about one group now. The zero one is: nothing is wrong.
type Advice struct {
	Verb  Verb
	Group topology.Ref
	// Volume and Instance are the AWS ids of what is acted upon.
	Volume, Instance string
	// Doubt is set if it is unknown whether the instance is broken.
	Doubt bool
	// Attached is when the volume was attached to the instance.
	Attached time.Time
	// Reason tells what is wrong, what is done about it, and who can unblock it.
	Reason condition.Condition
}

// Nothing reports that there is nothing to say.
func (a Advice) Nothing() bool { return a.Verb == "" }
