package render

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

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
		text += ", created on " + l.Created.UTC().Format(time.DateOnly) + ","
	}

	if l.InTheWay {
		return text + " blocks the deletion: " + l.Reason
	}
	return text + " is left over: " + l.Reason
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
