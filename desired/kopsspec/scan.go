package kopsspec

import (
	"bytes"
	"regexp"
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
	manifestStart = regexp.MustCompile(`\A(\s*#.*\n)*\s*(---\s+(#.*\s+)*)*[\[{\s"]*(apiVersion|kind|metadata|spec)"?\s*:`)
)

// ScanKinds searches a file without parsing it. That is fast enough for every file of a repository, and a file with a syntax error
// still reaches [Decode], which reports the position of the error.
func ScanKinds(data []byte) Kinds {
	var kinds Kinds
	if !MentionsKops(data) {
		return kinds
	}

	for _, doc := range documentSeparator.Split(string(salvageText(data)), -1) {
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
	if bytes.IndexByte(data, 0) >= 0 { // in wider encodings, NULs separate the letters
		data = bytes.ReplaceAll(data, []byte{0}, nil)
	}
	return bytes.Contains(data, []byte("kops"))
}

// MayHaveGroup reports whether a file may be meant to describe an instance group, even if its apiVersion is wrong.
func MayHaveGroup(data []byte) bool {
	return MentionsKops(data) && bytes.Contains(salvageText(data), []byte(KindInstanceGroup))
}

// BeginsLikeManifest tells a manifest from documentation and source code that quote one.
func BeginsLikeManifest(data []byte) bool { return manifestStart.Match(Text(data)) }

var (
	rulesKind    = regexp.MustCompile(`(?m)^(\{[^#\n]*?|\s*")?kind["']?\s*:\s*["']?Rules["']?\s*([,}#]|$)`)
	rulesContent = regexp.MustCompile(`quorate\.dev|(?m)^environments\s*:`)
)

// FindRules returns the line at which a file says that it has Quorate's rules, or zero. It also finds rules that are not valid.
func FindRules(data []byte) (line int) {
	if !bytes.Contains(data, []byte("Rules")) && bytes.IndexByte(data, 0) < 0 {
		return 0
	}

	text := Text(data)
	at := rulesKind.FindIndex(text)
	if at == nil || !rulesContent.Match(text) {
		return 0
	}
	return 1 + bytes.Count(bytes.TrimRight(text[:at[1]], "\r\n \t"), []byte("\n"))
}
