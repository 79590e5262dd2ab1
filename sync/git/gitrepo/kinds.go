package gitrepo

import (
	"bytes"
	"regexp"
	"strings"
)

// documentKinds records whether a file contains any kops document, and whether it contains a Cluster.
type documentKinds struct{ kops, cluster bool }

var (
	documentSeparator = regexp.MustCompile(`(?m)^---`)
	commentLine       = regexp.MustCompile(`(?m)^\s*#.*$`)

	// kopsVersion matches "apiVersion: kops.k8s.io/…" and the older "kops/…", and clusterKind matches "kind: Cluster". Both accept
	// quotes, YAML's flow style and JSON.
	kopsVersion = regexp.MustCompile(`(^|[\s{,"'])apiVersion["']?\s*:\s*["']?kops[./]`)
	clusterKind = regexp.MustCompile(`(^|[\s{,"'])kind["']?\s*:\s*["']?Cluster["']?\s*([,}#\n\r]|$)`)
)

// detectKinds scans the text without decoding it, so that a file with a syntax error still reaches the decoder, which reports
// the position of the error.
func detectKinds(data []byte) documentKinds {
	var kinds documentKinds
	if !bytes.Contains(data, []byte("kops")) {
		return kinds
	}

	const separator = "\x00"
	text := strings.TrimPrefix(string(data), "\ufeff") // the byte order mark
	text = documentSeparator.ReplaceAllString(text, separator)
	for doc := range strings.SplitSeq(text, separator) {
		doc = commentLine.ReplaceAllString(doc, "")
		if !kopsVersion.MatchString(doc) {
			continue
		}
		kinds.kops = true
		kinds.cluster = kinds.cluster || clusterKind.MatchString(doc)
	}
	return kinds
}
