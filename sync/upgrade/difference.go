package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/yamldoc"
)

// A Verdict says what [Editor.Import] does about a difference, and why.
type Verdict string

// The verdicts.
const (
	// Copied is for an edit that was made with kops.
	Copied Verdict = "copied"
	// Forced is for what would be Conflicting or Undecided without [Import.Force].
	Forced Verdict = "forced"
	// Unapplied is for a change of the files that has not reached the state store.
	Unapplied Verdict = "unapplied"
	// Conflicting is for a field that both have changed.
	Conflicting Verdict = "conflicting"
	// Undecided is for a field of which it is unknown who has changed it.
	Undecided Verdict = "undecided"
	// Left is for a document that only one of them has, and that no import adds or removes.
	Left Verdict = "left"
	// Templated is for what would be copied, if templates did not generate the document.
	Templated Verdict = "templated"
	// Unwritable is for what would be copied, if an edit of the text had that effect and no other.
	Unwritable Verdict = "unwritable"
)

func (v Verdict) isCopied() bool { return v == Copied || v == Forced }

// A Difference is a field or a document in which the state store differs from the files.
type Difference struct {
	// Document is a title, such as "InstanceGroup nodes". Field is empty for all of it.
	Document, Field string
	// Written and Stored are the values in the files and in the state store, without secrets. Each is empty if it is not set.
	Written, Stored string
	Verdict         Verdict
}

// present is the value of a whole document.
const present = "present"

// String describes the edit that gives the files the state store's value.
func (d Difference) String() string {
	switch {
	case d.Field != "":
		return printable.Line(fmt.Sprintf("%s: %s %s → %s", d.Document, d.Field, cmp.Or(d.Written, "unset"), cmp.Or(d.Stored, "unset")))
	case d.Stored == "":
		return printable.Line(d.Document + ": not in the state store")
	}
	return printable.Line(d.Document + ": only in the state store")
}

// describe returns a difference for each value in a decision.
func (d decision) describe(title string) (differences []Difference) {
	if len(d.Path) == 0 {
		whole := Difference{Document: title, Written: present, Verdict: d.verdict}
		if d.Old == nil {
			whole = Difference{Document: title, Stored: present, Verdict: d.verdict}
		}

		// Whoever must write the document by hand needs its fields.
		differences = append(differences, whole)
		if d.Old != nil || (d.verdict != Templated && d.verdict != Unwritable) {
			return differences
		}
	}

	for _, leaf := range d.Leaves(yamldoc.Children) {
		if len(leaf.Path) == 0 || (leaf.Path[0] == "metadata" && yamldoc.IsEmpty(leaf.Old) && yamldoc.IsEmpty(leaf.New)) {
			continue
		}

		// The title is a part of the path, because it says whether this is a Secret.
		keyPath := leaf.Path
		if strings.HasPrefix(title, "Secret ") {
			keyPath = slices.Concat([]string{title}, keyPath)
		}
		differences = append(differences, Difference{
			Document: title,
			Field:    strings.Join(leaf.Path, "."),
			Written:  redact.Setting(keyPath, leaf.Old),
			Stored:   redact.Setting(keyPath, leaf.New),
			Verdict:  d.verdict,
		})
	}
	return differences
}
