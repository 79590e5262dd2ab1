package host

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// StickyComment is a pull request comment that is updated in place rather than posted again.
type StickyComment struct {
	// Name identifies the comment, in a hidden marker. It consists of letters, digits and dashes.
	Name string
	// Body is Markdown. If it exceeds the host's limit, it is truncated at a line, with a note that says so.
	Body string
	// FullTextURL is the URL of the full text, linked if Body is truncated. It may be empty.
	FullTextURL string
}

// commentNamePattern allows up to 64 letters, digits and dashes, but no dash at the start.
const commentNamePattern = `[A-Za-z0-9][A-Za-z0-9-]{0,63}`

var (
	commentName = regexp.MustCompile(`^` + commentNamePattern + `$`)
	// anyMarker matches the marker at the start of a sticky comment, and captures its name.
	anyMarker = regexp.MustCompile(`^<!-- quorate:(` + commentNamePattern + `) -->`)
)

// UpsertComment posts a named comment on a pull request, or edits it in place if this account has already posted it.
func (h hostedRepo) UpsertComment(ctx context.Context, number int, sticky StickyComment) error {
	err := h.upsertComment(ctx, number, sticky)
	return h.wrapError(ctx, "comment on "+h.describePullRequest(number), err)
}

// upsertComment creates or updates a sticky comment. It searches for the comment each time, because a user may have deleted
// it. Only our own comments count, because any user can copy the marker. If concurrent writers have created several, the
// oldest is kept and the others are deleted.
func (h hostedRepo) upsertComment(ctx context.Context, number int, sticky StickyComment) error {
	body, err := sticky.render(h.provider.info().maxCommentBytes)
	if err != nil {
		return err
	}

	all, err := h.listOwnComments(ctx, number)
	if err != nil {
		return err
	}
	ours := slices.DeleteFunc(all, func(c Comment) bool { return !strings.HasPrefix(c.Body, sticky.marker()) })
	slices.SortFunc(ours, func(a, b Comment) int { return cmp.Compare(a.ID, b.ID) })

	if len(ours) == 0 {
		return h.createComment(ctx, number, body)
	}
	if !isSameText(ours[0].Body, body) {
		if err := h.editComment(ctx, number, ours[0].ID, body); err != nil {
			return err
		}
	}

	for _, duplicate := range ours[1:] {
		if err := h.deleteComment(ctx, number, duplicate.ID); err != nil {
			return err
		}
	}
	return nil
}

// StickyComments returns our oldest comment for each name. Other users' comments are ignored even if they have the marker.
func (h hostedRepo) StickyComments(ctx context.Context, number int) (map[string]Comment, error) {
	all, err := h.listOwnComments(ctx, number)
	if err != nil {
		return nil, h.wrapError(ctx, "read Quorate's comments on "+h.describePullRequest(number), err)
	}

	ours := map[string]Comment{}
	for _, comment := range all {
		match := anyMarker.FindStringSubmatch(comment.Body)
		if match == nil {
			continue
		}
		name := match[1]
		if other, known := ours[name]; !known || comment.ID < other.ID {
			ours[name] = comment
		}
	}
	return ours, nil
}

// listOwnComments returns the comments on a pull request that this account wrote.
func (h hostedRepo) listOwnComments(ctx context.Context, number int) ([]Comment, error) {
	me, err := h.currentUser(ctx)
	if err != nil {
		return nil, err
	}
	if me == "" {
		return nil, &Error{Class: ErrUnavailable, Detail: "it does not say to which user the credentials belong"}
	}

	all, err := h.Comments(ctx, number)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(c Comment) bool { return !strings.EqualFold(c.Author, me) }), nil
}

// isSameText compares two texts, ignoring line endings and surrounding whitespace, which hosts change.
func isSameText(a, b string) bool {
	normalize := func(s string) string { return strings.TrimSpace(strings.ReplaceAll(s, "\r\n", "\n")) }
	return normalize(a) == normalize(b)
}

// marker returns the HTML comment that identifies the sticky comment. Hosts do not display it.
func (s StickyComment) marker() string { return "<!-- quorate:" + s.Name + " -->" }

// render returns the marker and the body, truncated to limit bytes in total.
func (s StickyComment) render(limit int) (string, error) {
	if !commentName.MatchString(s.Name) {
		return "", &Error{Class: ErrRejected, Detail: fmt.Sprintf("%q is not a valid name for a comment", s.Name)}
	}

	head := s.marker() + "\n"
	body := strings.ToValidUTF8(s.Body, "\uFFFD")
	body = strings.ReplaceAll(body, "\x00", "")
	return head + truncateComment(body, limit-len(head), s.FullTextURL), nil
}

// truncateComment truncates body to limit bytes, with a note that links to fullURL if that is set.
func truncateComment(body string, limit int, fullURL string) string {
	return TruncateMarkdown(body, limit, func(_, lines int) string {
		note := fmt.Sprintf("**Cut here**: all %d lines are more than this host allows in a comment.", lines)
		if fullURL != "" {
			note += " [The full text](" + fullURL + ")"
		}
		return note
	})
}

// TruncateMarkdown truncates Markdown to limit bytes at a line boundary. A very long first line is shortened. It closes any open code
// fence or <details> element, and appends note(kept, lines), where kept of all lines remain.
func TruncateMarkdown(body string, limit int, note func(kept, lines int) string) string {
	if len(body) <= limit {
		return body
	}

	lines := strings.SplitAfter(body, "\n")
	if longest := limit / 2; len(lines[0]) > longest {
		lines[0] = strings.ToValidUTF8(lines[0][:longest], "") + "…\n" // better than dropping everything
	}

	// Reserve room for the longest possible note, and for the line breaks around it.
	reserved := len("\n\n\n") + len(note(len(lines), len(lines)))
	var kept, size int
	var open, openAtCut openBlocks
	for i, line := range lines {
		size += len(line)
		open.scanLine(line)
		if size+len(open.closingText())+reserved > limit {
			break
		}
		kept = i + 1
		openAtCut = open
	}

	return strings.Join(lines[:kept], "") + openAtCut.closingText() + "\n\n" + note(kept, len(lines)) + "\n"
}

// openBlocks tracks the code fence and the <details> elements that are open at the end of a line of Markdown.
type openBlocks struct {
	fence   string // the delimiter that opened the current code block, or empty
	details int
}

// codeFence matches the delimiter that opens or closes a code block, which may be indented by up to three spaces.
var codeFence = regexp.MustCompile("^ {0,3}(```+|~~~+)")

// scanLine updates the open blocks for the next line.
func (b *openBlocks) scanLine(line string) {
	if match := codeFence.FindStringSubmatch(line); match != nil {
		delimiter := match[1]
		switch {
		case b.fence == "":
			b.fence = delimiter
		case strings.HasPrefix(delimiter, b.fence) && strings.TrimSpace(line) == delimiter:
			b.fence = ""
		}
		return
	}

	if b.fence == "" {
		opened := strings.Count(line, "<details")
		closed := strings.Count(line, "</details>")
		b.details = max(0, b.details+opened-closed)
	}
}

// closingText returns the Markdown that closes all open blocks.
func (b openBlocks) closingText() string {
	text := ""
	if b.fence != "" {
		text = "\n" + b.fence
	}
	return text + strings.Repeat("\n\n</details>", b.details)
}
