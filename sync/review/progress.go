package review

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/view/rollouts"
)

const (
	progressCommentName = "rollout"
	// barWidth is the width of the progress bar, in characters.
	barWidth = 20
	// maxUnfolded is the number of clusters above which those that need no attention are collapsed.
	maxUnfolded = 3
)

// inlineEscapes keep text from a manifest or a user from becoming markup, a link, a mention or a reference.
var inlineEscapes = strings.NewReplacer(
	"&", "&amp;",
	"<", "&lt;",
	">", "&gt;",
	"@", "@\u200b",
	"#", "#\u200b",
	"://", ":\u200b//",
	"www.", "www\u200b.",
	"`", "&#96;",
	"[", "&#91;",
	"*", "&#42;",
	"_", "&#95;",
	"~", "&#126;",
	"\\", "&#92;",
	"$", "&#36;",
)

func escapeInline(text string) string { return inlineEscapes.Replace(printable.Line(text)) }

// progressComment renders the comment on a merged pull request that shows each cluster's rollout: how far it has applied the
// change. Its text does not depend on the current time, so the comment is edited only when a rollout changes.
func progressComment(records []rollouts.Record) string {
	var b strings.Builder
	for _, record := range records {
		title := fmt.Sprintf("%s: rollout %s", escapeInline(record.Cluster), record.State)
		needsNoAttention := record.State == rollouts.Succeeded || record.State == rollouts.Waiting
		if needsNoAttention && len(records) > maxUnfolded {
			fmt.Fprintf(&b, "<details><summary>%s</summary>\n\n%s\n</details>\n\n", title, describeRollout(record))
		} else {
			fmt.Fprintf(&b, "### %s\n\n%s\n", title, describeRollout(record))
		}
	}
	return b.String()
}

// describeRollout returns the progress bar of a rollout, and a list of what is known about it.
func describeRollout(record rollouts.Record) string {
	var b strings.Builder
	writeField := func(label, text string) {
		if text != "" {
			fmt.Fprintf(&b, "- **%s:** %s\n", label, escapeInline(text))
		}
	}

	if record.Instances > 0 {
		filled := barWidth * record.Replaced / record.Instances
		bar := strings.Repeat("█", filled) + strings.Repeat("░", barWidth-filled)
		fmt.Fprintf(&b, "`%s` %s\n\n", bar, record.Progress())
	}

	writeField("Change", record.Change)
	writeField("Also pending at the merge", record.Own.AlsoPending)
	if record.State == rollouts.InProgress {
		writeField("Now", record.Reason.Message)
	} else {
		writeField("Reason", strings.TrimPrefix(record.Reason.Message, "paused: "))
	}
	writeField("To continue", record.Reason.Remedy)
	writeField("Approved by", record.Approvers)
	writeField("Rules overridden", record.Override)

	writeField("Started", formatTime(record.Started))
	if took := record.Duration(); took != "" {
		writeField("Ended", formatTime(record.Ended)+", after "+took)
	}
	if record.LowestQuorum.Members > 0 {
		writeField("Lowest etcd quorum", record.LowestQuorum.String()+" members healthy")
	}
	if len(record.Rollbacks) > 0 {
		writeField("Rollbacks", printable.JoinFirst(record.Rollbacks, maxUnfolded, ", "))
	} else if record.Instances > 0 && record.Duration() != "" {
		writeField("Rollbacks", "none")
	}
	return b.String()
}

func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04 UTC")
}
