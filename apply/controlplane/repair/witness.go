package repair

import (
	"slices"

	"github.com/quorate/quorate/condition"
)

// A Witness is one kind of observer of a node, and what it says of its instance. They check different things, and
// come to the instance by different ways; only the members of etcd are asked over our own.
type Witness struct {
	Name string // "etcd", "load balancer"
	Says Word
	// Why is a sentence; also of a witness that could not be asked.
	Why string
}

// Word is what a witness says. A witness that was not asked, or does not know, says nothing.
type Word int

// The words.
const (
	Unknown Word = iota
	Healthy
	Unhealthy
)

// Condemned reports whether an instance may be ended for being broken: two witnesses say that it is, and none says that
// it is well. All else is neither healthy nor unhealthy, and waits.
func Condemned(all []Witness) bool {
	return Failing(all) && !slices.ContainsFunc(all, func(w Witness) bool { return w.Says == Healthy })
}

// Failing reports that two witnesses are against an instance, whatever the others say. That is enough against a new template:
// with a wrong flag of the API server, etcd is healthy on a node that serves no client.
func Failing(all []Witness) bool {
	against := 0
	for _, w := range all {
		if w.Says == Unhealthy {
			against++
		}
	}
	return against > 1
}

// unseen leaves an instance alone whose only fault is that it cannot be observed: that says nothing against it.
func (n Node) unseen() Advice {
	known := func(c condition.Condition) bool { return !c.Unseen() }
	against := func(w Witness) bool { return w.Says == Unhealthy }
	instance := n.instance()
	timed := n.Marks.Unhealthy.Instance == instance.ID && !n.Marks.Unhealthy.Doubt // the next row stops that clock
	if timed || slices.ContainsFunc(n.Missing, known) || slices.ContainsFunc(n.Witnesses, against) {
		return Advice{}
	}
	return Advice{Verb: Wait, Instance: instance.ID, Reason: condition.Of(condition.ControlPlaneNoAnswer, "why", n.Missing[0])}
}

// doubtful leaves an instance alone whose time is over, and which is not known to be broken: our own way to it
// may be cut.
func (n Node) doubtful() Advice {
	if Condemned(n.Witnesses) {
		return Advice{}
	}
	instance := n.instance()
	reason := condition.Of(condition.NodeInDoubt, "what", n.away(instance), "doubt", doubt(n.Witnesses))
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.Begun(n.since(instance))}
}

// doubt is what speaks for an instance, or that too little speaks against it.
func doubt(all []Witness) string {
	unknown := ""
	for _, w := range all {
		switch {
		case w.Says == Healthy:
			return "but " + w.Why
		case w.Says == Unknown && w.Why != "" && unknown == "":
			unknown = " (" + w.Why + ")"
		}
	}
	return "no other check confirms it" + unknown
}
