package kopsspec

import (
	"bytes"
	"regexp"
	"strings"
)

// Kinds records whether a file contains any kops document, and whether it contains a Cluster.
type Kinds struct{ Kops, Cluster bool }

var (
	documentSeparator = regexp.MustCompile(`(?m)^---`)

	// kopsVersion matches "apiVersion: kops.k8s.io/…" and the older "kops/…", and clusterKind matches "kind: Cluster". Both accept
	// quotes, YAML's flow style and JSON.
	kopsVersion = regexp.MustCompile(`(^|[\s{,"'])apiVersion["']?\s*:\s*["']?kops[./]`)
	clusterKind = regexp.MustCompile(`(^|[\s{,"'])kind["']?\s*:\s*["']?Cluster["']?\s*([,}#\n\r]|$)`)

	// manifestStart matches a text whose first line, after comments, could be that of a kops document in YAML or JSON.
	manifestStart = regexp.MustCompile(`\A\x{feff}?(\s*#.*\n)*\s*(---\s+(#.*\s+)*)*[\[{\s"]*(apiVersion|kind|metadata|spec)"?\s*:`)
)

// ScanKinds searches a file without parsing it. That is fast enough for every file of a repository, and a file with a syntax error
// still reaches [Decode], which reports the position of the error.
func ScanKinds(data []byte) Kinds {
	var kinds Kinds
	if !MentionsKops(data) {
		return kinds
	}

	for _, doc := range documentSeparator.Split(strings.TrimPrefix(string(data), "\ufeff"), -1) {
		doc = commentLine.ReplaceAllString(doc, "")
		if !kopsVersion.MatchString(doc) {
			continue
		}
		kinds.Kops = true
		kinds.Cluster = kinds.Cluster || clusterKind.MatchString(doc)
	}
	return kinds
}

// MentionsKops is false only for a file that cannot contain a kops document.
func MentionsKops(data []byte) bool {
	const utf16 = "k\x00o\x00p\x00s"
	return bytes.Contains(data, []byte("kops")) || bytes.Contains(data, []byte(utf16))
}

// BeginsLikeManifest tells a manifest from documentation and source code that quote one.
func BeginsLikeManifest(data []byte) bool { return manifestStart.Match(data) }
