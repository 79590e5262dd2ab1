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

// Plan is what is shown.
type Plan struct {
	Cluster, Region string
	Lines           []Line
	// Risk is the class of the riskiest change.
	Risk diff.Risk
	// DeletesCluster is set for a plan of [diff.Teardown].
	DeletesCluster bool
	// Blockers are what the plan would wait for if it started now. They may also be among the Warnings.
	Blockers  []string
	Kept      []diff.Kept
	Unmanaged []diff.Unmanaged
	Leftovers []Leftover
	// Security lists the security-sensitive changes of the manifests.
	Security []diff.SecurityFinding
	// Instances end with the cluster.
	Instances []topology.Instance
	// At is when AWS was checked; ages are told only if it is set.
	At time.Time
	// Notes tell what is no change.
	Notes []diff.Note
	// Warnings are sentences about the manifest that stop nothing.
	Warnings []string
	// FirstPlan is nil for a cluster that is new, or that Quorate has applied before.
	FirstPlan *FirstPlan
	// Drift has the corrections that are left out, because their drift is only reported.
	Drift []diff.Change
	// Confirmations are the actions that need one.
	Confirmations []confirm.Request
	// Rollout is how instances are replaced; without stages none is.
	Rollout Rollout
	// Cost is zero if the plan was not priced; Bill asks Text for its lines.
	Cost prices.Comparison
	Bill bool
}

// allWarnings puts the unmanaged rules that expose something first.
func (p Plan) allWarnings() (warnings []string) {
	for _, u := range p.Unmanaged {
		if u.Exposes != "" {
			warnings = append(warnings, fmt.Sprintf("the unmanaged %s exposes %s. Revoke it, set quorate.dev/remove-unmanaged: exposed, "+
				"or accept it with SecurityGroupRule/%s=Ignore in quorate.dev/lifecycle-overrides", u.Ref, u.Exposes, u.Ref.Name))
		}
	}
	return append(warnings, p.Warnings...)
}

// A Leftover carries the cluster's tags and is nothing that a plan could change. It is
// only told.
type Leftover struct {
	Kind topology.Kind `json:"kind"`
	ID   string        `json:"id"`
	Name string        `json:"name,omitempty"`
	// Created is zero where AWS does not tell.
	Created time.Time `json:"created,omitzero"`
	// Age is filled when the plan is written.
	Age    string `json:"age,omitempty"`
	Reason string `json:"reason"`
	// InTheWay holds the end of the cluster back.
	InTheWay bool `json:"inTheWay,omitempty"`
}

// aged are the leftovers with their ages.
func (p Plan) aged() []Leftover {
	aged := slices.Clone(p.Leftovers)
	for i, l := range aged {
		if !l.Created.IsZero() && !p.At.IsZero() {
			aged[i].Age = printable.Age(p.At.Sub(l.Created))
		}
	}
	return aged
}

// String is the line as text.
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

// A Line is one change with its place in the order. After and Why are empty for a
// forbidden change, which never happens.
type Line struct {
	Change diff.Change
	After  []topology.Ref
	Why    string
	Zone   string
	// Irreversible is set for a change that cannot be undone.
	Irreversible bool
}

// irreversibleNote is said of each such change.
const irreversibleNote = "no rollback and no revert returns to the old version; a failure must be fixed forward"

// Irreversible reports whether any change cannot be undone.
func (p Plan) Irreversible() bool {
	return slices.ContainsFunc(p.Lines, func(l Line) bool { return l.Irreversible })
}

// reason is the one sentence of a line: why it is done that way, or else why here.
func (l Line) reason() string {
	if l.Change.Reason.Code != "" {
		return l.Change.Reason.String()
	}
	return l.Why
}

// instance says which instance ends with the cluster.
func instance(m topology.Instance) string {
	text := m.ID + " (" + m.Zone
	if m.Role != "" {
		text += ", " + string(m.Role)
	}
	return text + ")"
}

// Summary counts the changes by effect, such as "12 create, 3 roll".
func (p Plan) Summary() string {
	counts := p.counts()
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

func (p Plan) counts() map[diff.Effect]int {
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
	// Code is that of the reason, where it is a condition.
	Code         condition.Code `json:"code,omitempty"`
	Irreversible bool           `json:"irreversible,omitempty"`
	// Cause is why the resource differs; only a first plan has it.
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
	Cost      *jsonCost        `json:"cost,omitempty"`
	Summary   map[string]int   `json:"summary"`
	FirstPlan *FirstPlan       `json:"firstPlan,omitempty"`

	Security      []diff.SecurityFinding `json:"security,omitempty"`
	Drift         []jsonDrift            `json:"drift,omitempty"`
	Confirmations []confirm.Request      `json:"confirmations,omitempty"`
}

// jsonDrift has the effect that the correction would have.
type jsonDrift struct {
	Ref    topology.Ref       `json:"ref"`
	Effect diff.Effect        `json:"effect"`
	Fields []diff.FieldChange `json:"fields"`
}

// JSON writes the plan as one indented object; lists are never null.
func JSON(w io.Writer, p Plan) error {
	out := jsonPlan{
		Cluster: p.Cluster, Region: p.Region, Overview: Summarize(p), Changes: []jsonChange{}, Kept: p.Kept, Notes: p.Notes, Leftover: p.aged(), Warnings: p.allWarnings(),
		Unmanaged: p.Unmanaged, Cost: costJSON(p.Cost), Summary: map[string]int{}, FirstPlan: p.FirstPlan, Security: p.Security, Confirmations: p.Confirmations,
	}
	for _, c := range p.Drift {
		out.Drift = append(out.Drift, jsonDrift{c.Ref, c.Effect, orEmpty(c.Fields)})
	}
	for _, l := range p.Lines {
		out.Changes = append(out.Changes, jsonChange{
			Ref: l.Change.Ref, Effect: l.Change.Effect, Zone: l.Zone,
			Fields: orEmpty(l.Change.Fields), After: orEmpty(l.After), Reason: l.reason(), Code: l.Change.Reason.Code, Irreversible: l.Irreversible,
		})
		if p.FirstPlan != nil {
			out.Changes[len(out.Changes)-1].Cause = p.FirstPlan.Causes[l.Change.Ref]
		}
	}
	if len(p.Rollout.Stages) > 0 || p.Rollout.UpgradeStep != nil {
		out.Rollout = &p.Rollout
		out.Rollout.Stages = orEmpty(p.Rollout.Stages)
	}
	for _, m := range p.Instances {
		out.Instances = append(out.Instances, m.ID)
	}
	for effect, n := range p.counts() {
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
