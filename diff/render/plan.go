package render

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// Plan holds everything that is displayed about the plan of one cluster.
type Plan struct {
	Cluster, Region string
	Lines           []Line
	// Risk says how disruptive the riskiest change is, such as "rolling" or "destructive".
	Risk diff.Risk
	// DeletesCluster is set if the plan deletes the whole cluster.
	DeletesCluster bool

	// Blockers lists what the plan would wait for if it started now. A blocker may also appear in Warnings.
	Blockers  []string
	Kept      []diff.Kept
	Unmanaged []diff.Unmanaged
	Leftovers []Leftover
	// Security lists the security-sensitive changes in the manifests.
	Security []diff.SecurityFinding
	// Instances lists the instances that are terminated when the cluster is deleted.
	Instances []topology.Instance
	// At is when AWS was observed. If it is zero, the ages of leftovers are not shown.
	At time.Time

	// Held counts the outdated nodes that the plan leaves, because their groups have drainAndTerminate: false. It may be zero.
	Held condition.Condition
	// Notes are informational messages that are not changes.
	Notes []diff.Note
	// Warnings are messages about the manifests that do not block the plan.
	Warnings []string

	// FirstPlan explains why an existing cluster differs from its manifests when Quorate takes it over. It is nil for a cluster
	// that is new, or that Quorate has applied before.
	FirstPlan *FirstPlan
	// Drift lists the changes that would undo edits made outside Git. They are left out of the plan, because quorate.dev/drift is
	// set to report.
	Drift []diff.Change
	// Confirmations lists the actions that the user must confirm with the annotation quorate.dev/confirm.
	Confirmations []confirm.Request

	// Rollout describes how instances are replaced. It lists no groups if none is replaced.
	Rollout Rollout
	// Cost is zero if the plan has no cost estimate.
	Cost prices.Comparison
}

// allWarnings returns a warning for each security group rule that was added outside Quorate and exposes a service such as SSH,
// followed by p.Warnings.
func (p Plan) allWarnings() (warnings []string) {
	for _, u := range p.Unmanaged {
		if u.Exposes != "" {
			warnings = append(warnings, fmt.Sprintf("the unmanaged %s exposes %s. Revoke it, set quorate.dev/remove-unmanaged: exposed, "+
				"or accept it with SecurityGroupRule/%s=Ignore in quorate.dev/lifecycle-overrides", u.Ref, u.Exposes, u.Ref.Name))
		}
	}
	return append(warnings, p.Warnings...)
}

// A Leftover is an AWS resource that has the cluster's tags but that no plan changes. It is only reported.
type Leftover struct {
	Kind topology.Kind `json:"kind"`
	ID   string        `json:"id"`
	Name string        `json:"name,omitempty"`
	// Created is zero if AWS does not report a creation time.
	Created time.Time `json:"created,omitzero"`
	// Age is filled in when the plan is rendered.
	Age    string `json:"age,omitempty"`
	Reason string `json:"reason"`
	// InTheWay is set if the leftover blocks the deletion of the cluster.
	InTheWay bool `json:"inTheWay,omitempty"`
}

// leftoversWithAge returns a copy of p.Leftovers with Age filled in where it is known.
func (p Plan) leftoversWithAge() []Leftover {
	aged := slices.Clone(p.Leftovers)
	for i, l := range aged {
		if !l.Created.IsZero() && !p.At.IsZero() {
			aged[i].Age = printable.Age(p.At.Sub(l.Created))
		}
	}
	return aged
}

// String describes the leftover in one line.
func (l Leftover) String() string {
	text := string(l.Kind) + " " + l.ID
	if l.Name != "" {
		text += " (" + l.Name + ")"
	}
	switch {
	case l.Age != "":
		text += ", " + l.Age + " old,"
	case !l.Created.IsZero():
		text += " of " + l.Created.UTC().Format(time.DateOnly)
	}

	if l.InTheWay {
		return text + " is in the way: " + l.Reason
	}
	return text + " is left over: " + l.Reason
}

// A Line is one change with its position in the apply order. After lists the changes that it waits for, and OrderReason
// explains the position. Both are empty for a forbidden change, which is never applied.
type Line struct {
	Change      diff.Change
	After       []topology.Ref
	OrderReason string
	Zone        string
	// Irreversible is set for a change that cannot be undone.
	Irreversible bool
}

// irreversibleNote is shown with each change that cannot be undone.
const irreversibleNote = "no rollback and no revert returns to the old version; a failure must be fixed forward"

// Irreversible reports whether any change cannot be undone.
func (p Plan) Irreversible() bool {
	return slices.ContainsFunc(p.Lines, func(l Line) bool { return l.Irreversible })
}

// reason returns the reason of the change if it has one, and otherwise the reason for its position in the order.
func (l Line) reason() string {
	if l.Change.Reason.IsSet() {
		return l.Change.Reason.String()
	}
	return l.OrderReason
}

// formatInstance returns "ID (ZONE, ROLE)".
func formatInstance(m topology.Instance) string {
	text := m.ID + " (" + m.Zone
	if m.Role != "" {
		text += ", " + string(m.Role)
	}
	return text + ")"
}

// Summary counts the changes by effect, such as "12 create, 3 roll".
func (p Plan) Summary() string {
	counts := p.countByEffect()
	var parts []string
	for e := diff.Create; e <= diff.Forbid; e++ {
		if n := counts[e]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, e))
		}
	}
	if len(parts) == 0 {
		return "no changes"
	}
	return strings.Join(parts, ", ")
}

func (p Plan) countByEffect() map[diff.Effect]int {
	counts := map[diff.Effect]int{}
	for _, l := range p.Lines {
		counts[l.Change.Effect]++
	}
	return counts
}

type jsonChange struct {
	Ref    topology.Ref       `json:"ref"`
	Effect diff.Effect        `json:"effect"`
	Zone   string             `json:"zone,omitempty"`
	Fields []diff.FieldChange `json:"fields"`
	After  []topology.Ref     `json:"after"`
	Reason string             `json:"reason"`
	// Code is the condition code of the reason, if it has one.
	Code         condition.Code `json:"code,omitempty"`
	Irreversible bool           `json:"irreversible,omitempty"`
	// Cause is why the resource differs. It is only set for an existing cluster that Quorate has never applied.
	Cause string `json:"cause,omitempty"`
}

type jsonPlan struct {
	Cluster   string           `json:"cluster"`
	Region    string           `json:"region"`
	Overview  Summary          `json:"overview"`
	Changes   []jsonChange     `json:"changes"`
	Rollout   *Rollout         `json:"rollout,omitempty"`
	Instances []string         `json:"instances,omitempty"`
	Kept      []diff.Kept      `json:"kept,omitempty"`
	Unmanaged []diff.Unmanaged `json:"unmanaged,omitempty"`
	Notes     []diff.Note      `json:"notes,omitempty"`
	Leftover  []Leftover       `json:"leftovers,omitempty"`
	Warnings  []string         `json:"warnings,omitempty"`
	Summary   map[string]int   `json:"summary"`
	FirstPlan *FirstPlan       `json:"firstPlan,omitempty"`

	Security      []diff.SecurityFinding `json:"security,omitempty"`
	Drift         []jsonDrift            `json:"drift,omitempty"`
	Confirmations []confirm.Request      `json:"confirmations,omitempty"`
}

// jsonDrift is a drifted resource. Effect is the effect that correcting it would have.
type jsonDrift struct {
	Ref    topology.Ref       `json:"ref"`
	Effect diff.Effect        `json:"effect"`
	Fields []diff.FieldChange `json:"fields"`
}

// JSON writes the plan as one indented JSON object. Lists are never null.
func JSON(w io.Writer, p Plan) error {
	out := jsonPlan{
		Cluster:       p.Cluster,
		Region:        p.Region,
		Overview:      Summarize(p),
		Changes:       []jsonChange{},
		Kept:          p.Kept,
		Notes:         p.Notes,
		Leftover:      p.leftoversWithAge(),
		Warnings:      p.allWarnings(),
		Unmanaged:     p.Unmanaged,
		Summary:       map[string]int{},
		FirstPlan:     p.FirstPlan,
		Security:      p.Security,
		Confirmations: p.Confirmations,
	}

	for _, c := range p.Drift {
		out.Drift = append(out.Drift, jsonDrift{c.Ref, c.Effect, orEmpty(c.Fields)})
	}
	for _, line := range p.Lines {
		out.Changes = append(out.Changes, jsonChange{
			Ref:          line.Change.Ref,
			Effect:       line.Change.Effect,
			Zone:         line.Zone,
			Fields:       orEmpty(line.Change.Fields),
			After:        orEmpty(line.After),
			Reason:       line.reason(),
			Code:         line.Change.Reason.Code,
			Irreversible: line.Irreversible,
		})
		if p.FirstPlan != nil {
			out.Changes[len(out.Changes)-1].Cause = p.FirstPlan.Causes[line.Change.Ref]
		}
	}

	if len(p.Rollout.Stages) > 0 || p.Rollout.UpgradeStep != nil {
		out.Rollout = &p.Rollout
		out.Rollout.Stages = orEmpty(p.Rollout.Stages)
	}
	for _, instance := range p.Instances {
		out.Instances = append(out.Instances, instance.ID)
	}
	for effect, n := range p.countByEffect() {
		out.Summary[effect.String()] = n
	}

	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(out)
}

func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
