package web

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/view/audit"
)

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

func (s runStore) filePath(r Run) (string, error) {
	if !clusterNamePattern.MatchString(r.Record.Cluster) || !runIDPattern.MatchString(r.Record.ID) {
		return "", fmt.Errorf("page of %q: not the name of a cluster and a run", r.Record.Cluster)
	}
	return filepath.Join(s.dir, r.Record.Cluster, fmt.Sprintf("%015d-%s.json", r.Record.Began.UnixMilli(), r.Record.ID)), nil
}

func (s runStore) write(r Run) error {
	file, err := s.filePath(r)
	if err != nil {
		return err
	}
	return durable.WriteJSON(file, r)
}

// writeAndPrune writes a finished run, and deletes the cluster's oldest runs beyond maxRunsPerCluster.
func (s runStore) writeAndPrune(r Run) error {
	if err := s.write(r); err != nil {
		return err
	}

	files := s.listFiles(r.Record.Cluster)
	var errs []error
	for _, file := range files[:max(0, len(files)-maxRunsPerCluster)] {
		errs = append(errs, os.Remove(file))
	}
	return errors.Join(errs...)
}

func (s runStore) remove(r Run) error {
	file, err := s.filePath(r)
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
		var run Run
		if durable.ReadJSON(file, &run) == nil && !run.Running() {
			runs = append(runs, run)
		}
	}
	return runs
}

// open creates the directory, and marks unfinished runs as interrupted. It deletes invalid files, and the oldest runs beyond
// maxRunsTotal. That loses nothing, because the audit log has the same data.
func (s runStore) open() error {
	if err := durable.MakeCacheDir(filepath.Dir(s.dir), s.dir); err != nil {
		return fmt.Errorf("pages: %w", err)
	}

	files := s.listFiles("*")
	for i, file := range files {
		var run Run
		err := durable.ReadJSON(file, &run)
		expectedPath, pathErr := s.filePath(run)
		isValid := err == nil && pathErr == nil && expectedPath == file
		overLimit := i < len(files)-maxRunsTotal

		switch {
		case !isValid || overLimit:
			err = os.RemoveAll(file) // a temporary file no longer exists if this loop has just rewritten its run
		case run.Running():
			run.Record.Result = audit.Interrupted
			run.Record.Ended = run.Record.Began
			run.Record.Reason = "the service stopped in the middle of this reconcile; each of its steps may have happened"
			err = s.write(run)
		}
		if err != nil {
			return fmt.Errorf("pages: %w", err)
		}
	}
	return nil
}
