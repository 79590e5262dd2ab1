package review

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
)

func TestASlowPullRequestDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"slow": cluster("slow.example.com")})
		finish := make(chan struct{})
		s := d.serve(t, func(c *Config) {
			plan := c.Plan
			c.Plan = func(ctx context.Context, want desired.Cluster, store bool) (reconcile.Planned, error) {
				if want.Name == "slow.example.com" {
					select {
					case <-finish:
					case <-ctx.Done():
					}
				}
				return plan(ctx, want, store)
			}
		})
		after(time.Second)
		d.propose(8, "c", map[string]string{"one": cluster("one.example.com")})
		s.HandleWebhook(host.WebhookEvent{Number: 8})
		d.propose(7, "d", map[string]string{"one": cluster("one.example.com")})
		s.HandleWebhook(host.WebhookEvent{Number: 7})
		after(time.Second)
		contains(t, "slow", d.status("b", "quorate/plan"), "pending: planning")
		contains(t, "other", d.status("c", "quorate/plan"), "success: ")
		close(finish)
		after(time.Second)
		contains(t, "slow", d.status("b", "quorate/plan"), "success: ")
		contains(t, "pushed meanwhile", d.status("d", "quorate/plan"), "success: ")
	})
}

func TestForksAreNotPlannedWithoutTheSandbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"fork": cluster("fork.example.com")}, func(pr *host.PullRequest) { pr.Fork = true })
		d.propose(8, "c", map[string]string{"one": cluster("one.example.com")})
		d.serve(t, func(c *Config) { c.PlanForks, c.NoSandbox = true, errors.New("no Landlock") })
		after(time.Minute)
		d.say(7, "ada", "/quorate plan")
		after(time.Minute)
		contains(t, "status", d.status("b", "quorate/plan"), "pending: ", "sandbox", "[ForkNeedsSandbox]")
		contains(t, "comment", d.remark(7, "plan"), "no Landlock", "push it to a branch")
		if got := d.looked(); got != "one.example.com" {
			t.Errorf("AWS was checked for %q", got)
		}
	})
}
