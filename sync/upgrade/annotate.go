package upgrade

import (
	"bytes"
	"iter"
	"regexp"
	"slices"
	"strconv"
)

var (
	// documentStart matches the line that separates two YAML documents.
	documentStart = regexp.MustCompile(`(?m)^---`)
	// These match a key whose value is a mapping on the following lines. Their groups are the key's indentation and the line's end.
	blockAnnotations = regexp.MustCompile(`(?m)^( +)["']?annotations["']?:[ \t]*(?:&\S+[ \t]*)?(?:#[^\r\n]*)?(\r?\n)`)
	blockMetadata    = regexp.MustCompile(`(?m)^( *)["']?metadata["']?:[ \t]*(?:&\S+[ \t]*)?(?:#[^\r\n]*)?(\r?\n)`)
	// These match a key up to the brace that opens its value.
	flowAnnotations = regexp.MustCompile(`["']?\bannotations["']?:\s*(?:&\S+\s+)?\{`)
	flowMetadata    = regexp.MustCompile(`["']?\bmetadata["']?:\s*(?:&\S+\s+)?\{`)
	// nullAnnotations matches the key with a value that says that there are none, which is its group.
	nullAnnotations = regexp.MustCompile(`\bannotations["']?:[ \t]*(null|~)`)
	// firstEntry matches the lines up to the first key of a mapping. Its group is the indentation of that key.
	firstEntry = regexp.MustCompile(`\A(?:[ \t]*(?:#[^\r\n]*|\{\{[^\r\n]*)?\r?\n)*( *)`)
)

// annotationEdits yields copies of text in which one place that could be the right one has the annotation's new value. The caller
// finds out which it is.
func annotationEdits(text []byte, change Change) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for at := range splitDocuments(text) {
			for _, edited := range annotateDocument(text[at.start:at.end], change) {
				if !yield(slices.Concat(text[:at.start], edited, text[at.end:])) {
					return
				}
			}
		}
	}
}

// annotateDocument returns the edits of one YAML document. Each costs a parse, or a run of kops for a template, so it leaves out the
// documents that cannot be the group's.
func annotateDocument(document []byte, change Change) (edits [][]byte) {
	isTemplate := bytes.Contains(document, []byte("{{"))
	if !isTemplate && !bytes.Contains(document, []byte(change.InstanceGroup)) {
		return nil
	}

	replace := func(start, end int, text string) {
		edits = append(edits, slices.Concat(document[:start], []byte(text), document[end:]))
	}
	value := strconv.Quote(change.To)

	if change.From != "" {
		written := regexp.MustCompile(regexp.QuoteMeta(change.Annotation) + `["']?:[ \t]*(["']?` + regexp.QuoteMeta(change.From) + `["']?)`)
		for _, match := range written.FindAllSubmatchIndex(document, -1) {
			replace(match[2], match[3], value)
		}
		return edits
	}

	// Annotations that exist come first: a second key of that name would hide them.
	blockEntry := change.Annotation + ": " + value
	flowEntry := strconv.Quote(change.Annotation) + ": " + value
	for _, match := range blockAnnotations.FindAllSubmatchIndex(document, -1) {
		indent, _, lineEnd := readIndentation(document, match)
		replace(match[1], match[1], indent+blockEntry+lineEnd)
	}
	for _, match := range flowAnnotations.FindAllIndex(document, -1) {
		replace(match[1], match[1], flowEntry+separatorBefore(document[match[1]:]))
	}
	for _, match := range nullAnnotations.FindAllSubmatchIndex(document, -1) {
		replace(match[2], match[3], "{"+flowEntry+"}")
	}

	for _, match := range blockMetadata.FindAllSubmatchIndex(document, -1) {
		indent, step, lineEnd := readIndentation(document, match)
		replace(match[1], match[1], indent+"annotations:"+lineEnd+indent+step+blockEntry+lineEnd)
	}
	for _, match := range flowMetadata.FindAllIndex(document, -1) {
		replace(match[1], match[1], `"annotations": {`+flowEntry+"}"+separatorBefore(document[match[1]:]))
	}
	return edits
}

// readIndentation returns the indentation of the entries below a key, by how much that exceeds the key's, and how its line ends.
func readIndentation(document []byte, key []int) (indent, step, lineEnd string) {
	outer := string(document[key[2]:key[3]])
	indent = string(firstEntry.FindSubmatch(document[key[1]:])[1])
	if len(indent) <= len(outer) { // the mapping is empty
		indent = outer + "  "
	}
	return indent, indent[len(outer):], string(document[key[4]:key[5]])
}

// separatorBefore returns what must follow a new first entry of a mapping in braces, given the rest of that mapping.
func separatorBefore(rest []byte) string {
	if bytes.HasPrefix(bytes.TrimSpace(rest), []byte("}")) {
		return ""
	}
	if len(rest) > len(bytes.TrimLeft(rest, " \r\n")) {
		return ","
	}
	return ", "
}
