package diff

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// documentChanges compares two versions of a YAML file, and returns one change for each setting that differs. If the files
// cannot be parsed or differ only in formatting, it returns a single "content" change, because instances compare the files byte
// by byte.
func documentChanges(file, want, have string) []FieldChange {
	if want == have {
		return nil
	}

	differ := documentDiff{file: file}
	wantDocument, wantOK := readDocument(want)
	haveDocument, haveOK := readDocument(have)
	if wantOK && haveOK {
		differ.isSecret = isSecretObject(wantDocument) || isSecretObject(haveDocument)
		differ.diffValues(nil, wantDocument, haveDocument)
		if len(differ.changes) == 0 && strings.HasSuffix(file, "/control/etcd-cluster-spec") {
			return nil // etcd-manager reformats this file whenever it creates or restores a cluster
		}
	}

	if len(differ.changes) == 0 {
		return []FieldChange{{Path: "content", Have: formatLength(have), Want: formatLength(want), Effect: InPlace}}
	}
	if significant := slices.DeleteFunc(slices.Clone(differ.changes), isGenerationOrHash); len(significant) > 0 {
		return significant
	}
	return differ.changes
}

func isSecretObject(document any) bool { return strings.HasPrefix(itemName(document), "Secret ") }

// isGenerationOrHash reports whether a setting is a generation counter or a hash, which only changes because other settings did.
func isGenerationOrHash(c FieldChange) bool {
	return c.Setting == "metadata.generation" || strings.HasSuffix(c.Setting, ".manifestHash")
}

func formatLength(text string) string { return fmt.Sprintf("%d bytes", len(text)) }

// A documentDiff collects the differences between two versions of one file.
type documentDiff struct {
	file    string
	changes []FieldChange
	// isSecret is set if the file is a single Kubernetes Secret. In a file with several documents, each path includes the kind
	// instead.
	isSecret bool
}

// diffValues recursively compares the values at keyPath, and records a change for each leaf that differs.
func (d *documentDiff) diffValues(keyPath []string, want, have any) {
	wantChildren, wantHasChildren := namedChildren(want)
	haveChildren, haveHasChildren := namedChildren(have)
	if !wantHasChildren || !haveHasChildren {
		if !equalAsText(want, have) {
			d.addChange(keyPath, want, have)
		}
		return
	}

	for _, key := range unionKeys(wantChildren, haveChildren) {
		childPath := append(slices.Clone(keyPath), key)
		d.diffValues(childPath, wantChildren[key], haveChildren[key])
	}
}

func equalAsText(want, have any) bool { return fmt.Sprint(want) == fmt.Sprint(have) }

// addChange records that the setting at keyPath differs, with both values formatted for display. Duplicates are dropped.
func (d *documentDiff) addChange(keyPath []string, want, have any) {
	if slices.Contains(keyPath, "args") {
		want, have = withoutCommonArgs(want, have)
	}

	displayPath := keyPath
	if d.isSecret {
		// This path matches secretPattern, so formatSetting hides every value.
		displayPath = []string{"Secret"}
	}
	change := FieldChange{
		Setting: strings.Join(keyPath, "."),
		Have:    formatSetting(displayPath, have),
		Want:    formatSetting(displayPath, want),
		Effect:  InPlace,
	}
	change.Topic, change.Path = labelSetting(d.file, change.Setting)

	// Values that are hidden or only counted can look the same although they differ.
	if change.Have == change.Want && change.Have != "" {
		change.Want += changedSuffix
	}

	change = withoutImageDigests(change)
	if len(keyPath) > 0 && keyPath[len(keyPath)-1] == "image" {
		change = withImageTagLabel(d.file, change)
	}

	isDuplicate := slices.ContainsFunc(d.changes, func(f FieldChange) bool {
		return f.Path == change.Path && f.Have == change.Have && f.Want == change.Want
	})
	if !isDuplicate {
		d.changes = append(d.changes, change)
	}
}

// withoutCommonArgs reduces two lists of command-line arguments to those that differ. Other values are returned unchanged.
func withoutCommonArgs(want, have any) (onlyWant, onlyHave any) {
	wantItems, _ := want.([]any)
	haveItems, _ := have.([]any)
	if len(wantItems) == 0 || len(haveItems) == 0 {
		return want, have
	}

	// A secret is recognized by its flag, which both lists may have in common.
	if secretPattern.MatchString(fmt.Sprint(wantItems, haveItems)) {
		return want, have
	}
	return subtractItems(wantItems, haveItems), subtractItems(haveItems, wantItems)
}

func subtractItems(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return equalAsText(item, other) })
	})
}

// bootChanges returns a summary of the differences in the files that a group's instances boot from, or one placeholder change if
// their desired content is not known yet.
func bootChanges(want, have topology.AutoScalingGroup) []FieldChange {
	if want.BootFilesPending != "" {
		return []FieldChange{{
			Path:   "bootFiles",
			Have:   "as they are",
			Want:   "not known yet: " + want.BootFilesPending,
			Effect: InPlace,
		}}
	}
	return summarizeChanges(fileChanges(want.BootFiles, have.BootFiles))
}

// fileChanges compares each file in want with the file of the same path in have. Files that are only in have are ignored.
func fileChanges(want, have []topology.BootFile) []FieldChange {
	var all []FieldChange
	for _, file := range want {
		i := slices.IndexFunc(have, func(f topology.BootFile) bool { return f.Path == file.Path })
		if i < 0 {
			all = append(all, FieldChange{Path: path.Base(file.Path), Want: "made", Effect: InPlace})
			continue
		}
		all = append(all, documentChanges(file.Path, file.Content, have[i].Content)...)
	}
	return all
}
