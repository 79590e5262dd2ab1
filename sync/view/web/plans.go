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

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/render"
)

const (
	// maxPlans are kept, of the commits that were planned last.
	maxPlans = 500
	// maxPlanText bounds the text of one, in bytes.
	maxPlanText = 1 << 20
)

// Plans keeps the newest plan of each proposed commit and cluster, one file each: commit/cluster.json. It may be
// used from many goroutines at once.
type Plans struct {
	dir string
	log *slog.Logger
	mu  sync.Mutex
}

// NewPlans keeps them in the folder, of which nothing is read before a page is asked for.
func NewPlans(dir string, log *slog.Logger) *Plans { return &Plans{dir: dir, log: log} }

var commitName = regexp.MustCompile(`^[0-9a-f]{40}$`)

func (s *Plans) file(head, cluster string) (string, error) {
	if !commitName.MatchString(head) || !clusterName.MatchString(cluster) {
		return "", fmt.Errorf("plan of %q at %q: not the name of a cluster and a commit", cluster, head)
	}
	return filepath.Join(s.dir, head, cluster+".json"), nil
}

// Keep makes it the plan that is shown. One that cannot be kept is logged and stops nothing: it is on the pull
// request, too.
func (s *Plans) Keep(p render.Page) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.keep(p); err != nil {
		s.log.Warn("the page of a plan was not kept", "cluster", p.Cluster, "commit", p.Head, "error", err)
	}
}

func (s *Plans) keep(p render.Page) error {
	file, err := s.file(p.Head, p.Cluster)
	if err != nil {
		return err
	}
	if len(p.Plan) > maxPlanText {
		kept := p.Plan[:maxPlanText]
		p.Plan = kept[:strings.LastIndexByte(kept, '\n')+1] + "Cut here: the plan is too long for this page.\n"
	}
	if err := durable.WriteJSON(file, p); err != nil {
		return err
	}
	return s.thin()
}

// thin takes the plans away that were made longest ago.
func (s *Plans) thin() error {
	files, err := filepath.Glob(filepath.Join(s.dir, "*", "*.json"))
	if err != nil || len(files) <= maxPlans {
		return err
	}
	var errs []error
	for _, file := range byAge(files)[:len(files)-maxPlans] {
		errs = append(errs, os.Remove(file))
		_ = os.Remove(filepath.Dir(file)) // which others may still be in
	}
	return errors.Join(errs...)
}

// byAge sorts files, the oldest first.
func byAge(files []string) []string {
	made := map[string]time.Time{}
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			made[file] = info.ModTime()
		}
	}
	slices.SortFunc(files, func(a, b string) int { return cmp.Or(made[a].Compare(made[b]), cmp.Compare(a, b)) })
	return files
}

func (s *Plans) read(head, cluster string) (p render.Page, found bool) {
	file, err := s.file(head, cluster)
	found = err == nil && durable.ReadJSON(file, &p) == nil && p.Head == head && p.Cluster == cluster
	return p, found
}

// of are the plans of a commit, by cluster.
func (s *Plans) of(head string) []render.Page {
	if !commitName.MatchString(head) {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(s.dir, head, "*.json")) // the pattern is a good one
	var all []render.Page
	for _, file := range files {
		if p, ok := s.read(head, strings.TrimSuffix(filepath.Base(file), ".json")); ok {
			all = append(all, p)
		}
	}
	return all
}

// about are the newest plans of a cluster, one of each pull request.
func (s *Plans) about(cluster string) []render.Page {
	if s == nil || !clusterName.MatchString(cluster) {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(s.dir, "*", cluster+".json")) // the pattern is a good one
	var all []render.Page
	for _, file := range slices.Backward(byAge(files)) {
		if p, found := s.read(filepath.Base(filepath.Dir(file)), cluster); found && !slices.ContainsFunc(all, func(newer render.Page) bool { return newer.Pull == p.Pull }) {
			p.Plan = "" // which is long
			all = append(all, p)
		}
		if len(all) == latest {
			break
		}
	}
	return all
}

func (s *Plans) page(head, cluster string) (page, bool) {
	p, found := s.read(head, cluster)
	return page{
		Title: "Plan of " + cluster + " at " + short(head), Data: p,
		Path: []crumb{{"Plans of " + short(head), "plans/" + head}, {Name: cluster}},
	}, found
}

func (s *Plans) index(head string) (page, bool) {
	title := "Plans of " + short(head)
	plans := s.of(head)
	return page{Title: title, Path: []crumb{{Name: title}}, Data: plans}, len(plans) > 0
}
