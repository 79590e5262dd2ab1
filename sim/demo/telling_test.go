package demo

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// outputLines receives each paragraph of the screen as one line.
type outputLines chan string

func (p outputLines) Write(text []byte) (int, error) {
	p <- strings.Join(strings.Fields(string(text)), " ")
	return len(text), nil
}

func (p outputLines) await(ctx context.Context, t *testing.T, pattern string) {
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

// A commit status is too short to list every problem, so the demo reads the problems from the repository.
func TestInteractiveModeReportsUserCommits(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	repo, err := newRepository(t.TempDir())
	check(err)
	out := make(outputLines, 100)
	s := &runner{screen: screen{out: out}, env: &environment{repo: repo, schema: sketchtest.Schema(t)}, statusStates: map[string]commitstatus.State{}}
	post := func(state commitstatus.State) string {
		head, err := repo.work.Head()
		check(err)
		s.serviceConfig().OnStatus(commitstatus.Status{Commit: head.Hash().String(), Context: "quorate/apply/ha.example.com", State: state})
		return head.Hash().String()[:7]
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
	defer stop()
	running.Go(func() { s.runInteractive(ctx) })
	out.await(ctx, t, "git push")

	check(repo.push("apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata:\n  name: a: b\n", "Break it"))
	post(commitstatus.Failure)
	out.await(ctx, t, manifestPath+":4:")

	check(repo.push(string(examples.HA), "Repair it"))
	out.await(ctx, t, post(commitstatus.Success)+" quorate/apply/ha.example.com: success")

	check(repo.push(strings.Replace(string(examples.HA), "maxSize:", "maxSiez:", 1), "Misspell a field"))
	post(commitstatus.Failure)
	out.await(ctx, t, manifestPath+`:\d+:3: .*maxSiez.*did you mean "maxSize"`)
}
