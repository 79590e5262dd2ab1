package changelog

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/printable"
)

// A Gap is what the commits of a range do not explain.
type Gap struct {
	// Reason is a sentence.
	Reason string `json:"reason"`
	// Fields are the first 500 edits that have no commit, if they are known.
	Fields []ManifestEdit `json:"fields,omitempty"`
}

// IsZero reports whether there is no gap.
func (g Gap) IsZero() bool { return g.Reason == "" }

// findGap checks commits against the real difference between two versions. It does not depend on how they were found.
func findGap(base, head version, commits []Commit) Gap {
	switch {
	case base.commit == "":
		return Gap{Reason: "it is not known which commit was applied before, so earlier changes are not listed"}
	case !base.isReadable():
		return Gap{Reason: fmt.Sprintf("the manifests of commit %.10s, which was applied before, cannot be read", base.commit)}
	}

	isExplained := func(edit ManifestEdit) bool { return explains(commits, edit) }
	unexplained := slices.DeleteFunc(ListEdits(base.objects, head.objects), isExplained)
	if len(unexplained) == 0 {
		return Gap{}
	}

	return Gap{
		Reason: fmt.Sprintf("%s changed since commit %.10s in no listed commit; the branch was force-pushed, or has too many changes",
			printable.Count(len(unexplained), "field"), base.commit),
		Fields: unexplained[:min(len(unexplained), maxFields)],
	}
}

// explains reports whether the last listed edit of a field has left it as the real edit does.
func explains(commits []Commit, actual ManifestEdit) bool {
	for _, commit := range slices.Backward(commits) {
		for _, listed := range commit.Fields {
			if !actual.IsAffectedBy(listed.ManifestEdit) {
				continue
			}

			// A list or a map can be edited in parts, whose values are not comparable with that of the whole.
			isComparable := listed.Path == actual.Path && listed.IsItem == actual.IsItem
			return !isComparable || listed.newValue().mayEqual(actual.newValue())
		}
	}
	return false
}
