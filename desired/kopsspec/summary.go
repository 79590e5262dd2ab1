package kopsspec

import (
	"regexp"
	"strings"
)

// A Summary has the fields of a Cluster document that are needed to find its state store and to tell whether it is paused. Fields
// that could not be read are empty.
type Summary struct {
	// ConfigBase has no final slash.
	ConfigBase string
	// Region is that of the first zone.
	Region string
	// Paused is the value of the annotation quorate.dev/paused.
	Paused string
}

var (
	// regionOfZone captures us-east-1 in "zone: us-east-1a", in YAML or JSON.
	regionOfZone = regexp.MustCompile(`\bzone"?: *["']?([a-z]{2}(?:-[a-z]+)+-\d+)`)

	// These capture kind, metadata.name and spec.configBase in a document that is not valid YAML.
	kindLine       = regexp.MustCompile(`(?m)^kind: *["']?(\w+)`)
	nameLine       = regexp.MustCompile(`(?m)^metadata:.*\n(?:[ \t#].*\n|\r?\n)*?[ \t]+name: *["']?([^\s"']+)`)
	configBaseLine = regexp.MustCompile(`(?m)^[ \t]+configBase: *["']?([^\s"']+)`)
)

// SummarizeCluster returns a summary of each Cluster document in a file that has this name. The documents need not be valid: a
// mistake in one must not keep its cluster from being paused.
func SummarizeCluster(data []byte, name string) []Summary {
	var summaries []Summary
	for c := range splitDocuments(salvageText(data)) {
		id, summary := summarizeChunk(c)
		if id.Kind == KindCluster && id.Name == name {
			summary.ConfigBase = strings.TrimRight(summary.ConfigBase, "/")
			summary.Region = firstMatch(regionOfZone, c.text)
			summaries = append(summaries, summary)
		}
	}
	return summaries
}

// summarizeChunk reads the first document of a chunk. If that cannot be parsed, it searches the text.
func summarizeChunk(c chunk) (Identity, Summary) {
	root, ok := expandFirstDocument(c)
	if !ok {
		id := Identity{Kind: firstMatch(kindLine, c.text), Name: firstMatch(nameLine, c.text)}
		return id, Summary{ConfigBase: firstMatch(configBaseLine, c.text)}
	}

	textAt := func(keys ...string) string {
		if v := root.lookup(keys...); !v.isNull() {
			return v.text
		}
		return ""
	}
	id := Identity{Kind: textAt("kind"), Name: textAt("metadata", "name")}
	return id, Summary{ConfigBase: textAt("spec", "configBase"), Paused: textAt("metadata", "annotations", "quorate.dev/paused")}
}

// expandFirstDocument returns the first document of a chunk, as far as its values are valid. ok is false if there is none, or it
// has a syntax error or exceeds a limit.
func expandFirstDocument(c chunk) (root *value, ok bool) {
	for node, err := range parseDocuments(c.text) {
		if err != nil {
			return nil, false
		}

		expansion := expander{maxValues: MaxValues}
		root = expansion.expand(node, 0)
		return root, !expansion.limitExceeded
	}
	return nil, false
}
