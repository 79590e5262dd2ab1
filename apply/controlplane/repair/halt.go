package repair

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// halt stops the roll: an instance of the new template did not become ready.
func (g Group) halt(instance Instance, where string, since time.Time, because string) Advice {
	reason := condition.Of(condition.RollHalts, "where", where, "limit", g.limit(), "version", instance.Version, "image", g.image(instance.Image), "why", because)
	return Advice{Verb: Halt, Instance: instance.ID, Reason: reason.Begun(since)}
}

func (g Group) image(id string) string {
	if id == "" {
		return ""
	}
	return " (image " + id + ")"
}

// HaltMark is what is written down before anything else is done about a halt.
func (g Group) HaltMark(a Advice, image string) Mark {
	return g.withoutRollback(Mark{At: g.Now, Instance: a.Instance, Version: g.Pinned, Good: g.Marks.From.Version, Image: image})
}

// EndMark is written before an instance is ended, so that its successor is not ended too.
func (g Group) EndMark(instance string) Mark {
	count := g.Marks.Ended.Count
	if g.Marks.Ended.Instance != instance {
		count++
	}
	return Mark{Digest: g.Digest, At: g.Now, Instance: instance, Count: count}
}

// stepsBack brings a group that halted to the template version that worked before: first the group,
// then its instance, unless it became ready late. That one votes, and terminating it would gain nothing.
func (n Node) stepsBack() Advice {
	if !n.Marks.Halt.Set() || n.Marks.Halt.Good == "" {
		return Advice{}
	}
	if n.Pinned != n.Marks.Halt.Good {
		return n.Group.stepBack(n.Zone)
	}
	instance := n.instance()
	if len(n.Instances) != 1 || instance.Version == n.Pinned || !n.FailedValidation() && (len(n.Missing) == 0 || !Failing(n.Witnesses)) {
		return Advice{}
	}
	reason := condition.Of(condition.InstanceStepsBack, "story", n.Group.describeHalt(n.Zone), "instance", instance.ID, "group", n.Ref, "version", n.Pinned)
	return Advice{Verb: End, Instance: instance.ID, Reason: reason.Begun(n.Marks.Halt.At)}
}

// FailedValidation reports that the group has halted because of nodes, pods or checks, and that its new instances must go.
func (g Group) FailedValidation() bool { return g.Marks.Halt.Set() && g.Health.RollsBack }

func (g Group) stepBack(where string) Advice {
	reason := condition.Of(condition.GroupStepsBack, "story", g.describeHalt(where), "group", g.Ref, "version", g.Marks.Halt.Good)
	return Advice{Verb: StepBack, Reason: reason.Begun(g.Marks.Halt.At)}
}

// halted is what is left to say when nothing more is to be done about a group that halted.
func (n Node) halted() Advice {
	if !n.Marks.Halt.Set() {
		return Advice{}
	}
	instance := n.instance()
	good := n.Marks.Halt.Good
	switch {
	case good == "":
		return n.Group.haltAdvice(n.Zone, n.andOthers("it stays on that version, because there is none to roll back to"))
	case len(n.Missing) > 0 && (instance.Version == good || instance.ID == "" || n.Now.Sub(instance.Launched) < n.Limit):
		a := n.Group.haltAdvice(n.Zone, fmt.Sprintf("it rolls back to version %s: %s", good, n.Missing[0]))
		if n.Now.Sub(instance.Launched) < n.Limit || instance.ID == "" {
			a.Reason.Who = condition.AWS
		}
		return a
	case len(n.Missing) > 0:
		return n.Group.haltAdvice(n.Zone, fmt.Sprintf("it stays on that version until a second health check fails: %s", n.Missing[0]))
	}
	state := "it recovered later, and stays on that version"
	if instance.Version == good {
		state = "the group runs version " + good + " again"
	}
	return n.Group.haltAdvice(n.Zone, n.andOthers(state))
}

func (n Node) andOthers(state string) string {
	return strings.Join(append([]string{state}, n.Others...), ", ")
}

// haltAdvice is the advice for a roll that only an author can resume.
func (g Group) haltAdvice(where, state string) Advice {
	details := condition.Long{Whole: "; " + state + "; no other instance is replaced"}
	reason := condition.Of(condition.RollHalted, "story", g.describeHalt(where), "state", details, "confirm", g.RetryID)
	return Advice{Verb: Wait, Reason: g.withFixForward(reason).Begun(g.Marks.Halt.At)}
}

// describeHalt says why the roll halted. A commit status has room only for the cause.
func (g Group) describeHalt(where string) any {
	h := g.Marks.Halt
	story := fmt.Sprintf("halted: %s did not recover within %s with template version %s%s", where, printable.Duration(g.limit()), h.Version, g.image(h.Image))
	if cause := g.Health.HaltCause; cause.Whole != "" {
		return condition.Long{Whole: story + ": " + cause.Whole, Short: "halted: " + cause.Short}
	}
	return story
}
