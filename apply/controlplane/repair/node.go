package repair

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// Group is what is known of a group of either kind.
type Group struct {
	Ref topology.Ref
	Now time.Time
	// Limit is how long an instance may take to become ready; zero means [topology.DefaultReadyWithin].
	Limit time.Duration
	Made  Made
	// Digest stands for what the manifests say.
	Digest string
	Marks  Marks
	// RetryID confirms a retry of the halt in Marks.
	RetryID string
	// Desired is the capacity that AWS is asked for.
	Desired int
	// Suspended reports that the Launch process is suspended.
	Suspended bool
	// Deleting reports that AWS is deleting the group.
	Deleting bool
	// Pinned is the number of the template version that it makes instances from.
	Pinned string
	// Launch is checked only when instances are missing.
	Launch Launch
	// Rolls reports that a roll that may go on is about to replace its instances anyway.
	Rolls  bool
	Health Health
}

// Health is what nodes, pods and checks say of a group's roll. The zero value is that of a cluster without access to Kubernetes.
type Health struct {
	// Unproven is set until the roll has been validated.
	Unproven bool
	// Overdue is a problem that has outlasted its limit, and began at Since. Instance is the new one that has it; empty for the
	// problem of a workload or a check.
	Overdue, Instance string
	Since             time.Time
	// HaltCause is the problem that halted the roll, if one did. RollsBack is set unless it was that of an instance which has
	// recovered since.
	HaltCause condition.Long
	RollsBack bool
}

// A Node is a control-plane group, and all that is known of it.
type Node struct {
	Group
	Zone string
	// ZoneDown reports that AWS says so.
	ZoneDown bool
	// Instances are those that the group counts on.
	Instances []Instance
	// Missing is what keeps its instance from being back; empty means that it is.
	Missing []condition.Condition
	// Witnesses are all who were asked how the instance is.
	Witnesses []Witness
	Volumes   []Volume
	// Starts reports that its instance runs with its volumes attached. Members is how many members it
	// carries, and Unhealthy are those of them that are not well. Joins reports that they are all to be
	// asked in yet.
	Starts, Joins bool
	Members       int
	Unhealthy     []Member
	// Others tells which versions the control-plane nodes of the other groups run: "us-east-1b runs version 6".
	Others []string
}

// An Instance is one of a group.
type Instance struct {
	ID string
	// Version is the number of the template version that it was made from, and Image its AMI.
	Version, Image string
	Launched       time.Time
}

// nodeRows are asked in this order, and the first that has something to say is heard.
var nodeRows = []row[Node]{
	Node.stepsBack,
	Node.back,
	Node.zoneDown,
	Node.lost,
	Node.volumeInUse,
	Node.corrupt,
	Node.halted,
	Node.rolls,
	Node.boots,
	Node.waitsToJoin,
	Node.unseen,
	Node.unhealthy,
	Node.badTemplate,
	Node.oneIsLost,
	Node.doubtful,
	Node.hangs,
	Node.hangsAgain,
}

// none is the advice of a row that settles that there is nothing to do, so that no later one is asked.
const none Verb = "nothing"

// noneIf settles that, or leaves the group to the later rows.
func noneIf(so bool) Advice {
	if so {
		return Advice{Verb: none}
	}
	return Advice{}
}

// Judge says what is to be done about a control-plane group now.
func (n Node) Judge() Advice {
	n.Limit = n.limit()
	return judge(n, n.Group, nodeRows)
}

// A row is one rule about a group.
type row[G any] func(G) Advice

func judge[G any](group G, g Group, rows []row[G]) Advice {
	if g.Deleting {
		return Advice{}
	}
	for _, row := range rows {
		switch a := row(group); a.Verb {
		case "":
		case none:
			return Advice{}
		default:
			a.Group, a.Reason = g.Ref, a.Reason.On(g.Ref)
			return a
		}
	}
	return Advice{}
}

// instance is the one instance of the group; zero if there is none or more.
func (n Node) instance() Instance {
	if len(n.Instances) != 1 {
		return Instance{}
	}
	return n.Instances[0]
}

// back takes the marks away, but for that of a roll which has not replaced the instance yet.
func (n Node) back() Advice {
	if len(n.Missing) > 0 {
		return Advice{}
	}
	if n.Marks.Halt.Set() {
		return n.halted()
	}
	if halt := n.haltIfUnhealthy(); !halt.Nothing() {
		return halt
	}
	begun := n.Marks.From.Set() && (n.instance().Version != n.Pinned || n.Health.Unproven)
	if len(n.Marks.Old) > 0 && !begun && !n.Rolls {
		return Advice{Verb: Forget}
	}
	return Advice{Verb: none}
}

func (n Node) zoneDown() Advice {
	if !n.ZoneDown {
		return Advice{}
	}
	return Advice{Verb: Wait, Reason: condition.Of(condition.ZoneDown, "zone", n.Zone)}
}

// lost tells what a group without an instance does about it.
func (n Node) lost() Advice {
	a := Advice{Verb: Wait}
	switch {
	case len(n.Instances) > 0:
		return noneIf(len(n.Instances) > 1) // of several, one is about to go
	case n.Desired == 0:
		a.Reason = condition.Of(condition.GroupWantsNone, "group", n.Ref, "name", n.Ref.Name)
	case n.Suspended:
		a.Reason = condition.Of(condition.GroupSuspended, "group", n.Ref, "name", n.Ref.Name)
	case n.Launch.Failure != "":
		return n.launchFails(n.Zone)
	case n.Rolls || n.Marks.From.Set():
		return Advice{Verb: none} // its roll ended the instance
	default:
		a.Reason = condition.Of(condition.GroupLaunches, "group", n.Ref, "zone", n.Zone)
	}
	return a
}

// launchFails says AWS's words; a template that never made an instance is given up after the limit.
func (g Group) launchFails(where string) Advice {
	words, who := Explain(g.Launch.Failure, g.Made)
	// Launches that failed before the roll began say nothing of the new template.
	deadline := slices.MaxFunc([]time.Time{g.Launch.Since, g.Marks.From.At}, time.Time.Compare).Add(g.limit())
	if g.unproven() && !g.Marks.Halt.Set() && g.Now.After(deadline) {
		return g.halt(Instance{Version: g.Pinned}, where, g.Launch.Since, words)
	}
	reason := condition.Of(condition.GroupCannotLaunch, "group", g.Ref, "since", g.Now.Sub(g.Launch.Since), "why", words).By(who)
	if reason.Since = g.Launch.Since; g.unproven() && !g.Marks.Halt.Set() {
		reason.Until = deadline
	}
	return Advice{Verb: Wait, Reason: reason}
}

func (g Group) limit() time.Duration { return cmp.Or(g.Limit, topology.DefaultReadyWithin) }

// unproven reports that the group rolls to a version that no instance of it has become ready with.
func (g Group) unproven() bool {
	return g.Marks.From.Set() && g.Marks.From.Version != g.Pinned
}

// rolls leaves an instance that is about to be replaced to its roll, which goes on from wherever it is.
func (n Node) rolls() Advice { return noneIf(n.Rolls) }

// boots gives a new instance its time; settling tells what it misses.
func (n Node) boots() Advice {
	return noneIf(n.Now.Sub(n.instance().Launched) < n.Limit)
}

// unhealthy gives an instance that had been ready the same time, from when it was first missed. That Quorate could not
// reach it for long says nothing against it: the time begins anew when it is known to be broken.
func (n Node) unhealthy() Advice {
	instance := n.instance()
	since := n.Marks.Unhealthy
	doubt := !Condemned(n.Witnesses)
	switch {
	case n.fresh(instance):
		return Advice{}
	case since.Instance != instance.ID || since.Doubt != doubt:
		return Advice{Verb: Notice, Instance: instance.ID, Doubt: doubt, Reason: n.away(instance).Lasting(n.Now, n.Now.Add(n.Limit))}
	case n.Now.Sub(since.At) < n.Limit:
		return Advice{Verb: Wait, Instance: instance.ID, Reason: n.away(instance).Lasting(since.At, since.At.Add(n.Limit))}
	}
	return Advice{}
}

// fresh reports that the instance was never seen ready: it is the first of a new
// template, or the successor of one that was ended.
func (n Node) fresh(instance Instance) bool {
	return n.unproven() && instance.Version == n.Pinned || n.Marks.Ended.Set() && n.Marks.Ended.Instance != instance.ID
}

func (n Node) away(instance Instance) condition.Condition {
	is := "is unhealthy"
	if !Condemned(n.Witnesses) {
		is = "may be unhealthy"
	}
	return condition.Of(condition.NodeUnhealthy, "instance", instance.ID, "zone", n.Zone, "is", is, "why", n.Missing[0])
}

func (n Node) badTemplate() Advice {
	instance := n.instance()
	if !n.unproven() || instance.Version != n.Pinned || !Failing(n.Witnesses) {
		return n.haltIfUnhealthy()
	}
	return n.halt(instance, n.Zone, instance.Launched, n.Missing[0].String())
}

// haltIfUnhealthy halts on the evidence of Kubernetes alone. etcd can be healthy on a node whose controller manager crashes.
func (n Node) haltIfUnhealthy() Advice {
	instance := n.instance()
	if !n.unproven() || instance.Version != n.Pinned || n.Health.Overdue == "" || n.Rolls {
		return Advice{}
	}
	return n.halt(instance, n.Zone, n.Health.Since, n.Health.Overdue)
}

func (n Node) hangs() Advice {
	instance := n.instance()
	if n.Marks.Ended.Set() && n.Marks.Ended.Instance != instance.ID {
		return Advice{}
	}
	reason := condition.Of(condition.NodeEnded, "what", n.away(instance), "limit", n.Limit, "group", n.Ref)
	return Advice{Verb: End, Instance: instance.ID, Reason: reason.Begun(n.since(instance))}
}

func (n Node) since(instance Instance) time.Time {
	if n.Marks.Unhealthy.Instance == instance.ID {
		return n.Marks.Unhealthy.At
	}
	return instance.Launched
}

func (n Node) hangsAgain() Advice {
	instance := n.instance()
	reason := condition.Of(condition.NodeHangsAgain, "zone", n.Zone, "before", n.Marks.Ended.Instance, "instance", instance.ID, "why", n.Missing[0])
	return Advice{Verb: Wait, Instance: instance.ID, Reason: reason.Begun(instance.Launched)}
}

// Counts reports whether an instance with that lifecycle state of Auto Scaling is one that its group counts
// on.
func Counts(lifecycle string) bool {
	return !slices.Contains([]string{"Terminating", "Terminating:Wait", "Terminating:Proceed", "Terminated", "Detaching", "Detached"}, lifecycle)
}
