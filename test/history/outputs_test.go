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

	// The service appends some records in the background, so their order and the push that takes them vary from run to run.
	statuses, records := w.listPushedNotes()
	slices.Sort(records)

	// Clusters that are reconciled at once post in any order. The statuses of one context on one commit keep theirs.
	slices.SortStableFunc(statuses, func(a, b string) int {
		keyOfA, _, _ := strings.Cut(a, ": ")
		keyOfB, _, _ := strings.Cut(b, ": ")
		return strings.Compare(keyOfA, keyOfB)
	})

	lines := slices.Concat([]string{"", "", "commit statuses"}, statuses, []string{"", "audit records"}, records)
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
func (w *world) listPushedNotes() (statuses, records []string) {
	repo, err := git.PlainOpen(w.repository.Dir)
	w.must(err)
	ref, err := repo.Reference(audit.Ref, true)
	if errors.Is(err, plumbing.ErrReferenceNotFound) {
		return nil, nil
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
				if isLink || slices.Contains(old, line) {
					continue
				}

				if strings.HasPrefix(path, audit.Root+"/") {
					records = append(records, hideRandomValues(line))
				} else {
					statuses = append(statuses, fmt.Sprintf("%6s  %s  %s", w.format(push.Committer.When), path, line))
				}
			}
		}
	}
	return statuses, records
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
	// randomID matches the ID of a record, a rollout or a pause, and that of an AWS request, which concurrent steps get in any order.
	randomID = regexp.MustCompile(`[A-Z2-7]{26}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	// volatileField matches the fields of a record that depend on its place in the log, on the service's random key or on the process.
	volatileField = regexp.MustCompile(`"(after|sequence|previous|signer|signature|takesOverFrom|holder)":("[^"]*"|\d+|\{[^}]*\}),?`)
)

func hideRandomValues(text string) string {
	return randomID.ReplaceAllString(volatileField.ReplaceAllString(text, ""), "ID")
}
