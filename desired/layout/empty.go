package layout

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate/desired/templates"
)

// Say that "generate > batch.yaml" fails, and the result is committed. Read as a file without documents, it would delete the group.
// So an empty file is an error wherever a manifest could be. No generator fails by writing a comment, so comments count as content.

const reasonEmpty = "the file is empty; restore its content, or delete the file to delete what it described, " +
	"or add a comment to keep it without documents"

// isEmptyManifest reports whether a YAML file has neither a comment nor a value. The last words are what yq and jq print for no data.
func isEmptyManifest(text []byte) bool {
	return hasOnlyWords(text, "---", "...", "null", "~", "{}", "[]")
}

// isEmptyInput is [isEmptyManifest] for a template, a snippet or values, in which {} or [] can be meant.
func isEmptyInput(text []byte) bool { return hasOnlyWords(text, "---", "...", "null") }

// hasOnlyWords reports whether a text has nothing but white space and the given words. A byte order mark of any encoding counts as
// space, and so do the zeros that a crash leaves in a file.
func hasOnlyWords(text []byte, words ...string) bool {
	isSpace := func(r rune) bool { return unicode.IsSpace(r) || r == 0 || r == '\ufeff' || r == utf8.RuneError }
	for word := range bytes.FieldsFuncSeq(text, isSpace) {
		if !slices.Contains(words, string(word)) {
			return false
		}
	}
	return true
}

// hasOwnFormat reports whether a YAML file with this name is never a manifest, so that it cannot have lost one.
func hasOwnFormat(name string) bool {
	return name == rulesFile || name == templates.ConfigFile || isGenerator(name)
}

// mayHaveHadCluster reports whether an empty file outside all clusters' folders may have been the only file of a cluster. Nothing
// in it tells it from another tool's placeholder, so this goes by its path: it is named like a cluster's file, or its folder is
// beside that of a cluster. parents are the folders that contain a cluster's folder.
func mayHaveHadCluster(file string, parents map[string]bool) bool {
	dir := path.Dir(file)
	stem := strings.TrimSuffix(path.Base(file), path.Ext(file))
	isDomain := func(name string) bool { return strings.Count(name, ".") >= 2 }
	if stem == "cluster" || isDomain(stem) || isDomain(path.Base(dir)) {
		return true
	}

	// The root has the folders of all other tools.
	parent := path.Dir(dir)
	return parent != "." && parents[parent]
}
