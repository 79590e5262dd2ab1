package review

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

func TestAPullRequestThatAddsAClusterIsPlannedAndSaidOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", map[string]string{"one": cluster("one.example.com")})
		d.propose(7, "b", map[string]string{"one": cluster("one.example.com"), "two": cluster("two.example.com")})
		d.serve(t)
		after(time.Second)
		if got := d.looked(); got != "two.example.com" {
			t.Errorf("AWS was checked for %q", got)
		}
		contains(t, "cluster", d.status("b", "quorate/plan/two.example.com"), "in place: create the cluster with 3 control-plane nodes")
		contains(t, "roll-up", d.status("b", "quorate/plan"), "success: two.example.com: ", "in place")
		contains(t, "comment", d.remark(7, "plan"), "### two.example.com: create the cluster", "| **Needs** | No approval. |", "<details>", "`vpc/two.example.com`", "Commit `bbbbbbb` into `main`")
		after(10 * time.Minute)
		if got := d.looked(); got != "" || d.written() != 1 {
			t.Errorf("an unchanged pull request cost checks %q, and %d comments", got, d.written())
		}
		after(10 * time.Minute)
		if got := d.looked(); got != "two.example.com" {
			t.Errorf("an old plan: AWS was checked for %q", got)
		}
	})
}

func TestProblemsAreCommentedWithTheirPlacesAndFail(t *testing.T) {
	one := cluster("one.example.com")
	misspelt := strings.Replace(one, "networkCIDR:", "networkCIDRR:", 1)
	schema := sketchtest.Schema(t)
	for _, manifest := range []string{one, misspelt} { // kops runs in real time, so it is asked beforehand
		desired.BuildChecked("", []desired.File{{Data: []byte(manifest)}}, schema, nil)
	}
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", map[string]string{"one": one})
		d.propose(7, "b", map[string]string{"one": misspelt})
		d.propose(8, "f", map[string]string{"one": misspelt}, func(pr *host.PullRequest) { pr.Fork = true })
		s := d.serve(t, func(c *Config) {
			c.Kops = func(context.Context) manifests.Kops { return manifests.Kops{Schema: schema} }
		})
		after(time.Second)
		contains(t, "roll-up", d.status("b", "quorate/plan"), "failure: ")
		contains(t, "fork", d.status("f", "quorate/plan"), "failure: ")
		contains(t, "cluster", d.status("b", "quorate/plan/one.example.com"), "failure: no plan: its manifests are not valid")
		contains(t, "comment", d.remark(7, "plan"), "fix this before merging", "`one/cluster.yaml:", "networkCIDR", "the manifests are invalid: `one.example.com`")
		if got := d.looked(); got != "" {
			t.Errorf("AWS was checked for %q", got)
		}
		d.propose(7, "c", map[string]string{"one": one + "# repaired\n"})
		s.HandleWebhook(host.WebhookEvent{Number: 7})
		after(time.Second)
		contains(t, "mended", d.status("c", "quorate/plan"), "success: ")
		if got := d.remark(7, "plan"); strings.Contains(got, "networkCIDRR") || strings.Count(got, "<!-- quorate:plan -->") != 1 {
			t.Errorf("there is not one comment that was edited:\n%s", got)
		}
	})
}

func TestAFailedObservationOfAWSIsNeverGreenAndIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		var mended atomic.Bool
		d.sees = func(desired.Cluster) (actual.State, error) {
			if !mended.Load() {
				return actual.State{}, errors.New("RequestLimitExceeded")
			}
			return actual.State{}, nil
		}
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": cluster("one.example.com")})
		d.serve(t)
		after(500 * time.Millisecond)
		contains(t, "cluster", d.status("b", "quorate/plan/one.example.com"), "error: no plan: ", "RequestLimitExceeded")
		contains(t, "roll-up", d.status("b", "quorate/plan"), "error: one.example.com: no plan")
		contains(t, "comment", d.remark(7, "plan"), "### one.example.com: planning failed", "RequestLimitExceeded")
		mended.Store(true)
		after(5 * time.Second)
		contains(t, "later", d.status("b", "quorate/plan"), "success: ")
	})
}

func TestABugInPlanningIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.sees = func(desired.Cluster) (actual.State, error) { panic("index out of range") }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": cluster("one.example.com")})
		d.serve(t)
		after(time.Second)
		contains(t, "roll-up", d.status("b", "quorate/plan"), "error: one.example.com: planning failed because of a bug")
	})
}

func TestAPlanIsMadeAgainWhenItsGroundMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		one, two := cluster("one.example.com"), cluster("two.example.com")
		d.push("a", map[string]string{"one": one, "two": two})
		d.propose(7, "b", map[string]string{"one": one + "# b\n", "two": two + "# b\n"})
		s := d.serve(t)
		after(time.Second)
		if got := d.looked(); got != "one.example.com two.example.com" {
			t.Fatalf("at first: %q", got)
		}
		d.push("c", map[string]string{"one": one + "# c\n", "two": two})
		s.HandleWebhook(host.WebhookEvent{Ref: "refs/heads/main"})
		after(time.Second)
		if got := d.looked(); got != "one.example.com" {
			t.Errorf("the branch changed the first: %q", got)
		}
		s.MarkClusterChanged("two.example.com")
		after(time.Second)
		if got := d.looked(); got != "two.example.com" {
			t.Errorf("the second moved in AWS: %q", got)
		}
		d.propose(7, "d", map[string]string{"one": one + "# b\n", "two": two + "# d\n"})
		after(time.Minute)
		if got := d.looked(); got != "two.example.com" {
			t.Errorf("a push that changed the second: %q", got)
		}
		contains(t, "new head", d.status("d", "quorate/plan/one.example.com"), "success")
	})
}

func TestAPlanIsMadeAgainOnlyWhenAReconcileSeesAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		one := cluster("one.example.com")
		d.push("a", map[string]string{"one": one})
		d.propose(7, "b", map[string]string{"one": one + "# b\n"})
		s := d.serve(t)
		after(time.Second)
		d.looked()
		for _, step := range []struct {
			name, instance string
			blockers       []string
			err            error
			planned        bool
		}{
			{name: "the first check", instance: "i-1", planned: true},
			{name: "the same again", instance: "i-1"},
			{name: "AWS is unreachable", err: context.DeadlineExceeded},
			{name: "AWS is back", instance: "i-1"},
			{name: "another instance", instance: "i-2", planned: true},
			{name: "a blocker", instance: "i-2", blockers: []string{"a disruption budget"}, planned: true},
		} {
			seen := reconcile.Planned{At: time.Now(), Blockers: step.blockers}
			seen.State.Instances = []topology.Instance{{ID: step.instance}}
			s.Observe("one.example.com", reconcile.Result{Planned: seen, Err: step.err}.WithStatus())
			after(time.Minute)
			if got := d.looked(); (got != "") != step.planned {
				t.Errorf("%s: planned %q", step.name, got)
			}
		}
	})
}

func TestAForkIsOnlyValidated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		fork := func(pr *host.PullRequest) { pr.Fork = true }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": cluster("one.example.com")}, fork)
		d.propose(8, "c", map[string]string{"one": "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\n"}, fork)
		d.serve(t)
		after(time.Minute)
		contains(t, "valid", d.status("b", "quorate/plan"), "pending: it comes from a fork")
		contains(t, "not valid", d.status("c", "quorate/plan"), "failure: ")
		if got := d.looked(); got != "" {
			t.Errorf("AWS was checked for %q", got)
		}
		d.serve(t, func(c *Config) { c.PlanForks = true })
		after(time.Minute)
		contains(t, "allowed", d.status("b", "quorate/plan"), "success: ")
	})
}

// Whoever proposes a manifest could name any bucket that the service can read, to see in the plan what is in it.
func TestOnlyStateStoresThatTheBranchNamesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		in := func(store, name string) string {
			return strings.Replace(cluster(name), "s3://state.example.com", store, 1)
		}
		keyed := func(keys, name string) string {
			return strings.Replace(in("s3://ours", name), "  configBase:", "  keyStore: "+keys+"\n  configBase:", 1)
		}
		const book = "apiVersion: quorate.dev/v1\nkind: Rules\nstateStore: "
		d.push("a", map[string]string{"one": in("s3://ours", "one.example.com"), rules.File: book + "s3://named"})
		d.propose(7, "b", map[string]string{
			"one": in("s3://theirs", "one.example.com"), "two": in("s3://ours", "two.example.com"),
			"three": in("s3://named", "three.example.com"), "four": in("s3://proposed", "four.example.com"), rules.File: book + "s3://proposed",
			"five": keyed("s3://theirs/pki", "five.example.com"), "six": keyed("s3://ours/keys", "six.example.com"),
		})
		d.serve(t)
		after(time.Second)
		want := map[string]bool{
			"s3://theirs/one.example.com": false, "s3://ours/two.example.com": true,
			"s3://named/three.example.com": true, "s3://proposed/four.example.com": false,
			"s3://ours/five.example.com": false, "s3://ours/six.example.com": true,
		}
		if !maps.Equal(d.stores, want) {
			t.Errorf("got %v, want %v", d.stores, want)
		}
	})
}

func TestRemovedFoldersAndDeletionsShowWhatTheyMean(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		one, two := cluster("one.example.com"), cluster("two.example.com")
		d.sees = func(c desired.Cluster) (actual.State, error) {
			return actual.State{Topology: c.Topology, Leftovers: []actual.Leftover{{Kind: "network-interface", ID: "eni-1", BlocksDeletion: true}}}, nil
		}
		d.push("a", map[string]string{"one": one, "two": two})
		ends := strings.Replace(two, "  name: two.example.com\n", "  name: two.example.com\n  annotations: {quorate.dev/deletion: two.example.com}\n", 1)
		d.propose(7, "b", map[string]string{"two": ends})
		d.serve(t)
		after(time.Second)
		contains(t, "gone", d.status("b", "quorate/plan/one.example.com"), "failure: removing the folder destroys nothing")
		contains(t, "ends", d.status("b", "quorate/plan/two.example.com"), "success: destructive: ")
		contains(t, "comment", d.remark(7, "plan"), "### one.example.com: remove the manifests", "first commit the annotation quorate.dev/deletion",
			"### two.example.com: delete the cluster", "| Risk | destructive: ", "The cluster will be deleted, with ", " 1 vpc, ", " 6 volume, ", ", 0 instances.",
			"Not possible. A snapshot of each etcd volume is kept.", "Blocks the deletion; remove it yourself: network-interface eni-1.",
			"Remove the folder in a second pull request", "`vpc/two.example.com`")
		id := d.say(7, "ada", "/quorate approve")
		after(time.Minute)
		contains(t, "approval", d.remark(7, fmt.Sprintf("answer-%d", id)), "there is no plan of `one.example.com` that can be applied")
	})
}

// TestTheSecondPullRequestOfADeletionSaysThatNothingIsLeft removes the folder of a cluster that its annotation
// ended, too early and then in time.
func TestTheSecondPullRequestOfADeletionSaysThatNothingIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		ends := strings.Replace(cluster("two.example.com"), "  name: two.example.com\n", "  name: two.example.com\n  annotations: {quorate.dev/deletion: two.example.com}\n", 1)
		d.sees = func(c desired.Cluster) (actual.State, error) { return actual.State{Topology: c.Topology}, nil }
		d.push("a", map[string]string{"two": ends})
		d.propose(7, "b", nil)
		s := d.serve(t)
		after(time.Second)
		contains(t, "early", d.status("b", "quorate/plan/two.example.com"), "failure: removing the folder destroys nothing, and leaves ")
		contains(t, "early", d.remark(7, "plan"), "Its deletion is not finished: remove the folder when the status says that it is.")
		d.mu.Lock()
		d.sees = nil
		d.mu.Unlock()
		s.MarkClusterChanged("two.example.com")
		after(time.Minute)
		contains(t, "in time", d.status("b", "quorate/plan"), "success: two.example.com: deleted; 0 snapshots")
		contains(t, "in time", d.remark(7, "plan"), "### two.example.com: remove the manifests", "The cluster is already deleted")
	})
}

// TestPlansHaveTheirPages follows the links of statuses and of a comment that is cut.
func TestPlansHaveTheirPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		one := cluster("one.example.com")
		many := map[string]string{}
		for i := range 13 {
			many[fmt.Sprint(i)] = cluster(fmt.Sprintf("c%d.example.com", i))
		}
		d.push("a", map[string]string{"one": one})
		d.propose(7, "b", many)
		var mu sync.Mutex
		pages := map[string]render.Page{}
		d.serve(t, func(c *Config) {
			c.PublishPlan = func(p render.Page) (one, all string) {
				mu.Lock()
				defer mu.Unlock()
				all = "https://ops.example.com/plans/" + p.Head
				pages[all+"/"+p.Cluster] = p
				return all + "/" + p.Cluster, all
			}
		})
		after(time.Second)
		at := "https://ops.example.com/plans/" + hash("b")
		if got := d.link("b", "quorate/plan/c1.example.com"); got != at+"/c1.example.com" || d.link("b", "quorate/plan") != at {
			t.Errorf("the statuses link to %s and %s", got, d.link("b", "quorate/plan"))
		}
		contains(t, "comment", d.remark(7, "plan"), "**Truncated** after ", "[See the full plan](<"+at+"/c1.example.com>)", "[Full plan](<"+at+">)")
		mu.Lock()
		page := pages[at+"/c1.example.com"]
		mu.Unlock()
		contains(t, "page", page.Plan, "vpc/c1.example.com", "dns-record/")
		if page.Head != hash("b") || page.Base != hash("a") || page.PullRequest != 7 || page.Risk != "in place" || page.Digest == "" || page.AWSStateDigest == "" {
			t.Errorf("%+v", page)
		}
		d.propose(7, "c", many)
		after(time.Minute)
		if got := d.link("c", "quorate/plan/c1.example.com"); !strings.HasSuffix(got, hash("c")+"/c1.example.com") {
			t.Errorf("the same plan of the next commit is at %s", got)
		}
	})
}

func TestWithoutAPageTheCommentSaysHowToGetAllOfAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		many := map[string]string{}
		for i := range 13 {
			many[fmt.Sprint(i)] = cluster(fmt.Sprintf("c%d.example.com", i))
		}
		d.push("a", nil)
		d.propose(7, "b", many)
		d.serve(t)
		after(time.Second)
		contains(t, "comment", d.remark(7, "plan"), "For the full plan, run `quorate plan` on `3` at this commit.",
			"### c0.example.com, c1.example.com, c10.example.com, ", "c9.example.com: create the cluster")
		if got := d.link("b", "quorate/plan"); got != "" {
			t.Errorf("the status links to %s", got)
		}
	})
}

func TestWhatTouchesNoClusterIsGreenWithoutAComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", map[string]string{"one": cluster("one.example.com")})
		d.propose(7, "b", map[string]string{"one": cluster("one.example.com")})
		d.serve(t)
		after(time.Second)
		if got := d.status("b", "quorate/plan"); got != "success: no cluster is touched" || d.written() != 0 {
			t.Errorf("%q, %d comments", got, d.written())
		}
	})
}

func TestTooMuchIsRefusedWithASentence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", nil)
		many := map[string]string{}
		for i := range 3 {
			many[fmt.Sprint(i)] = cluster(fmt.Sprintf("c%d.example.com", i))
		}
		d.propose(7, "b", many)
		d.propose(8, "f", many)
		d.serve(t, func(c *Config) { c.MaxClusters = 2 })
		after(time.Second)
		contains(t, "many", d.status("b", "quorate/plan"), "failure: the pull request is too large: it touches 3 clusters, and the limit is 2")
		contains(t, "unrelated", d.status("f", "quorate/plan"), "failure: it shares no history with main")
		if got := d.looked(); got != "" {
			t.Errorf("AWS was checked for %q", got)
		}
	})
}

func TestTheRulesAreValidatedToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", map[string]string{rules.File: "x"})
		d.propose(7, "b", map[string]string{rules.File: "y"})
		d.serve(t, func(c *Config) {
			c.Rules = func(string) []desired.Problem {
				return []desired.Problem{{File: rules.File, Line: 3, Severity: desired.Error, Message: "soak is no time"}}
			}
		})
		after(time.Second)
		contains(t, "roll-up", d.status("b", "quorate/plan"), "failure: quorate.yaml:3:0: soak is no time")
		contains(t, "comment", d.remark(7, "plan"), "- `quorate.yaml:3`: `soak is no time`")
	})
}

func TestAChangeOfTheRulesSaysWhichClustersItMeans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		two := map[string]string{"one": cluster("one.example.com"), "two": cluster("two.example.com")}
		at := func(text string) map[string]string {
			all := maps.Clone(two)
			all[rules.File] = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n" + text
			return all
		}
		d.push("a", at("- {name: dev, paths: [one/**]}\n- {name: prod, paths: [two/**], after: [dev], soak: 2h}\n"))
		d.propose(7, "b", at("- {name: dev, paths: [one/**]}\n- {name: '`|prod', paths: [two/**], after: [dev], soak: 30m}\n"))
		d.propose(8, "c", at("- {name: prod, paths: [two/**], after: [dev], soak: 2h}\n"))
		d.propose(9, "d", at("- {name: dev, paths: [one/**]}\n- {name: prod, paths: [two/**], after: [dev], soak: 2h} # as before\n"))
		read := func(commit string) (rules.Rules, []desired.Problem) {
			data, err := d.File(commit, rules.File)
			if err != nil {
				t.Error(err)
			}
			return rules.Read(data)
		}
		d.serve(t, func(c *Config) {
			c.Rules = func(commit string) []desired.Problem {
				_, problems := read(commit)
				return problems
			}
		})
		after(time.Second)
		contains(t, "valid", d.status("b", "quorate/plan"), "success: no cluster is touched; quorate.yaml is valid, and changes the rules of one cluster")
		contains(t, "valid", d.remark(7, "plan"), "**The rules change**\n\n- of `two.example.com`\n  - `environment: prod → '\\|prod`\n  - `soak: 2 h → 30 min`\n")
		contains(t, "broken", d.status("c", "quorate/plan"), "failure: quorate.yaml:")
		if text := d.remark(8, "plan"); strings.Contains(text, "The rules change") {
			t.Errorf("what cannot be read changes rules:\n%s", text)
		}
		contains(t, "as before", d.status("d", "quorate/plan"), "success: no cluster is touched; quorate.yaml is valid, and means the same as before")
		contains(t, "as before", d.remark(9, "plan"), "`quorate.yaml` is valid, and no cluster gets different rules.")
	})
}

func TestTheCommentIsKeptWhenTheHostRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": cluster("one.example.com")})
		s := d.serve(t)
		d.fail(errors.New("502"))
		s.HandleWebhook(host.WebhookEvent{Number: 7})
		after(time.Second)
		d.fail(nil)
		after(time.Minute)
		contains(t, "comment", d.remark(7, "plan"), "### one.example.com: ")
		if got := d.looked(); got != "one.example.com" {
			t.Errorf("AWS was checked for %q", got)
		}
	})
}

func TestAPullRequestThatIsListedAfterItsMergeKeepsItsComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		merged := map[string]string{"one": cluster("one.example.com")}
		d.push("a", nil)
		d.propose(7, "b", merged)
		d.serve(t)
		after(time.Second)
		d.push("b", merged)
		after(time.Minute)
		contains(t, "comment", d.remark(7, "plan"), "### one.example.com: create the cluster")
	})
}

func TestMovingAClusterOutOfItsEnvironmentNeedsItsApprovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		const prod = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n- {name: prod, paths: [prod/**], approvals: [{risks: [destructive], count: 2}]}\n"
		d.push("a", map[string]string{rules.File: prod, "prod": cluster("one.example.com")})
		d.propose(7, "b", map[string]string{rules.File: prod, "old": cluster("one.example.com")})
		d.serve(t)
		after(time.Second)
		contains(t, "comment", d.remark(7, "plan"), "The cluster leaves the environment prod, whose rules still apply to this change: 2 approvals.")
	})
}
