package demo

import (
	"context"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/statetest"
	service "github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

// printed receives each paragraph of the screen as one line.
type printed chan string

func (p printed) Write(text []byte) (int, error) {
	p <- strings.Join(strings.Fields(string(text)), " ")
	return len(text), nil
}

func (p printed) await(ctx context.Context, t *testing.T, pattern string) {
	t.Helper()
	want := regexp.MustCompile(pattern)
	for line := ""; !want.MatchString(line); t.Log(line) {
		select {
		case line = <-p:
		case <-ctx.Done():
			t.Fatalf("the demo never printed %s", pattern)
		}
	}
}

type posterFunc func(commitstatus.Status)

func (f posterFunc) Post(_ context.Context, s commitstatus.Status) error {
	f(s)
	return nil
}

// The service and the repository are real. There is no region: every reconcile finds nothing to do.
func TestAfterTheStoryTheDemoReportsTheUsersCommits(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	repo, err := newRepository(t.TempDir())
	check(err)
	out := make(printed, 100)
	s := &story{screen: screen{out: out}, stage: &stage{repo: repo}, fates: map[string]commitstatus.State{}}
	serving := s.serving()
	mirror, err := gitrepo.Open(gitrepo.Config{URL: serving.Repository, Branch: "main", Dir: t.TempDir()})
	check(err)
	pace, err := schedule.New(serving.Pace)
	check(err)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(t.Context(), chapterLimit)
	defer stop()
	running.Go(func() { s.stay(ctx) })
	out.await(ctx, t, "git push")

	check(repo.push("apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: a: b\n", "Break it"))
	quiet := slog.New(slog.DiscardHandler)
	running.Go(func() {
		service.New(service.Config{
			Repository: mirror, Path: serving.Path, Schedule: pace, Poster: posterFunc(serving.OnStatus), Log: quiet, Slots: service.NewSlots(1),
			Promotion: promotion.New(promotion.Config{History: mirror, Branch: "main", State: statetest.Document(t, filepath.Join(t.TempDir(), "promotion.json")), Log: quiet}),
			Leads:     func(context.Context) bool { return true }, Pending: func() []commitstatus.Status { return nil },
			OnTurn: func() {}, OnPoll: func(error) {}, OnHead: func(gitrepo.Commit, map[string]manifests.Unit) {},
			OnResult: func(schedule.Reason, desired.Cluster, reconcile.Result) {},
			Run: func(_ context.Context, c desired.Cluster, _ string) reconcile.Result {
				return reconcile.Result{Planned: reconcile.Planned{Cluster: c}}
			},
		}).Run(ctx)
	})
	out.await(ctx, t, "failure: .*"+manifestPath+":4:")

	check(repo.push(string(examples.HA), "Repair it"))
	head, err := repo.work.Head()
	check(err)
	out.await(ctx, t, head.Hash().String()[:7]+" quorate/apply/ha.example.com: success")

	check(repo.push(strings.Replace(string(examples.HA), "maxSize:", "maxSiez:", 1), "Misspell a field"))
	out.await(ctx, t, manifestPath+`:\d+:3: .*maxSiez.*did you mean "maxSize"`)
}
