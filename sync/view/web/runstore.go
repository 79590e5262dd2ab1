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
	// perCluster is how many runs of a cluster are kept, and inAll of all of them, so that clusters that
	// come and go do not fill the disk.
	perCluster = 50
	inAll      = 2000
)

// shelf is a folder with one file for each run: cluster/began-id.json.
type shelf struct{ dir string }

// names of clusters are DNS names, so none leads out of the folder.
var (
	clusterName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`)
	runID       = regexp.MustCompile(`^[A-Za-z0-9]{1,64}$`)
)

func (s shelf) file(r Run) (string, error) {
	if !clusterName.MatchString(r.Record.Cluster) || !runID.MatchString(r.Record.ID) {
		return "", fmt.Errorf("page of %q: not the name of a cluster and a run", r.Record.Cluster)
	}
	return filepath.Join(s.dir, r.Record.Cluster, fmt.Sprintf("%015d-%s.json", r.Record.Began.UnixMilli(), r.Record.ID)), nil
}

func (s shelf) write(r Run) error {
	file, err := s.file(r)
	if err != nil {
		return err
	}
	return durable.WriteJSON(file, r)
}

// keep writes a run that ended, and takes the oldest away that have no place any more.
func (s shelf) keep(r Run) error {
	if err := s.write(r); err != nil {
		return err
	}
	files := s.files(r.Record.Cluster)
	var errs []error
	for _, file := range files[:max(0, len(files)-perCluster)] {
		errs = append(errs, os.Remove(file))
	}
	return errors.Join(errs...)
}

func (s shelf) remove(r Run) error {
	file, err := s.file(r)
	if err != nil {
		return err
	}
	return durable.Remove(file)
}

// files are those of a cluster, or of a pattern of clusters, the oldest first whichever they are of: names begin with
// the time.
func (s shelf) files(cluster string) []string {
	files, _ := filepath.Glob(filepath.Join(s.dir, cluster, "*")) // the pattern is a good one
	slices.SortFunc(files, func(a, b string) int { return cmp.Compare(filepath.Base(a), filepath.Base(b)) })
	return files
}

func (s shelf) clusters() []string {
	folders, _ := filepath.Glob(filepath.Join(s.dir, "*")) // the pattern is a good one
	for i, folder := range folders {
		folders[i] = filepath.Base(folder)
	}
	return folders
}

// runs are those of a cluster that ended, the newest first, and at most so many.
func (s shelf) runs(cluster string, most int) []Run {
	if !clusterName.MatchString(cluster) {
		return nil
	}
	var runs []Run
	for _, file := range slices.Backward(s.files(cluster)) {
		if len(runs) == most {
			break
		}
		var run Run
		if durable.ReadJSON(file, &run) == nil && !run.Running() {
			runs = append(runs, run)
		}
	}
	return runs
}

// open tidies the shelf. A file that is no run is taken away: pages are for reading, and the audit trail has all of it.
func (s shelf) open() error {
	if err := durable.MakeCacheDir(filepath.Dir(s.dir), s.dir); err != nil {
		return fmt.Errorf("pages: %w", err)
	}
	files := s.files("*")
	for i, file := range files {
		var run Run
		err := durable.ReadJSON(file, &run)
		want, errName := s.file(run)
		switch {
		case err != nil || errName != nil || want != file || i < len(files)-inAll:
			err = os.RemoveAll(file) // a half-written file is gone already if its run was just written again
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
