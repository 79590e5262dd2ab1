package audit

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// formatNoteLine returns the line of a commit's note that names a cluster's newest record about that commit. An attacker who
// deletes that record must therefore edit the note, too.
func formatNoteLine(link Link) string {
	return fmt.Sprintf("audit: %s record %d sha256:%s", link.Cluster, link.Sequence, link.SHA256)
}

// noteLinePattern captures the cluster, the sequence number and the hash.
var noteLinePattern = regexp.MustCompile(`^audit: (\S+) record (\d+) sha256:([0-9a-f]{64})$`)

// parseNoteLine is the inverse of [formatNoteLine]. It returns false for any other line.
func parseNoteLine(text string) (Link, bool) {
	match := noteLinePattern.FindStringSubmatch(text)
	if match == nil {
		return Link{}, false
	}

	sequence, err := strconv.Atoi(match[2])
	if err != nil {
		return Link{}, false
	}

	link := Link{Cluster: match[1], Sequence: sequence, SHA256: match[3]}
	if formatNoteLine(link) != text { // such as a number with leading zeros
		return Link{}, false
	}
	return link, true
}

// setNoteLine returns the note with a line for link at its end, and without any earlier audit line for the same cluster.
func setNoteLine(note string, link Link) string {
	var lines []string
	for text := range strings.Lines(note) {
		text = strings.TrimRight(text, "\n")
		if old, isAuditLine := parseNoteLine(text); !isAuditLine || old.Cluster != link.Cluster {
			lines = append(lines, text)
		}
	}

	lines = append(lines, formatNoteLine(link))
	return strings.Join(lines, "\n") + "\n"
}
