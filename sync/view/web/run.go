package web

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/audit"
)

// A Run is one reconcile as its page shows it.
type Run struct {
	// Record is the reconcile's audit record. Its Result is empty while the reconcile is running.
	Record audit.Record `json:"record"`
	// Plan counts the planned changes by effect, such as "12 create, 3 roll". Risk says how disruptive the plan is, such as
	// "rolling" or "destructive".
	Plan string `json:"plan,omitempty"`
	Risk string `json:"risk,omitempty"`
	// Subject is the first line of the commit's message.
	Subject string `json:"subject,omitempty"`
	// OrderReasons explains each step's position in the plan's order, by resource reference.
	OrderReasons map[string]string `json:"why,omitempty"`
}

// Done returns the number of finished steps.
func (r Run) Done() int {
	n := 0
	for _, s := range r.Record.Steps {
		if s.State == "done" {
			n++
		}
	}
	return n
}

// OutcomeText returns one sentence on the outcome: the record's reason or, if it has none, what the first waiting step waits for.
func (r Run) OutcomeText() string {
	if r.Record.Reason != "" {
		return r.Record.Reason
	}
	for _, s := range r.Record.Steps {
		if s.State == "waiting" {
			return s.Reason
		}
	}
	return ""
}

// Running reports whether the reconcile is still in progress.
func (r Run) Running() bool { return r.Record.Result == "" }

// updateStep replaces the run's step for the same resource.
func (r *Run) updateStep(step audit.Step) {
	if i := slices.IndexFunc(r.Record.Steps, func(s audit.Step) bool { return s.Ref == step.Ref }); i >= 0 {
		r.Record.Steps[i] = step
	}
}

// isRepeatOf reports whether r changed nothing, and has the same commit, result, reason codes and steps as the previous run.
func (r Run) isRepeatOf(previous Run) bool {
	if r.Record.Result == audit.Changed || r.Done() > 0 {
		return false
	}

	sameCommit := r.Record.Commit == previous.Record.Commit
	sameOutcome := r.Record.Result == previous.Record.Result && r.Record.Code == previous.Record.Code
	sameSteps := slices.EqualFunc(r.Record.Steps, previous.Record.Steps, func(a, b audit.Step) bool {
		return a.Ref == b.Ref && a.Code == b.Code
	})
	return sameCommit && sameOutcome && sameSteps
}

// newRunFromPlan returns a run with the plan's summary, its risk class, and the reason for each step's position.
func newRunFromPlan(plan render.Plan) Run {
	run := Run{Plan: plan.Summary(), OrderReasons: map[string]string{}}
	if plan.Risk != diff.RiskNothing {
		run.Risk = plan.Risk.String()
	}
	for _, line := range plan.Lines {
		run.OrderReasons[line.Change.Ref.String()] = line.OrderReason
	}
	return run
}

const (
	// maxRunsPerCluster limits the stored runs (records of reconciles) of one cluster. maxRunsTotal limits those of all
	// clusters, so that short-lived clusters do not fill the disk.
	maxRunsPerCluster = 50
	maxRunsTotal      = 2000
)

// runStore is a directory with one file for each run: CLUSTER/STARTTIME-ID.json.
type runStore struct{ dir string }

// Cluster names and run IDs are part of file paths. These patterns prevent path traversal.
var (
	clusterNamePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)
	runIDPattern       = regexp.MustCompile(`^[A-Za-z0-9]{1,64}$`)
)

func (s runStore) filePath(run Run) (string, error) {
	if !clusterNamePattern.MatchString(run.Record.Cluster) || !runIDPattern.MatchString(run.Record.ID) {
		return "", fmt.Errorf("%q and %q are not the name of a cluster and the ID of a reconcile", run.Record.Cluster, run.Record.ID)
	}

	// The time is padded with zeros, so that the names sort by it.
	name := fmt.Sprintf("%015d-%s.json", run.Record.Began.UnixMilli(), run.Record.ID)
	return filepath.Join(s.dir, run.Record.Cluster, name), nil
}

func (s runStore) write(run Run) error {
	file, err := s.filePath(run)
	if err != nil {
		return err
	}
	return durable.WriteJSON(file, run)
}

// writeAndPrune writes a finished run, and deletes the cluster's oldest runs beyond maxRunsPerCluster.
func (s runStore) writeAndPrune(run Run) error {
	if err := s.write(run); err != nil {
		return err
	}

	files := s.listFiles(run.Record.Cluster)
	var errs []error
	for _, file := range files[:max(0, len(files)-maxRunsPerCluster)] {
		if err := os.Remove(file); err != nil {
			errs = append(errs, fmt.Errorf("delete an old reconcile: %w", err))
		}
	}
	return errors.Join(errs...)
}

func (s runStore) remove(run Run) error {
	file, err := s.filePath(run)
	if err != nil {
		return err
	}
	return durable.Remove(file)
}

// listFiles returns the run files of a cluster, or of all clusters for "*", oldest first. File names begin with the start time.
func (s runStore) listFiles(cluster string) []string {
	files, _ := filepath.Glob(filepath.Join(s.dir, cluster, "*")) // Glob fails only for a malformed pattern
	slices.SortFunc(files, func(a, b string) int { return cmp.Compare(filepath.Base(a), filepath.Base(b)) })
	return files
}

func (s runStore) listClusters() []string {
	folders, _ := filepath.Glob(filepath.Join(s.dir, "*")) // Glob fails only for a malformed pattern
	for i, folder := range folders {
		folders[i] = filepath.Base(folder)
	}
	return folders
}

// finishedRuns returns up to limit finished runs of a cluster, newest first.
func (s runStore) finishedRuns(cluster string, limit int) []Run {
	if !clusterNamePattern.MatchString(cluster) {
		return nil
	}

	var runs []Run
	for _, file := range slices.Backward(s.listFiles(cluster)) {
		if len(runs) == limit {
			break
		}

		if run, isReadable := readRun(file); isReadable && !run.Running() {
			runs = append(runs, run)
		}
	}
	return runs
}

// readRun returns the run in a file, or false if the file cannot be read. The cause is dropped, because the file is only a copy
// of what the audit log has, and the next start deletes it.
func readRun(file string) (Run, bool) {
	var run Run
	if err := durable.ReadJSON(file, &run); err != nil {
		return Run{}, false
	}
	return run, true
}

// belongsAt reports whether the store would write the run to that file.
func (s runStore) belongsAt(run Run, file string) bool {
	expected, err := s.filePath(run)
	if err != nil {
		return false
	}
	return expected == file
}

// open creates the directory, and marks unfinished runs as interrupted. It deletes invalid files, and the oldest runs beyond
// maxRunsTotal. That loses nothing, because the audit log has the same data.
func (s runStore) open() error {
	if err := durable.MakeCacheDir(filepath.Dir(s.dir), s.dir); err != nil {
		return fmt.Errorf("create the folder for reconciles: %w", err)
	}

	files := s.listFiles("*")
	for i, file := range files {
		run, isReadable := readRun(file)
		isValid := isReadable && s.belongsAt(run, file)
		isOverLimit := i < len(files)-maxRunsTotal

		switch {
		case !isValid || isOverLimit:
			// RemoveAll accepts a missing file. A temporary one no longer exists if this loop has just rewritten its run.
			if err := os.RemoveAll(file); err != nil {
				return fmt.Errorf("delete an old or damaged reconcile: %w", err)
			}
		case run.Running():
			run.Record.Result = audit.Interrupted
			run.Record.Ended = run.Record.Began
			run.Record.Reason = "the service stopped in the middle of this reconcile; each of its steps may have happened"
			if err := s.write(run); err != nil {
				return fmt.Errorf("mark a reconcile as interrupted: %w", err)
			}
		}
	}
	return nil
}
