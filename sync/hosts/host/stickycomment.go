package host

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// StickyComment is the one comment of ours with its name.
type StickyComment struct {
	// Name is one word of letters, digits and dashes. It is not shown, and finds the comment again.
	Name string
	// Body is markdown. What the host has no room for is cut off at a line, with a note that says so.
	Body string
	// Full is where to read what was cut off; may be empty.
	Full string
}

// keep searches for the comment each time, since others may have removed it. A comment counts as ours only if
// we wrote it: any user can copy the marker. Should there be several, after two of us wrote at once, the
// oldest stays.
func (h hosted) keep(ctx context.Context, number int, r StickyComment) error {
	body, err := r.text(h.maker.about().comment)
	if err != nil {
		return err
	}
	all, err := h.mine(ctx, number)
	if err != nil {
		return err
	}
	ours := slices.DeleteFunc(all, func(c Comment) bool { return !strings.HasPrefix(c.Body, r.marker()) })
	slices.SortFunc(ours, func(a, b Comment) int { return cmp.Compare(a.ID, b.ID) })
	if len(ours) == 0 {
		return h.write(ctx, number, body)
	}
	if !sameText(ours[0].Body, body) {
		if err := h.edit(ctx, number, ours[0].ID, body); err != nil {
			return err
		}
	}
	for _, spare := range ours[1:] {
		if err := h.remove(ctx, number, spare.ID); err != nil {
			return err
		}
	}
	return nil
}

var anyMarker = regexp.MustCompile(`^<!-- quorate:([A-Za-z0-9][A-Za-z0-9-]{0,63}) -->`)

// StickyComments are ours by name, the oldest of each. Others may have copied their marker.
func (h hosted) StickyComments(ctx context.Context, number int) (map[string]Comment, error) {
	all, err := h.mine(ctx, number)
	ours := map[string]Comment{}
	for _, c := range all {
		name := anyMarker.FindStringSubmatch(c.Body)
		if name == nil {
			continue
		}
		if other, known := ours[name[1]]; !known || c.ID < other.ID {
			ours[name[1]] = c
		}
	}
	return ours, h.failed(ctx, fmt.Sprintf("read our comments on %s %d", h.proposal(), number), err)
}

// mine are the comments that we wrote.
func (h hosted) mine(ctx context.Context, number int) ([]Comment, error) {
	me, err := h.me(ctx)
	if err != nil {
		return nil, err
	}
	if me == "" {
		return nil, &Error{Class: ErrUnavailable, Detail: "it does not say who we are"}
	}
	all, err := h.Comments(ctx, number, time.Time{})
	return slices.DeleteFunc(all, func(c Comment) bool { return !strings.EqualFold(c.Author, me) }), err
}

// sameText leaves out what hosts do to the ends of lines and texts.
func sameText(a, b string) bool {
	plain := func(s string) string { return strings.TrimSpace(strings.ReplaceAll(s, "\r\n", "\n")) }
	return plain(a) == plain(b)
}

var commentName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9-]{0,63}$`)

// marker is a comment within the comment: no host shows it.
func (r StickyComment) marker() string { return "<!-- quorate:" + r.Name + " -->" }

func (r StickyComment) text(limit int) (string, error) {
	if !commentName.MatchString(r.Name) {
		return "", &Error{Class: ErrRejected, Detail: fmt.Sprintf("%q is no name for a comment", r.Name)}
	}
	head := r.marker() + "\n"
	body := strings.ReplaceAll(strings.ToValidUTF8(r.Body, "\uFFFD"), "\x00", "")
	return head + cut(body, limit-len(head), r.Full), nil
}

// cut fits a comment into what the host takes.
func cut(body string, limit int, full string) string {
	return Cut(body, limit, func(_, lines int) string {
		note := fmt.Sprintf("**Cut here**: all %d lines are more than this host allows in a comment.", lines)
		if full != "" {
			note += " [The full text](" + full + ")"
		}
		return note
	})
}

// Cut keeps as many whole lines of markdown as there is room for, of a huge first one its beginning, closes what they
// opened, and adds a note of how many of all lines are left.
func Cut(body string, room int, note func(kept, lines int) string) string {
	if len(body) <= room {
		return body
	}
	lines := strings.SplitAfter(body, "\n")
	if longest := room / 2; len(lines[0]) > longest {
		lines[0] = strings.ToValidUTF8(lines[0][:longest], "") + "…\n" // rather a part of it than nothing at all
	}
	reserved := len("\n\n\n") + len(note(len(lines), len(lines)))
	var kept, size int
	var open, end nesting
	for i, line := range lines {
		size += len(line)
		open.read(line)
		if size+len(open.close())+reserved > room {
			break
		}
		kept = i + 1
		end = open
	}
	return strings.Join(lines[:kept], "") + end.close() + "\n\n" + note(kept, len(lines)) + "\n"
}

// nesting is what is open at the end of a line of markdown.
type nesting struct {
	fence   string // that a block of code was opened with, or empty
	details int
}

var fence = regexp.MustCompile("^ {0,3}(```+|~~~+)")

func (n *nesting) read(line string) {
	if m := fence.FindStringSubmatch(line); m != nil {
		switch {
		case n.fence == "":
			n.fence = m[1]
		case strings.HasPrefix(m[1], n.fence) && strings.TrimSpace(line) == m[1]:
			n.fence = ""
		}
		return
	}
	if n.fence == "" {
		n.details = max(0, n.details+strings.Count(line, "<details")-strings.Count(line, "</details>"))
	}
}

func (n nesting) close() string {
	text := ""
	if n.fence != "" {
		text = "\n" + n.fence
	}
	return text + strings.Repeat("\n\n</details>", n.details)
}
