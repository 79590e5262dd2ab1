package render

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

// maxListedItems is how many of the items that a list gains, or loses, are named. The JSON output has both whole lists.
const maxListedItems = 5

// describeField says in one line how a field changes, such as "max: 3 → 6". quote formats the field's name and each of its
// values, which are untrusted.
func describeField(field diff.FieldChange, quote func(string) string) string {
	name := quote(field.Path)
	if field.IsOpaque() {
		return name + " changes"
	}
	if edit := describeListEdit(field, quote); edit != "" {
		return name + ": " + edit
	}

	have, want := truncateValues(field.Have, field.Want, maxTextValueLength)
	return name + ": " + quote(have) + " → " + quote(want)
}

// isCountOfMore reports whether a field only stands for those that are not listed. Its path is then a text such as "and 3 more".
func isCountOfMore(field diff.FieldChange) bool {
	return field.Setting == "" && field.Have == "" && field.Want == ""
}

// describeListEdit names the items that a list of strings gains and loses. It returns "" for any other value, and for a list that
// is only reordered.
func describeListEdit(field diff.FieldChange, quote func(string) string) string {
	var have, want []string
	if err := json.Unmarshal([]byte(field.Have), &have); err != nil {
		return ""
	}
	if err := json.Unmarshal([]byte(field.Want), &want); err != nil {
		return ""
	}

	var edits []string
	if added := listMissing(want, have, quote); added != "" {
		edits = append(edits, "add "+added)
	}
	if removed := listMissing(have, want, quote); removed != "" {
		edits = append(edits, "remove "+removed)
	}
	return strings.Join(edits, "; ")
}

// listMissing names the items that others lacks.
func listMissing(items, others []string, quote func(string) string) string {
	var names []string
	for _, item := range items {
		if !slices.Contains(others, item) {
			names = append(names, quote(printable.Shorten(item, maxItemLength)))
		}
	}
	return printable.JoinFirst(names, maxListedItems, ", ")
}

// maxItemLength limits an item of a list, in characters. It is enough for the ARN of a target group.
const maxItemLength = 150

// maxTextValueLength is the length in characters at which a displayed value is truncated. The JSON output has the full value.
const maxTextValueLength = 96

// truncateValues formats the old and new value of a field for display. Values beyond limit are truncated so that the point where
// they start to differ stays visible.
func truncateValues(have, want string, limit int) (shortHave, shortWant string) {
	haveRunes := []rune(printable.Line(have))
	wantRunes := []rune(printable.Line(want))
	common := 0 // length of the common prefix
	for common < min(len(haveRunes), len(wantRunes)) && haveRunes[common] == wantRunes[common] {
		common++
	}

	leadingContext := limit / 4
	start := common - leadingContext
	if max(len(haveRunes), len(wantRunes)) <= limit || common < limit/2 {
		start = 0
	}
	return truncateFrom(haveRunes, start, limit), truncateFrom(wantRunes, start, limit)
}

// truncateFrom returns up to limit characters of value, starting at index from, with an ellipsis wherever text was
// cut. It returns "(none)" for an empty value, and for a list that is null in JSON.
func truncateFrom(value []rune, from, limit int) string {
	if len(value) == 0 || string(value) == "null" {
		return "(none)"
	}

	before := ""
	after := ""
	if from > 0 {
		before = "…"
		value = value[from:]
	}
	if len(value) > limit {
		value = value[:limit-1]
		after = "…"
	}
	return before + string(value) + after
}
