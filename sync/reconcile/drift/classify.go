package drift

import (
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A Finding is one field that is not as it was applied, or a resource that is missing or too many.
type Finding struct {
	Ref topology.Ref
	// Path is the field; empty for the whole resource.
	Path       string
	Have, Want string
	// Risk is the class of its correction.
	Risk diff.Risk
	// Mode is what is done about it: that of its class, or to ask because correcting it does not last.
	Mode desired.DriftMode
	// Since is when it was first seen.
	Since time.Time
	// Recurring reports that it was corrected and returned too often.
	Recurring bool
	// Released reports that a user answered that it is to be put back, whatever is done with its class.
	Released bool
	// Unmanaged is set for what is reported and never corrected, and Exposes for a rule among that: see [diff.Unmanaged].
	Unmanaged bool
	Exposes   string
	// Event is what made it; nil as long as that is not known.
	Event *Event
}

// key is what a finding is remembered by.
func (f Finding) key() string { return f.Ref.String() + " " + f.Path }

// Blocked reports that the finding waits for a decision.
func (f Finding) Blocked() bool { return f.Mode != desired.FixDrift }

// AwaitsAnswer reports that quorate.dev/correct-drift would have the finding corrected.
func (f Finding) AwaitsAnswer() bool { return f.Blocked() && !f.Unmanaged }

// missing is what a finding has that is a whole resource which is not there.
const missing = "missing"

// A Report is what became of a plan.
type Report struct {
	// Key is the [Key] of the cluster that was planned.
	Key string
	// Known is set if the manifests had been applied to their end before. Otherwise see [ReportUnmanaged].
	Known    bool
	Findings []Finding
	// Blocked are the changes that are not made.
	Blocked []diff.Change
	// Refused reports that drift stands in the way of everything, because it must not be corrected.
	Refused bool
	// Paused reports that nothing is corrected until the cluster is resumed.
	Paused bool
	// SaveError is why the history or the tag could not be written; empty if both were.
	SaveError string

	history History
}

// Fixing counts the findings that are corrected.
func (r Report) Fixing() int {
	n := 0
	for _, f := range r.Findings {
		if !f.Blocked() && !r.Refused {
			n++
		}
	}
	return n
}

// Classify splits a plan that was made although the commit had been applied to its end. It returns what is to be carried
// out, and a report of the rest. The history is as the last check left it.
func Classify(plan diff.Plan, policy desired.DriftPolicy, history History, now time.Time) (diff.Plan, Report) {
	report := Report{Known: true, Refused: len(plan.Forbidden()) > 0}
	blocked := map[topology.Ref]bool{}
	for _, c := range plan.Changes {
		risk := riskOf(plan, c)
		mode := modeOf(c, policy.Mode(risk.String()))
		found := findings(c)
		for i := range found {
			f := &found[i]
			f.Risk, f.Mode = risk, mode
			f.Since, f.Recurring = history.about(f.key(), now)
			if f.Recurring && f.Mode == desired.FixDrift {
				f.Mode = desired.AskDrift
			}
			if f.Released = c.Effect != diff.Forbid && history.released(*f); f.Released {
				f.Mode = desired.FixDrift
			}
			blocked[c.Ref] = blocked[c.Ref] || f.Blocked() && c.Effect != diff.Forbid
		}
		report.Findings = append(report.Findings, found...)
	}
	plan, report.Blocked = without(plan, blocked)
	for i := range report.Findings {
		if f := &report.Findings[i]; blocked[f.Ref] && !f.Blocked() {
			f.Mode = desired.AskDrift // it goes with another one that is not made
		}
	}
	report.addUnmanaged(plan.Unmanaged, history, now)
	return plan, report
}

// modeOf asks before a change that is refused, or that replaces an etcd member, whatever the policy would fix.
func modeOf(c diff.Change, mode desired.DriftMode) desired.DriftMode {
	if c.Effect == diff.Forbid || c.Member != nil && mode == desired.FixDrift {
		return desired.AskDrift
	}
	return mode
}

// ReportUnmanaged is the report while the manifests of the key are not yet applied. Unmanaged items are its only findings:
// no commit explains them.
func ReportUnmanaged(key string, plan diff.Plan, now time.Time) Report {
	report := Report{Key: key}
	report.addUnmanaged(plan.Unmanaged, History{}, now)
	return report
}

func (r *Report) addUnmanaged(unmanaged []diff.Unmanaged, history History, now time.Time) {
	for _, u := range unmanaged {
		if u.IsDrift() {
			f := Finding{Ref: u.Ref, Have: "there", Want: "gone", Risk: diff.RiskInPlace, Mode: desired.ReportDrift, Unmanaged: true, Exposes: u.Exposes}
			f.Since, _ = history.about(f.key(), now)
			r.Findings, r.Blocked = append(r.Findings, f), append(r.Blocked, diff.Change{Ref: u.Ref, Effect: diff.Delete})
		}
	}
}

// riskOf is the risk of a change with that of what it is made for: a launch template is corrected for the
// instances of its groups, and what belongs to something goes when that goes. A control-plane node's group that is gone is
// made anew in place, for its member recovers on its volumes; but not if a volume of etcd is gone, too: the
// member that was on it leaves etcd, and another one joins.
func riskOf(plan diff.Plan, c diff.Change) diff.Risk {
	risk := plan.RiskOf(c)
	if c.Effect == diff.Create && diff.CarriesMember(c.Want) && slices.ContainsFunc(plan.Changes, func(other diff.Change) bool {
		volume, made := other.Want.(topology.Volume) // for a member whose own is gone
		return made && other.Effect == diff.Create && volume.EtcdCluster != ""
	}) {
		risk = max(risk, diff.RiskQuorum)
	}
	for _, other := range plan.Changes {
		group, isGroup := other.Want.(topology.AutoScalingGroup)
		switch {
		case isGroup && group.LaunchTemplate == c.Ref && other.Effect == diff.Roll,
			c.Effect == diff.Delete && other.Effect == diff.Delete && slices.Contains(topology.Needs(c.Have), other.Ref):
			risk = max(risk, plan.RiskOf(other))
		}
	}
	return risk
}

// findings are what is drift of a change. A group whose instances are due, because a time has come or a user
// marked them, has not drifted: its manifest asks for that.
func findings(c diff.Change) []Finding {
	switch {
	case c.Effect == diff.Create:
		return []Finding{{Ref: c.Ref, Have: missing, Want: "there"}}
	case c.Effect == diff.Delete || c.Effect == diff.Forbid && len(c.Fields) == 0:
		return []Finding{{Ref: c.Ref, Have: "there", Want: "gone"}}
	}
	var found []Finding
	for _, f := range c.Fields {
		if f.Path == diff.InstancesField && !slices.ContainsFunc(c.Old, func(m diff.OldInstance) bool { return m.Outdated }) || f.Path == "follows" {
			continue
		}
		found = append(found, Finding{Ref: c.Ref, Path: f.Path, Have: f.Have, Want: f.Want})
	}
	return found
}

// without takes changes out of a plan, and those that make no sense without them: what needs something that
// is not made, and the end of what something else that is left alone still needs.
func without(plan diff.Plan, blocked map[topology.Ref]bool) (diff.Plan, []diff.Change) {
	for more := true; more; {
		more = false
		for _, c := range plan.Changes {
			if !blocked[c.Ref] && c.Effect != diff.Forbid && dependsOnBlocked(c, plan.Changes, blocked) {
				blocked[c.Ref], more = true, true
			}
		}
	}
	out := slices.DeleteFunc(slices.Clone(plan.Changes), func(c diff.Change) bool { return !blocked[c.Ref] })
	plan.Changes = slices.DeleteFunc(slices.Clone(plan.Changes), func(c diff.Change) bool { return blocked[c.Ref] })
	return plan, out
}

// dependsOnBlocked reports whether a change cannot be made as long as one of the blocked ones is not.
func dependsOnBlocked(c diff.Change, all []diff.Change, blocked map[topology.Ref]bool) bool {
	return slices.ContainsFunc(all, func(other diff.Change) bool {
		switch {
		case !blocked[other.Ref]:
			return false
		case other.Effect == diff.Create:
			return c.Want != nil && slices.Contains(topology.Needs(c.Want), other.Ref)
		case c.Effect == diff.Delete || c.Effect == diff.Replace:
			return other.Have != nil && slices.Contains(topology.Needs(other.Have), c.Ref)
		}
		return false
	})
}
