package render

import (
	"encoding/json"
	"io"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// jsonChange is a [Line] in the JSON output.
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

// jsonPlan is a [Plan] in the JSON output.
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

	// Irreversible is about the whole change, so it can be set although none of Changes has it.
	Irreversible bool `json:"irreversible,omitempty"`

	Rotation      diff.KeyRotation   `json:"keyRotation,omitzero"`
	Security      []security.Finding `json:"security,omitempty"`
	Drift         []jsonDrift        `json:"drift,omitempty"`
	Confirmations []confirm.Request  `json:"confirmations,omitempty"`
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
		Irreversible:  p.Irreversible(),
		Changes:       []jsonChange{},
		Kept:          p.Kept,
		Notes:         p.Notes,
		Leftover:      p.leftoversWithAge(),
		Warnings:      p.allWarnings(),
		Unmanaged:     p.Unmanaged,
		Summary:       map[string]int{},
		FirstPlan:     p.FirstPlan,
		Rotation:      p.Rotation,
		Security:      p.Security,
		Confirmations: p.Confirmations,
	}

	for _, c := range p.Drift {
		out.Drift = append(out.Drift, jsonDrift{Ref: c.Ref, Effect: c.Effect, Fields: orEmpty(c.Fields)})
	}
	for _, line := range p.Lines {
		change := jsonChange{
			Ref:          line.Change.Ref,
			Effect:       line.Change.Effect,
			Zone:         line.Zone,
			Fields:       orEmpty(line.Change.Fields),
			After:        orEmpty(line.After),
			Reason:       line.reason(),
			Code:         line.Change.Reason.Code,
			Irreversible: line.Irreversible,
		}
		if p.FirstPlan != nil {
			change.Cause = p.FirstPlan.Causes[line.Change.Ref]
		}
		out.Changes = append(out.Changes, change)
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
