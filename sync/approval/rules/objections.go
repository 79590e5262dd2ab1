package rules

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// An objection is one reason not to go on.
type objection struct {
	// yields says that an override lifts it.
	yields bool
	judge  func(hearing) Verdict
}

// objections are asked in this order: what only users can change comes first, so that
// no author waits for a window to hear then that an approval is missing.
var objections = []objection{
	{false, hearing.override},
	{false, hearing.destruction},
	{false, hearing.approvals},
	{true, hearing.order},
	{true, hearing.neighbours},
	{true, hearing.freeze},
	{true, hearing.window},
	{false, hearing.others},
}

// hearing is a question with what the rules say of it, worked out once.
type hearing struct {
	Question
	rules      Rules
	env        Environment
	overridden bool
}

func (r Rules) hear(q Question) hearing {
	may := len(r.Overriders) == 0 || q.Vouched && slices.ContainsFunc(r.Overriders, func(name string) bool { return strings.EqualFold(strings.TrimPrefix(name, "@"), q.OverriddenBy) })
	return hearing{q, r, r.Of(q.Path), q.Override != "" && may}
}

var proceed = Verdict{Answer: Proceed}

// override refuses the trailer of a user who may not write it, rather than to go on
// without: its author believes that it counts.
func (h hearing) override() Verdict {
	if h.Override == "" || h.overridden {
		return proceed
	}
	if !h.Vouched {
		return Verdict{Answer: Refuse, Reason: condition.Of(condition.OverrideUnvouched, "trailer", OverrideTrailer, "may", strings.Join(h.rules.Overriders, " or "))}
	}
	return Verdict{Answer: Refuse, Reason: condition.Of(condition.OverrideForbidden, "who", cmp.Or(h.OverriddenBy, "the author"), "may", strings.Join(h.rules.Overriders, ", "), "trailer", OverrideTrailer)}
}

func (h hearing) destruction() Verdict {
	bound := h.env.Destroy
	if bound == 0 || h.Ends || h.Destroys*100 <= bound*h.Resources {
		return proceed
	}
	return Verdict{Answer: Refuse, Reason: condition.Of(condition.DestroysTooMuch, "destroys", h.Destroys, "resources", h.Resources, "environment", h.env.Name, "most", bound)}
}

// approvals names first what the riskiest part of the change lacks.
func (h hearing) approvals() Verdict {
	for _, risk := range append([]diff.Risk{h.Risk}, h.Risks...) {
		if v := h.approvalsFor(risk); v.Answer != Proceed {
			return v
		}
	}
	return proceed
}

func (h hearing) approvalsFor(risk diff.Risk) Verdict {
	for _, a := range h.env.Approvals {
		if !a.appliesTo(risk) {
			continue
		}
		whose := ""
		if len(a.From) > 0 {
			whose = " from " + strings.Join(a.From, ", ")
		}
		if n := h.approved(a); n < a.Count {
			why := condition.Of(condition.ApprovalsMissing, "risk", risk, "environment", h.env.Name, "needed", several(a.Count, "approval"), "whose", whose, "has", n)
			if h.Unknown.Code != "" { // one more approval may not help
				why = h.Unknown.Suffix("; " + why.String())
			}
			return Verdict{Answer: Refuse, Reason: why}
		}
	}
	return proceed
}

// approved counts distinct reviewers; the author's own approval is none.
func (h hearing) approved(a Approval) int {
	counted := map[string]bool{}
	from := a.approvers(h.Owners)
	for _, p := range h.Approvals {
		is := func(name string) bool {
			return strings.EqualFold(name, p.Name) || slices.ContainsFunc(p.Teams, func(t string) bool { return strings.EqualFold(t, name) })
		}
		if !strings.EqualFold(p.Name, h.Author) && (len(a.From) == 0 || slices.ContainsFunc(from, is)) {
			counted[strings.ToLower(p.Name)] = true
		}
	}
	return len(counted)
}

// approvers are the names and teams behind the words of the rule, without the @ that some
// write before them.
func (a Approval) approvers(owners []string) []string {
	var names []string
	for _, name := range a.From {
		if name == CodeOwners {
			names = append(names, owners...)
			continue
		}
		names = append(names, name)
	}
	for i := range names {
		names[i] = strings.TrimPrefix(names[i], "@")
	}
	return names
}

// order lets a change into an environment when every cluster of those before has it, and
// has been healthy with it for the time of the soak.
// A soak is reported only if nothing else blocks the change, and then the one that ends last.
func (h hearing) order() Verdict {
	soak := proceed
	for _, name := range h.env.After {
		for _, o := range h.in(name) {
			switch ready := o.Healthy.Add(h.env.Soak); {
			case !o.Current:
				return Verdict{Answer: Wait, Reason: condition.Of(condition.EarlierLacksChange, "environment", h.env.Name, "earlier", name, "cluster", o.Cluster, "why", because(o.Trouble))}
			case o.Healthy.IsZero():
				return Verdict{Answer: Wait, Reason: condition.Of(condition.EarlierUnhealthy, "environment", h.env.Name, "earlier", name, "cluster", o.Cluster, "why", because(o.Trouble))}
			case h.Now.Before(ready) && ready.After(soak.Until):
				soak = Verdict{Answer: Wait, Until: ready, Reason: condition.Of(condition.ChangeSoaks, "environment", h.env.Name, "soak", h.env.Soak, "earlier", name, "ready", clock(ready), "cluster", o.Cluster, "since", clock(o.Healthy))}
			}
		}
	}
	return soak
}

// neighbours stops an environment at the first cluster that did not bear the change.
func (h hearing) neighbours() Verdict {
	if h.Begun || h.env.Name == "" {
		return proceed
	}
	for _, o := range h.in(h.env.Name) {
		if o.Healthy.IsZero() && (o.Halted || o.Current && !o.Busy) {
			how := "has the change and is not healthy with it"
			if !o.Current {
				how = "does not get on with the change"
			}
			return Verdict{Answer: Wait, Reason: condition.Of(condition.NeighbourUnhealthy, "cluster", o.Cluster, "how", how, "why", because(o.Trouble), "environment", h.env.Name)}
		}
	}
	return proceed
}

func (h hearing) in(environment string) []Other {
	return slices.DeleteFunc(slices.Clone(h.Others), func(o Other) bool { return h.rules.Of(o.Path).Name != environment })
}

func because(trouble string) string {
	if trouble == "" {
		return ""
	}
	return ": " + trouble
}

func (h hearing) freeze() Verdict {
	for _, f := range h.env.Freezes {
		if f.holds(h.Now) {
			return Verdict{Answer: Wait, Until: f.To, Reason: condition.Of(condition.EnvironmentFrozen, "environment", h.env.Name, "until", clock(f.To), "why", because(f.Reason))}
		}
	}
	return proceed
}

func (h hearing) window() Verdict {
	if h.Begun && h.env.Overrun == Finish {
		return proceed
	}
	if opens(h.env.Windows, h.Now) {
		return proceed
	}
	next := nextOpening(h.env.Windows, h.Now)
	how := "outside the windows of " + h.env.Name
	if h.Begun {
		how = "the window of " + h.env.Name + " has closed on a change that is in progress"
	}
	return Verdict{Answer: Wait, Until: next, Reason: condition.Of(condition.OutsideWindows, "how", how, "next", clock(next))}
}

// others bounds the work at once. A cluster that has a place is never blocked by a later one,
// unless the change has come to touch a quorum only now.
func (h hearing) others() Verdict {
	if h.Place >= diff.RiskQuorum {
		return proceed
	}
	// A change that touches no quorum is not blocked by those that do, and one that has a place not by the others.
	atOnce := h.rules.AtOnce
	atOnceHere := h.env.AtOnce
	quorumAtOnce := h.rules.QuorumAtOnce
	if h.Place > diff.RiskNothing {
		atOnce = 0
		atOnceHere = 0
	}
	if h.Risk < diff.RiskQuorum {
		quorumAtOnce = 0
	}
	quorum := func(o Other) bool { return o.Risk >= diff.RiskQuorum }
	here := func(o Other) bool { return h.rules.Of(o.Path).Name == h.env.Name }
	for _, bound := range []struct {
		most        int
		counts      func(Other) bool
		noun, which string
	}{
		{atOnce, func(Other) bool { return true }, "cluster", ""},
		{atOnceHere, here, "cluster", " of " + h.env.Name},
		{quorumAtOnce, quorum, "change", " that touches a quorum"},
	} {
		var busy []string
		for _, o := range h.Others {
			if o.Busy && bound.counts(o) {
				busy = append(busy, o.Cluster)
			}
		}
		if bound.most > 0 && len(busy) >= bound.most {
			return Verdict{Answer: Wait, Reason: condition.Of(condition.ClustersAtWork, "most", several(bound.most, bound.noun)+bound.which, "busy", strings.Join(busy, ", "))}
		}
	}
	return proceed
}

// several writes one thing, or its number.
func several(n int, noun string) string {
	if n == 1 {
		return "one " + noun
	}
	return printable.Count(n, noun)
}

// clock writes a moment with its zone, so that it is clear whose midnight it is.
func clock(t time.Time) string {
	if t.IsZero() {
		return "a time that the rules do not tell"
	}
	return t.Format("Mon 2 Jan 15:04 MST")
}
