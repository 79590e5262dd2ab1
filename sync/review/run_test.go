package review

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

func TestASlowPullRequestDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"slow": clusterManifest("slow.example.com")})
		finish := make(chan struct{})
		s := d.startService(t, func(c *Config) {
			plan := stubsOf(c).plan
			stubsOf(c).plan = func(ctx context.Context, merge planning.Merge, store bool) (planning.Proposal, error) {
				if merge.Result.Name == "slow.example.com" {
					select {
					case <-finish:
					case <-ctx.Done():
					}
				}
				return plan(ctx, merge, store)
			}
		})
		advance(time.Second)
		d.propose(8, "c", map[string]string{"one": clusterManifest("one.example.com")})
		s.HandleWebhook(host.WebhookEvent{Number: 8})
		d.propose(7, "d", map[string]string{"one": clusterManifest("one.example.com")})
		s.HandleWebhook(host.WebhookEvent{Number: 7})
		advance(time.Second)
		wantContains(t, "slow", d.status("b", "quorate/plan"), "pending: planning")
		wantContains(t, "other", d.status("c", "quorate/plan"), "success: ")
		close(finish)
		advance(time.Second)
		wantContains(t, "slow", d.status("b", "quorate/plan"), "success: ")
		wantContains(t, "pushed meanwhile", d.status("d", "quorate/plan"), "success: ")
	})
}

func TestForksAreNotPlannedWithoutTheSandbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"fork": clusterManifest("fork.example.com")}, func(pr *host.PullRequest) { pr.Fork = true })
		d.propose(8, "c", map[string]string{"one": clusterManifest("one.example.com")})
		d.startService(t, func(c *Config) { c.PlanForks, c.WithoutSandbox, c.NoSandbox = true, true, errors.New("no Landlock") })
		advance(time.Minute)
		d.addComment(7, "ada", "/quorate plan")
		advance(time.Minute)
		wantContains(t, "status", d.status("b", "quorate/plan"), "pending: ", "sandbox", "[ForkNotPlanned]")
		wantContains(t, "comment", d.stickyComment(7, "plan"), "no Landlock", "push it to a branch")
		if got := d.takePlanned(); got != "one.example.com" {
			t.Errorf("planned %q, want only one.example.com", got)
		}
	})
}

func TestNothingIsPlannedWithoutTheSandboxByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", nil)
		d.propose(8, "c", map[string]string{"one": clusterManifest("one.example.com")})
		d.startService(t, func(c *Config) { c.NoSandbox = errors.New("no Landlock") })
		advance(time.Minute)
		d.addComment(8, "ada", "/quorate plan")
		advance(time.Minute)
		wantContains(t, "status", d.status("c", "quorate/plan"), "pending: ", "[SandboxMissing]")
		wantContains(t, "comment", d.stickyComment(8, "plan"), "no Landlock", "--plan-without-sandbox")
		if got := d.takePlanned(); got != "" {
			t.Errorf("planned %q, want nothing", got)
		}
	})
}
