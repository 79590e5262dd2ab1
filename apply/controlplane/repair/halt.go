package repair

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// haltRollout returns the advice to halt (stop) the cluster's rollout, because the instance of the new launch template did not
// become healthy.
func (g Group) haltRollout(instance Instance, where string, since time.Time, because string) Advice {
	reason := condition.Of(condition.RollHalts, "where", where, "limit", g.readyLimit(), "version", instance.Version, "image", formatImageID(instance.Image), "why", because)
	return Advice{Verb: Halt, Instance: instance.ID, Reason: reason.WithSince(since)}
}

// formatImageID returns " (image ID)", or "" if the ID is unknown.
func formatImageID(id string) string {
	if id == "" {
		return ""
	}
	return " (image " + id + ")"
}

// HaltMark returns the mark, the value of a tag on the group, that records a halt. It is written before anything is rolled back.
func (g Group) HaltMark(a Advice, image string) Mark {
	return g.withoutRollback(Mark{At: g.Now, Instance: a.Instance, Version: g.Pinned, LastGoodVersion: g.Marks.RolledFrom.Version, Image: image})
}

// TerminationMark returns the mark to write before an instance is terminated. It keeps the replacement from being terminated in turn.
func (g Group) TerminationMark(instance string) Mark {
	count := g.Marks.Terminated.Count
	if g.Marks.Terminated.Instance != instance {
		count++
	}
	return Mark{Digest: g.Digest, At: g.Now, Instance: instance, Count: count}
}

// rollBackIfHalted rolls a halted group back to the last launch template version that worked. It first sets (pins) the group to
// that version, and then terminates the failed instance. An instance that became ready late is kept: it votes, and terminating it
// would gain nothing.
func (n Node) rollBackIfHalted() Advice {
	if !n.Marks.Halt.IsSet() || n.Marks.Halt.LastGoodVersion == "" {
		return Advice{}
	}
	if n.Pinned != n.Marks.Halt.LastGoodVersion {
		return n.Group.rollBackGroup(n.Zone)
	}
	instance := n.onlyInstance()
	if len(n.Instances) != 1 || instance.Version == n.Pinned {
		return Advice{}
	}
	isFailing := len(n.Problems) > 0 && HasTwoFailedChecks(n.HealthChecks)
	if !n.FailedValidation() && !isFailing {
		return Advice{}
	}
	reason := condition.Of(condition.GroupStepsBack, "story", n.Group.describeHalt(n.Zone), "group", n.Ref, "version", n.Pinned)
	reason = reason.Suffix(": instance " + instance.ID + " is terminated and replaced")
	return Advice{Verb: Terminate, Instance: instance.ID, Reason: reason.WithSince(n.Marks.Halt.At)}
}

// FailedValidation reports whether the group halted because of unhealthy nodes, pods or checks, so that its new instances must
// be replaced.
func (g Group) FailedValidation() bool { return g.Marks.Halt.IsSet() && g.Health.RollsBack }

// rollBackGroup returns the advice to pin the group to the last launch template version that worked.
func (g Group) rollBackGroup(where string) Advice {
	reason := condition.Of(condition.GroupStepsBack, "story", g.describeHalt(where), "group", g.Ref, "version", g.Marks.Halt.LastGoodVersion)
	return Advice{Verb: RollBackGroup, Reason: reason.WithSince(g.Marks.Halt.At)}
}

// reportHalt describes the state of a halted group for which there is no action to take now.
func (n Node) reportHalt() Advice {
	if !n.Marks.Halt.IsSet() {
		return Advice{}
	}
	instance := n.onlyInstance()
	good := n.Marks.Halt.LastGoodVersion
	isStarting := instance.ID == "" || n.Now.Sub(instance.Launched) < n.ReadyWithin
	switch {
	case good == "":
		return n.Group.waitWhileHalted(n.Zone, n.withOtherVersions("it stays on that version, because there is none to roll back to"))
	case len(n.Problems) > 0 && (instance.Version == good || isStarting):
		a := n.Group.waitWhileHalted(n.Zone, fmt.Sprintf("it rolls back to version %s: %s", good, n.Problems[0]))
		if isStarting {
			a.Reason.Who = condition.AWS
		}
		return a
	case len(n.Problems) > 0:
		return n.Group.waitWhileHalted(n.Zone, fmt.Sprintf("it stays on that version until a second health check fails: %s", n.Problems[0]))
	}
	state := "it recovered later, and stays on that version"
	if instance.Version == good {
		state = "the group runs version " + good + " again"
	}
	return n.Group.waitWhileHalted(n.Zone, n.withOtherVersions(state))
}

// withOtherVersions appends to state which versions the other control-plane nodes run.
func (n Node) withOtherVersions(state string) string {
	return strings.Join(append([]string{state}, n.OtherVersions...), ", ")
}

// waitWhileHalted returns the advice to wait for a halted rollout, which only an author can resume.
func (g Group) waitWhileHalted(where, state string) Advice {
	details := condition.Long{Whole: "; " + state + "; no other instance is replaced"}
	reason := condition.Of(condition.RollHalted, "story", g.describeHalt(where), "state", details, "confirm", g.RetryID)
	return Advice{Verb: Wait, Reason: g.withFixForward(reason).WithSince(g.Marks.Halt.At)}
}

// describeHalt says why the rollout halted. It returns a string, or a [condition.Long] if the cause is an unhealthy node, pod or
// check in Kubernetes. The short form has only that cause, to fit into a commit status.
func (g Group) describeHalt(where string) any {
	h := g.Marks.Halt
	summary := fmt.Sprintf("halted: %s did not recover within %s with template version %s%s", where, printable.Duration(g.readyLimit()), h.Version, formatImageID(h.Image))
	if cause := g.Health.HaltCause; cause.Whole != "" {
		return condition.Long{Whole: summary + ": " + cause.Whole, Short: "halted: " + cause.Short}
	}
	return summary
}
