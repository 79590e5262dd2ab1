package commitstatus

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// NotesRef is where statuses are kept: git fetch origin refs/notes/quorate:refs/notes/quorate,
// then git log --notes=quorate.
const NotesRef = "refs/notes/quorate"

// noteEditor is a repository whose notes can be changed without losing other writers' notes.
type noteEditor interface {
	EditNote(ctx context.Context, ref, commit string, edit func(old string) string) error
}

// Notes posts statuses as Git notes, for repositories without a Git host API. Each commit has one note with one line per
// context. Other lines in the note are preserved.
type Notes struct{ repo noteEditor }

// NewNotes returns a Notes that pushes to the remote of repo.
func NewNotes(repo noteEditor) *Notes { return &Notes{repo: repo} }

// Post writes the line of the status's context and pushes the note. Nothing is pushed if the
// line already says the same, so a restarted service does not repeat itself.
func (n *Notes) Post(ctx context.Context, s Status) error { return n.PostAll(ctx, []Status{s}) }

// PostAll writes several statuses of one commit to its note, in a single push.
func (n *Notes) PostAll(ctx context.Context, statuses []Status) error {
	var normalized []Status
	for _, status := range statuses {
		valid, err := status.Normalize()
		if err != nil {
			return fmt.Errorf("post %s: %w", status.Context, err)
		}
		normalized = append(normalized, valid)
	}

	first := normalized[0]
	edit := func(old string) string { return setLines(old, normalized) }
	if err := n.repo.EditNote(ctx, NotesRef, first.Commit, edit); err != nil {
		return fmt.Errorf("post %s to commit %.12s: %w", first.Context, first.Commit, err)
	}
	return nil
}

// setLines returns note with each status replacing the line of its context, or appended if there is no such line.
func setLines(note string, statuses []Status) string {
	lines := strings.Split(strings.TrimRight(note, "\n"), "\n")
	if note == "" {
		lines = nil
	}

	changed := false
	for _, s := range statuses {
		i, old := findLine(lines, s.Context)
		old.Commit = s.Commit // the line does not contain it

		if i < 0 {
			lines = append(lines, s.noteLine())
			changed = true
		} else if !old.isEquivalent(s) {
			lines[i] = s.noteLine()
			changed = true
		}
	}

	if !changed {
		return note
	}
	return strings.Join(lines, "\n") + "\n"
}

// findLine returns the index and the content of the line with the status of a context. The index is -1 if there is none.
func findLine(lines []string, statusContext string) (int, Status) {
	for i, line := range lines {
		if !strings.HasPrefix(line, statusContext+": ") {
			continue
		}
		if status, isStatus := parseLine(line); isStatus {
			return i, status
		}
	}
	return -1, Status{}
}

// noteLine formats the status as "context: state: description (time, URL)".
func (s Status) noteLine() string {
	suffix := s.At.Format(time.RFC3339)
	if s.URL != "" {
		suffix += ", " + s.URL
	}
	return fmt.Sprintf("%s: %s: %s (%s)", s.Context, s.State, s.Description, suffix)
}

var statusLine = regexp.MustCompile(`^(\S+): (pending|success|failure|error): (.*) \(([^\s,()]+)(?:, (\S+))?\)$`)

func parseLine(line string) (Status, bool) {
	match := statusLine.FindStringSubmatch(line)
	if match == nil {
		return Status{}, false
	}

	at, err := time.Parse(time.RFC3339, match[4])
	if err != nil {
		return Status{}, false
	}

	return Status{
		Context:     match[1],
		State:       State(match[2]),
		Description: match[3],
		At:          at,
		URL:         match[5],
	}, true
}
