package web

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/printable"
)

const (
	// maxPlans limits the number of stored plans. The oldest are deleted.
	maxPlans = 500
	// maxPlanText limits the text of one plan, in bytes.
	maxPlanText = 1 << 20
)

// Plans stores the newest plan for each pull request commit and cluster, in COMMIT/CLUSTER.json. It is safe for concurrent use.
type Plans struct {
	dir string
	log *slog.Logger
	mu  sync.Mutex
}

// NewPlans returns a store that keeps plans in dir. It does no I/O.
func NewPlans(dir string, log *slog.Logger) *Plans { return &Plans{dir: dir, log: log} }

var commitHashPattern = regexp.MustCompile(`^[0-9a-f]{40}$`)

func (s *Plans) filePath(head, cluster string) (string, error) {
	if !commitHashPattern.MatchString(head) || !clusterNamePattern.MatchString(cluster) {
		return "", fmt.Errorf("%q and %q are not the name of a cluster and a commit hash", cluster, head)
	}
	return filepath.Join(s.dir, head, cluster+".json"), nil
}

// Save stores a plan, replacing any earlier one for the same commit and cluster. A failure is only logged, because the plan is
// also posted on the pull request.
func (s *Plans) Save(plan render.Page) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.writeAndPrune(plan); err != nil {
		s.log.Warn("the page of a plan was not kept", "cluster", plan.Cluster, "commit", plan.Head, "error", err)
	}
}

// writeAndPrune writes a plan, truncated to maxPlanText at a line break, and then deletes the oldest plans.
func (s *Plans) writeAndPrune(plan render.Page) error {
	file, err := s.filePath(plan.Head, plan.Cluster)
	if err != nil {
		return err
	}

	if len(plan.Plan) > maxPlanText {
		kept := plan.Plan[:maxPlanText]
		plan.Plan = kept[:strings.LastIndexByte(kept, '\n')+1] + "Cut here: the plan is too long for this page.\n"
	}

	if err := durable.WriteJSON(file, plan); err != nil {
		return fmt.Errorf("write the plan: %w", err)
	}
	return s.pruneOldest()
}

// pruneOldest deletes the oldest plans beyond maxPlans.
func (s *Plans) pruneOldest() error {
	files, err := filepath.Glob(filepath.Join(s.dir, "*", "*.json"))
	if err != nil {
		return fmt.Errorf("list the stored plans: %w", err)
	}
	if len(files) <= maxPlans {
		return nil
	}

	var errs []error
	for _, file := range sortByAge(files)[:len(files)-maxPlans] {
		if err := os.Remove(file); err != nil {
			errs = append(errs, fmt.Errorf("delete an old plan: %w", err))
		}
		_ = os.Remove(filepath.Dir(file)) // fails while the directory has other plans
	}
	return errors.Join(errs...)
}

// sortByAge sorts files in place by modification time, oldest first, and returns them.
func sortByAge(files []string) []string {
	modified := map[string]time.Time{}
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			modified[file] = info.ModTime()
		}
	}

	slices.SortFunc(files, func(a, b string) int { return cmp.Or(modified[a].Compare(modified[b]), cmp.Compare(a, b)) })
	return files
}

// readPlan returns the stored plan of a cluster at a commit, or false if there is none that can be read.
func (s *Plans) readPlan(head, cluster string) (render.Page, bool) {
	file, err := s.filePath(head, cluster)
	if err != nil {
		return render.Page{}, false // no plan is stored under an invalid name
	}

	var plan render.Page
	if err := durable.ReadJSON(file, &plan); err != nil { // a missing file is no error, and leaves plan zero
		s.log.Warn("cannot read the page of a plan", "cluster", cluster, "commit", head, "error", err)
		return render.Page{}, false
	}
	if plan.Head != head || plan.Cluster != cluster {
		return render.Page{}, false
	}
	return plan, true
}

// listByCommit returns the plans of a commit, sorted by cluster.
func (s *Plans) listByCommit(head string) []render.Page {
	if !commitHashPattern.MatchString(head) {
		return nil
	}

	files, _ := filepath.Glob(filepath.Join(s.dir, head, "*.json")) // Glob fails only for a malformed pattern
	var all []render.Page
	for _, file := range files {
		cluster := strings.TrimSuffix(filepath.Base(file), ".json")
		if plan, found := s.readPlan(head, cluster); found {
			all = append(all, plan)
		}
	}
	return all
}

// listByCluster returns the cluster's newest plan from each of the last maxRecentItems pull requests, without the plan text. s
// may be nil.
func (s *Plans) listByCluster(cluster string) []render.Page {
	if s == nil || !clusterNamePattern.MatchString(cluster) {
		return nil
	}

	files, _ := filepath.Glob(filepath.Join(s.dir, "*", cluster+".json")) // Glob fails only for a malformed pattern
	var all []render.Page
	for _, file := range slices.Backward(sortByAge(files)) {
		head := filepath.Base(filepath.Dir(file))
		plan, found := s.readPlan(head, cluster)
		if !found {
			continue
		}

		isSamePullRequest := func(newer render.Page) bool { return newer.PullRequest == plan.PullRequest }
		if !slices.ContainsFunc(all, isSamePullRequest) {
			plan.Plan = "" // the text is long, and the list does not show it
			all = append(all, plan)
		}
		if len(all) == maxRecentItems {
			break
		}
	}
	return all
}

// planPage returns the page with a cluster's plan at a commit, or false if there is none.
func (s *Plans) planPage(head, cluster string) (page, bool) {
	plan, found := s.readPlan(head, cluster)
	if !found {
		return page{}, false
	}

	return page{
		Title: "Plan of " + cluster + " at " + printable.ShortHash(head),
		Data:  plan,
		Path: []breadcrumb{
			{Name: "Plans of " + printable.ShortHash(head), At: "plans/" + head},
			{Name: cluster},
		},
	}, true
}

// commitPage returns the page that lists the plans of a commit, or false if there are none.
func (s *Plans) commitPage(head string) (page, bool) {
	plans := s.listByCommit(head)
	if len(plans) == 0 {
		return page{}, false
	}

	title := "Plans of " + printable.ShortHash(head)
	return page{Title: title, Path: []breadcrumb{{Name: title}}, Data: plans}, true
}
