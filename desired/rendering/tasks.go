package rendering

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A taskError has the error message of each failed kops task, by task name. kops would retry these tasks for ten minutes.
type taskError map[string]string

func (e taskError) Error() string {
	if len(e) == 0 {
		return "one of its tasks waits for something that will not happen"
	}
	task := slices.Min(slices.Collect(maps.Keys(e)))
	return e[task] + " (task " + task + ")"
}

// These match lines of kops's log. kops runs its tasks in rounds, and sleeps after a round in which all have failed.
var (
	roundStartLine  = regexp.MustCompile(`\] Tasks: \d+ done`)
	taskFailureLine = regexp.MustCompile(`error running task "([^"]*)" \([^)]*\): (.*)`)
	sleepLine       = regexp.MustCompile(`\] (No progress made, sleeping|Continuing to run)`)
)

// A retryWatcher reads kops's log, and stops kops when it begins to sleep before a retry. kops talks only to a fake AWS whose
// responses never change, so a retry would fail again.
type retryWatcher struct {
	stop    context.CancelCauseFunc
	partial string
	failed  taskError
}

// Write examines the complete lines in data, and keeps the rest for the next call.
func (w *retryWatcher) Write(data []byte) (int, error) {
	w.partial += string(data)
	end := strings.LastIndexByte(w.partial, '\n') + 1
	for line := range strings.Lines(w.partial[:end]) {
		failure := taskFailureLine.FindStringSubmatch(line)
		switch {
		case failure != nil:
			w.failed[failure[1]] = failure[2]
		case roundStartLine.MatchString(line):
			w.failed = taskError{}
		case sleepLine.MatchString(line):
			w.stop(maps.Clone(w.failed))
		}
	}

	w.partial = w.partial[end:]
	return len(data), nil
}
