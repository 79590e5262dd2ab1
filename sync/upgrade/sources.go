package upgrade

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// sourceFiles lists the files that a unit is made from. The files that are most likely to set a value come first.
func sourceFiles(unit gitrepo.Unit) (files []templates.File) {
	for _, file := range unit.Files {
		files = append(files, templates.File{Path: file.Path, Data: file.Data})
	}
	if input := unit.Template; input != nil {
		values := slices.Clone(input.Values)
		slices.Reverse(values) // the last values file takes precedence
		return slices.Concat(values, files, input.Templates, input.Snippets)
	}
	return files
}

// withFiles returns a copy of the unit with some files replaced. Each replacement changes the unit's hash, because the reader
// caches units by their hash.
func withFiles(unit gitrepo.Unit, files map[string][]byte) gitrepo.Unit {
	replace := func(path string, data *[]byte) {
		if edited, found := files[path]; found {
			*data = edited
			hashed := fmt.Appendf(nil, "%s %s\n%s", unit.TreeHash, path, edited)
			unit.TreeHash = fmt.Sprintf("%x", sha256.Sum256(hashed))
		}
	}
	replaceAll := func(list []templates.File) []templates.File {
		list = slices.Clone(list)
		for i := range list {
			replace(list[i].Path, &list[i].Data)
		}
		return list
	}

	unit.Files = slices.Clone(unit.Files)
	for i := range unit.Files {
		replace(unit.Files[i].Path, &unit.Files[i].Data)
	}

	if unit.Template != nil {
		input := *unit.Template
		input.Templates = replaceAll(input.Templates)
		input.Values = replaceAll(input.Values)
		input.Snippets = replaceAll(input.Snippets)
		unit.Template = &input
	}
	return unit
}

// candidateEdits yields one copy of text for each occurrence of the old value, with that occurrence replaced.
func candidateEdits(text []byte, change Change) iter.Seq[[]byte] {
	from, to := searchTexts(change)

	return func(yield func([]byte) bool) {
		if from == "" {
			return
		}

		for searched := 0; searched < len(text); {
			offset := bytes.Index(text[searched:], []byte(from))
			if offset < 0 {
				return
			}

			start := searched + offset
			end := start + len(from)
			if !yield(slices.Concat(text[:start], []byte(to), text[end:])) {
				return
			}
			searched = end
		}
	}
}

// searchTexts returns the text to search for, and its replacement. They leave out what a template may add: the "v" of a version,
// and all but the build date of an image if the rest of its name stays the same.
func searchTexts(change Change) (from, to string) {
	if change.isVersion() {
		return strings.TrimPrefix(change.From, "v"), strings.TrimPrefix(change.To, "v")
	}

	dateStart := strings.LastIndex(change.From, "-") + 1
	if strings.HasPrefix(change.To, change.From[:dateStart]) {
		return change.From[dateStart:], change.To[dateStart:]
	}
	return change.From, change.To
}
