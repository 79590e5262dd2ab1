package kopsspec

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
)

// The kinds of kops's documents.
const (
	KindCluster       = "Cluster"
	KindInstanceGroup = "InstanceGroup"
	KindSSHCredential = "SSHCredential"
)

// Identity says what a kops document describes. Fields that could not be read are empty.
type Identity struct {
	Kind, Name string
	// Cluster is the name of a Cluster document, and the cluster label of any other.
	Cluster string
	// Line is where the document starts, counted from 1.
	Line int
}

// Identify lists the documents of a file that are meant for kops. Unlike [Decode], it also recognizes documents that have
// syntax errors, a misspelled apiVersion or kind, or an encoding that YAML does not allow.
func Identify(data []byte) []Identity {
	var found []Identity
	for c := range splitDocuments(salvageText(data)) {
		if len(found) > MaxDocuments {
			break
		}
		if ids, ok := identifyYAML(c); ok {
			found = append(found, ids...)
		} else if id, ok := identifyText(c); ok {
			found = append(found, id)
		}
	}
	return found
}

// identifyYAML returns the identities of the kops documents in a chunk, the text between two "---" markers. ok is false if the
// chunk cannot be parsed.
func identifyYAML(c chunk) (found []Identity, ok bool) {
	for node, err := range parseDocuments(c.text) {
		if err != nil {
			return nil, false
		}

		expansion := expander{lineOffset: c.lineOffset, maxValues: MaxValues}
		top := expansion.expand(node, 0)
		if len(expansion.problems) > 0 {
			return nil, false
		}

		// kops prints several documents as a JSON array, kubectl as a List.
		for _, document := range slices.Concat([]*value{top}, top.items, top.lookup("items").items) {
			if resemblesKops(document) {
				found = append(found, newIdentity(
					document.lookup("kind").text,
					document.lookup("metadata", "name").text,
					document.lookup("metadata", "labels", ClusterLabel).text,
					document.line,
				))
			}
		}
	}
	return found, true
}

var (
	commentLine = regexp.MustCompile(`(?m)^\s*#.*$`)
	versionText = fieldPattern("apiVersion")
	kindText    = fieldPattern("kind")
	nameText    = fieldPattern("name")
	labelText   = fieldPattern(ClusterLabel)
)

// fieldPattern returns a regexp that matches a key and captures its value, in block style, flow style and JSON.
func fieldPattern(key string) *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[\s{,"'\x{feff}])` + regexp.QuoteMeta(key) + `["']?[ \t]*:[ \t]*["']?([^\s"',}#]+)`)
}

// identifyText extracts an identity from a chunk that is not valid YAML, using regexps. It reports whether the chunk seems to
// be a kops document.
func identifyText(c chunk) (Identity, bool) {
	text := commentLine.ReplaceAll(c.text, nil)

	_, metadata, _ := bytes.Cut(text, []byte("metadata"))
	kind := firstMatch(kindText, text)
	label := firstMatch(labelText, text)
	if !isKopsType(firstMatch(versionText, text), kind, label) {
		return Identity{}, false
	}
	return newIdentity(kind, firstMatch(nameText, metadata), label, c.lineOffset+1), true
}

// firstMatch returns what the first match of a pattern captures, or "".
func firstMatch(pattern *regexp.Regexp, text []byte) string {
	if match := pattern.FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}

func newIdentity(kind, name, label string, line int) Identity {
	if kind == KindCluster {
		label = name
	}
	return Identity{Kind: kind, Name: name, Cluster: label, Line: line}
}

// resemblesKops reports whether a parsed document is meant for kops; see [isKopsType].
func resemblesKops(v *value) bool {
	return isKopsType(v.lookup("apiVersion").text, v.lookup("kind").text, v.lookup("metadata", "labels", ClusterLabel).text)
}

// isKopsType reports whether a document is meant for kops, even with a typo in apiVersion or kind. The kind alone is not
// enough, because other APIs have kinds with the same names.
func isKopsType(version, kind, clusterLabel string) bool {
	group, _, _ := strings.Cut(strings.ToLower(version), "/")
	nearVersion := strings.HasPrefix(group, "kops") || IsTypo(group, "kops.k8s.io") || group == "v1alpha2"
	switch {
	case isKopsAPIVersion(version):
		return true
	case IsTypo(kind, KindInstanceGroup), IsTypo(kind, KindSSHCredential):
		return nearVersion || clusterLabel != ""
	}
	return kind == KindCluster && nearVersion
}

// IsTypo reports whether two names differ by at most two edits.
func IsTypo(a, b string) bool {
	longer := max(len(a), len(b))
	shorter := min(len(a), len(b))
	if longer > maxNameLength || longer-shorter > maxTypoEdits {
		return false
	}
	return levenshtein.Distance(a, b, nil) <= maxTypoEdits
}

// maxNameLength is the maximum length of a DNS name. It bounds the work of [IsTypo].
const maxNameLength = 253
