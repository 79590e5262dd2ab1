package condition

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/printable"
)

// MaxReason is the length of the longest reason, in characters. That is one line of a wide terminal.
const MaxReason = 120

// A Description is a condition as people read it. The commands, the web UI, notifications and comments show these fields, in
// this order.
type Description struct {
	// Reason is one sentence of at most [MaxReason] characters.
	Reason string
	Who    Actor
	// Remedy is empty for most conditions that end by themselves. Its commands have the full names that AWS needs.
	Remedy string
	// Details are the rest of the message. They may be empty.
	Details string
}

// Describe returns the fields of the condition. cluster is the name of the cluster that it is about, so that
// autoscaling-group/nodes.prod.example.com becomes "group nodes", as in the manifests. With "", the names stay as they are.
//
// A message begins with its reason, as a commit message begins with its subject. The reason ends at the first colon, semicolon
// or full stop.
func (c Condition) Describe(cluster string) Description {
	cause := ShortenNames(printable.Line(c.Cause()), cluster)
	reason, details := cutReason(cause)

	// Another program's error can be of any length, and its first clause rarely says what went wrong.
	if fixed := messages[c.MessageID].reason; fixed != "" {
		reason, details = fixed, cause
	}
	if utf8.RuneCountInString(reason) > MaxReason {
		reason, details = printable.Shorten(reason, MaxReason), cause
	}

	// A commit status has no room to say where an annotation goes.
	remedy := printable.Line(c.Remedy())
	if endsInAnnotation.MatchString(remedy) {
		remedy += " (an annotation of the Cluster in Git)"
	}

	return Description{
		Reason:  reason,
		Who:     c.Who,
		Remedy:  remedy,
		Details: details,
	}
}

var (
	endsInAnnotation = regexp.MustCompile(`quorate\.dev/(?:confirm|ignore-health)(?:: \S+)?$`)
	clauseEnd        = regexp.MustCompile(`[:;.] `)
	// longLabel matches "control plane 1/3", and the name that ShortenNames gives to a launch template.
	longLabel = regexp.MustCompile(`^(?:[\w -]+ \d+/\d+|the launch template of group \S+)$`)
	// asideStart matches where a sentence goes on to a cause, a consequence or a remark in parentheses.
	asideStart = regexp.MustCompile(`, (?:so|because|which|and) | \(`)
)

// cutReason cuts a message after its first clause. One or two words before a colon, such as "halted:" or "group nodes:", are
// only a label for that clause. A clause that is too long ends before the last aside that leaves it short enough.
func cutReason(message string) (reason, details string) {
	reason, details = message, ""
	start := 0
	for _, end := range clauseEnd.FindAllStringIndex(message, -1) {
		before := message[:end[0]]
		isShort := len(strings.Fields(before[start:])) <= 2
		isLabel := message[end[0]] == ':' && (isShort || longLabel.MatchString(before))
		if !isLabel && !endsInBrackets(before) {
			reason, details = before, message[end[1]:]
			break
		}
		start = end[1]
	}

	for _, aside := range slices.Backward(asideStart.FindAllStringIndex(reason, -1)) {
		if before := message[:aside[0]]; utf8.RuneCountInString(reason) > MaxReason && !endsInBrackets(before) {
			reason, details = before, strings.TrimLeft(message[aside[0]:], ", ")
		}
	}
	return reason, details
}

// endsInBrackets reports whether the text has an open parenthesis or quotation mark.
func endsInBrackets(text string) bool {
	return strings.Count(text, "(") > strings.Count(text, ")") || strings.Count(text, `"`)%2 == 1
}

// ShortenNames returns the text with the names that the manifests of a cluster use, in place of those that kops derives from
// them. With an empty cluster name, it returns the text as it is.
func ShortenNames(text, cluster string) string {
	if cluster == "" {
		return text
	}

	// kops names a group NAME.CLUSTER, with "masters" or "apiservers" in between for those roles.
	group := regexp.MustCompile(`(?P<before>(?:^|[ (])(?:--[\w-]+ )?)(?:group )?(?P<kind>autoscaling-group/|launch-template/)?` +
		`(?P<name>[\w-]+)(?:\.masters|\.apiservers)?\.` + regexp.QuoteMeta(cluster) + `(?P<after>$|[ ,;:)']|\.\s|\.$)`)

	return group.ReplaceAllStringFunc(text, func(match string) string {
		parts := group.FindStringSubmatch(match)
		before, kind, name, after := parts[1], parts[2], parts[3], parts[4]

		isFlagValue := strings.Contains(before, "--")
		isDNSName := kind == "" && (name == "api" || name == "bastion")
		switch {
		case isFlagValue, isDNSName:
			return match
		case kind == "launch-template/":
			return before + "the launch template of group " + name + after
		}
		return before + "group " + name + after
	})
}
