package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/sync/report/audit"
)

// traceOutputs returns the end of a saved trace: each commit status, audit record and notification that has left the service. Equal
// traces then show that a change of the code has changed none of them. It returns "" without -traces.
func (w *world) traceOutputs() string {
	if *traceDir == "" {
		return ""
	}

	lines := append([]string{"", "", "commit statuses and audit records"}, w.listPushedNotes()...)
	for _, c := range w.clusters {
		lines = append(lines, "", "notifications of "+c.name)
		for _, sent := range c.notices {
			text, err := json.Marshal(sent.Notice)
			w.must(err)
			lines = append(lines, fmt.Sprintf("%6s  %s", w.format(sent.at), text))
		}
	}
	return hideRandomValues(w.service.hidePath(strings.Join(lines, "\n")))
}

// listPushedNotes returns the commit statuses and the audit records that each push has added to the notes, oldest first.
func (w *world) listPushedNotes() (lines []string) {
	repo, err := git.PlainOpen(w.repository.dir)
	w.must(err)
	ref, err := repo.Reference(audit.Ref, true)
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		return nil
	}
	w.must(err)

	var pushes []*object.Commit
	log, err := repo.Log(&git.LogOptions{From: ref.Hash()})
	w.must(err)
	w.must(log.ForEach(func(push *object.Commit) error {
		pushes = append(pushes, push)
		return nil
	}))

	var before *object.Tree
	for _, push := range slices.Backward(pushes) {
		after, err := push.Tree()
		w.must(err)
		changes, err := object.DiffTree(before, after)
		w.must(err)
		before = after

		for _, change := range changes {
			from, to, err := change.Files()
			w.must(err)
			old, path := w.readLines(from), change.To.Name
			for _, line := range w.readLines(to) {
				isLink := strings.HasPrefix(line, "audit: ") || path == audit.Root+"/last.json"
				if !isLink && !slices.Contains(old, line) {
					lines = append(lines, fmt.Sprintf("%6s  %s  %s", w.format(push.Committer.When), path, line))
				}
			}
		}
	}
	return lines
}

func (w *world) readLines(file *object.File) []string {
	if file == nil {
		return nil
	}
	lines, err := file.Lines()
	w.must(err)
	return lines
}

var (
	// randomID matches the ID of a record, a rollout or a pause.
	randomID = regexp.MustCompile(`[A-Z2-7]{26}`)
	// volatileField matches the fields of a record that depend on those IDs, on the service's random key or on the process.
	volatileField = regexp.MustCompile(`"(previous|sha256|signer|signature|takesOverFrom|holder)":"[^"]*"`)
	// recordedRequest matches the ID of an AWS request. Concurrent steps get theirs in any order.
	recordedRequest = regexp.MustCompile(`"id":"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"`)
)

// hideRandomValues numbers the random IDs in the order of their appearance, so that a trace still shows which belong together.
func hideRandomValues(text string) string {
	text = recordedRequest.ReplaceAllString(text, `"id":"…"`)
	numbers := map[string]int{}
	return randomID.ReplaceAllStringFunc(volatileField.ReplaceAllString(text, `"$1":"…"`), func(id string) string {
		if numbers[id] == 0 {
			numbers[id] = len(numbers) + 1
		}
		return fmt.Sprint("ID", numbers[id])
	})
}
