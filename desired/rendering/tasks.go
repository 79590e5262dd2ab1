package rendering

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A taskError has the errors of the tasks that kops would retry for ten minutes, by the task's name.
type taskError map[string]string

func (e taskError) Error() string {
	if len(e) == 0 {
		return "one of its tasks waits for something that will not happen"
	}
	task := slices.Min(slices.Collect(maps.Keys(e)))
	return e[task] + " (task " + task + ")"
}

// These are lines of kops's log. It runs its tasks in rounds, and sleeps after a round in which all have failed.
var (
	roundStarts = regexp.MustCompile(`\] Tasks: \d+ done`)
	taskFails   = regexp.MustCompile(`error running task "([^"]*)" \([^)]*\): (.*)`)
	sleepStarts = regexp.MustCompile(`\] (No progress made, sleeping|Continuing to run)`)
)

// A retryWatcher reads kops's log, and stops kops when it begins to sleep: nothing changes meanwhile.
type retryWatcher struct {
	stop    context.CancelCauseFunc
	partial string
	failed  taskError
}

func (w *retryWatcher) Write(data []byte) (int, error) {
	w.partial += string(data)
	end := strings.LastIndexByte(w.partial, '\n') + 1
	for line := range strings.Lines(w.partial[:end]) {
		switch failure := taskFails.FindStringSubmatch(line); {
		case failure != nil:
			w.failed[failure[1]] = failure[2]
		case roundStarts.MatchString(line):
			w.failed = taskError{}
		case sleepStarts.MatchString(line):
			w.stop(maps.Clone(w.failed))
		}
	}
	w.partial = w.partial[end:]
	return len(data), nil
}
