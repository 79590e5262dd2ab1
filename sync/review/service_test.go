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
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

func TestNewClusterIsPlannedAndCommentedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", map[string]string{"one": clusterManifest("one.example.com")})
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com"), "two": clusterManifest("two.example.com")})
		d.startService(t)
		advance(time.Second)
		if got := d.takePlanned(); got != "two.example.com" {
			t.Errorf("unexpected list of planned clusters: %q", got)
		}
		wantContains(t, "cluster", d.status("b", "quorate/plan/two.example.com"), "in place: create the cluster with 3 control-plane nodes")
		wantContains(t, "roll-up", d.status("b", "quorate/plan"), "success: two.example.com: ", "in place")
		wantContains(t, "comment", d.stickyComment(7, "plan"), "### two.example.com: create the cluster", "| **Needs** | No approval. |", "<details>", "`vpc/two.example.com`", "Commit `bbbbbbb` into `main`")
		advance(10 * time.Minute)
		if got := d.takePlanned(); got != "" || d.writeCount() != 1 {
			t.Errorf("unchanged pull request: planned %q with %d comment writes in total, want no plan and 1 write", got, d.writeCount())
		}
		advance(10 * time.Minute)
		if got := d.takePlanned(); got != "two.example.com" {
			t.Errorf("after the plan expired: planned %q, want two.example.com", got)
		}
	})
}

func TestInvalidManifestFailsAndIsCommentedWithPositions(t *testing.T) {
	one := clusterManifest("one.example.com")
	misspelled := strings.Replace(one, "networkCIDR:", "networkCIDRR:", 1)
	schema := sketchtest.Schema(t)
	for _, manifest := range []string{one, misspelled} { // kops runs in real time, so fill the cache before synctest starts
		desired.BuildChecked("", []desired.File{{Data: []byte(manifest)}}, schema, nil)
	}
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", map[string]string{"one": one})
		d.propose(7, "b", map[string]string{"one": misspelled})
		d.propose(8, "f", map[string]string{"one": misspelled}, func(pr *host.PullRequest) { pr.Fork = true })
		s := d.startService(t, func(c *Config) {
			stubsOf(c).kops = func(context.Context) manifests.Kops { return manifests.Kops{Schema: schema} }
		})
		advance(time.Second)
		wantContains(t, "roll-up", d.status("b", "quorate/plan"), "failure: ")
		wantContains(t, "fork", d.status("f", "quorate/plan"), "failure: ")
		wantContains(t, "cluster", d.status("b", "quorate/plan/one.example.com"), "failure: no plan: its manifests are not valid")
		wantContains(t, "comment", d.stickyComment(7, "plan"), "fix this before merging", "`one/cluster.yaml:", "networkCIDR", "the manifests are invalid: `one.example.com`")
		if got := d.takePlanned(); got != "" {
			t.Errorf("unexpected list of planned clusters: %q", got)
		}
		d.propose(7, "c", map[string]string{"one": one + "# repaired\n"})
		s.HandleWebhook(host.WebhookEvent{Number: 7})
		advance(time.Second)
		wantContains(t, "mended", d.status("c", "quorate/plan"), "success: ")
		if got := d.stickyComment(7, "plan"); strings.Contains(got, "networkCIDRR") || strings.Count(got, "<!-- quorate:plan -->") != 1 {
			t.Errorf("want one plan comment, without the fixed problem; got:\n%s", got)
		}
	})
}

func TestFailedAWSObservationIsAnErrorAndIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		var recovered atomic.Bool
		d.observe = func(desired.Cluster) (actual.State, error) {
			if !recovered.Load() {
				return actual.State{}, errors.New("RequestLimitExceeded")
			}
			return actual.State{}, nil
		}
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")})
		d.startService(t)
		advance(500 * time.Millisecond)
		wantContains(t, "cluster", d.status("b", "quorate/plan/one.example.com"), "error: no plan: ", "RequestLimitExceeded")
		wantContains(t, "roll-up", d.status("b", "quorate/plan"), "error: one.example.com: no plan")
		wantContains(t, "comment", d.stickyComment(7, "plan"), "### one.example.com: planning failed", "RequestLimitExceeded")
		recovered.Store(true)
		advance(5 * time.Second)
		wantContains(t, "later", d.status("b", "quorate/plan"), "success: ")
	})
}

func TestPanicInPlanningIsReportedAsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.observe = func(desired.Cluster) (actual.State, error) { panic("index out of range") }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")})
		d.startService(t)
		advance(time.Second)
		wantContains(t, "roll-up", d.status("b", "quorate/plan"), "error: one.example.com: planning failed because of a bug")
	})
}

func TestClusterIsReplannedWhenBaseHeadOrAWSChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		one, two := clusterManifest("one.example.com"), clusterManifest("two.example.com")
		d.push("a", map[string]string{"one": one, "two": two})
		d.propose(7, "b", map[string]string{"one": one + "# b\n", "two": two + "# b\n"})
		s := d.startService(t)
		advance(time.Second)
		if got := d.takePlanned(); got != "one.example.com two.example.com" {
			t.Fatalf("at startup: planned %q, want both clusters", got)
		}
		d.push("c", map[string]string{"one": one + "# c\n", "two": two})
		s.HandleWebhook(host.WebhookEvent{Ref: "refs/heads/main"})
		advance(time.Second)
		if got := d.takePlanned(); got != "one.example.com" {
			t.Errorf("after the branch changed one.example.com: planned %q, want only that cluster", got)
		}
		s.Clusters.MarkClusterChanged("two.example.com")
		advance(time.Second)
		if got := d.takePlanned(); got != "two.example.com" {
			t.Errorf("after two.example.com changed in AWS: planned %q, want only that cluster", got)
		}
		d.propose(7, "d", map[string]string{"one": one + "# b\n", "two": two + "# d\n"})
		advance(time.Minute)
		if got := d.takePlanned(); got != "two.example.com" {
			t.Errorf("after a push changed two.example.com: planned %q, want only that cluster", got)
		}
		wantContains(t, "new head", d.status("d", "quorate/plan/one.example.com"), "success")
	})
}

func TestReconcileTriggersAReplanOnlyIfItSeesAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		one := clusterManifest("one.example.com")
		d.push("a", map[string]string{"one": one})
		d.propose(7, "b", map[string]string{"one": one + "# b\n"})
		s := d.startService(t)
		advance(time.Second)
		d.takePlanned()
		for _, step := range []struct {
			name, instance string
			blockers       []string
			err            error
			sync           status.Sync
			operation      status.OperationKind
			planned        bool
		}{
			{name: "the first check", instance: "i-1", planned: true},
			{name: "the same again", instance: "i-1"},
			{name: "AWS is unreachable", err: context.DeadlineExceeded},
			{name: "AWS is back", instance: "i-1"},
			{name: "another instance", instance: "i-2", planned: true},
			{name: "a blocker", instance: "i-2", blockers: []string{"a disruption budget"}, planned: true},
			{name: "a rollout starts", instance: "i-3", sync: status.Progressing, operation: status.Rollout, planned: true},
			{name: "it replaces an instance", instance: "i-4", sync: status.Progressing, operation: status.Rollout},
			{name: "it waits for a person", instance: "i-4", sync: status.Blocked, operation: status.Rollout, planned: true},
			{name: "the group grows meanwhile", instance: "i-5", sync: status.Blocked, operation: status.Rollout, planned: true},
			{name: "a repair starts", instance: "i-5", sync: status.Progressing, operation: status.Repair},
			{name: "the group grows again", instance: "i-6", sync: status.Progressing, operation: status.Repair, planned: true},
		} {
			seen := planning.Planned{At: time.Now(), Blockers: step.blockers}
			seen.State.Instances = []topology.Instance{{ID: step.instance}}
			s.Clusters.Observe("one.example.com", reconcile.Result{
				Planned: seen,
				Err:     step.err,
				Mode:    input.ModeApply,
				Status:  status.Status{Sync: step.sync, Operation: status.Operation{Kind: step.operation, InFlight: step.operation != ""}},
			})
			advance(time.Minute)
			if got := d.takePlanned(); (got != "") != step.planned {
				t.Errorf("%s: unexpected list of planned clusters: %q", step.name, got)
			}
		}
	})
}

func TestAForkIsOnlyValidated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		fork := func(pr *host.PullRequest) { pr.Fork = true }
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")}, fork)
		d.propose(8, "c", map[string]string{"one": "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\n"}, fork)
		d.startService(t)
		advance(time.Minute)
		wantContains(t, "valid", d.status("b", "quorate/plan"), "pending: the pull request comes from a fork")
		wantContains(t, "not valid", d.status("c", "quorate/plan"), "failure: ")
		if got := d.takePlanned(); got != "" {
			t.Errorf("unexpected list of planned clusters: %q", got)
		}
		d.startService(t, func(c *Config) { c.PlanForks = true })
		advance(time.Minute)
		wantContains(t, "allowed", d.status("b", "quorate/plan"), "success: ")
	})
}

// Without this limit, the author of a pull request could name any bucket that the service can read, and see its content in the
// plan.
func TestOnlyStateStoresThatTheBranchNamesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		withStore := func(store, name string) string {
			return strings.Replace(clusterManifest(name), "s3://state.example.com", store, 1)
		}
		withKeyStore := func(keys, name string) string {
			return strings.Replace(withStore("s3://ours", name), "  configBase:", "  keyStore: "+keys+"\n  configBase:", 1)
		}
		const rulesPrefix = "apiVersion: quorate.dev/v1\nkind: Rules\nstateStore: "
		d.push("a", map[string]string{"one": withStore("s3://ours", "one.example.com"), rules.File: rulesPrefix + "s3://named"})
		d.propose(7, "b", map[string]string{
			"one": withStore("s3://theirs", "one.example.com"), "two": withStore("s3://ours", "two.example.com"),
			"three": withStore("s3://named", "three.example.com"), "four": withStore("s3://proposed", "four.example.com"), rules.File: rulesPrefix + "s3://proposed",
			"five": withKeyStore("s3://theirs/pki", "five.example.com"), "six": withKeyStore("s3://ours/keys", "six.example.com"),
		})
		d.startService(t)
		advance(time.Second)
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

func TestRemovedFoldersAndDeletionsAreExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		one, two := clusterManifest("one.example.com"), clusterManifest("two.example.com")
		d.observe = func(c desired.Cluster) (actual.State, error) {
			return actual.State{Topology: c.Topology, Leftovers: []actual.Leftover{{Kind: "network-interface", ID: "eni-1", BlocksDeletion: true}}}, nil
		}
		d.push("a", map[string]string{"one": one, "two": two})
		markedForDeletion := strings.Replace(two, "  name: two.example.com\n", "  name: two.example.com\n  annotations: {quorate.dev/deletion: two.example.com}\n", 1)
		d.propose(7, "b", map[string]string{"two": markedForDeletion})
		d.startService(t)
		advance(time.Second)
		wantContains(t, "gone", d.status("b", "quorate/plan/one.example.com"), "failure: removing the folder destroys nothing")
		wantContains(t, "ends", d.status("b", "quorate/plan/two.example.com"), "success: destructive: ")
		wantContains(t, "comment", d.stickyComment(7, "plan"), "### one.example.com: remove the manifests", "first commit the annotation quorate.dev/deletion",
			"### two.example.com: delete the cluster", "| Risk | destructive: ", "The cluster will be deleted, with ", " 1 VPC, ", " 6 volumes, ", ", 0 instances.",
			"Not possible. A snapshot of each etcd volume is kept.", "Remove these yourself, because they block the deletion: network-interface eni-1.",
			"Remove the folder in a second pull request", "`vpc/two.example.com`")
	})
}

// The pull request removes the folder of a cluster with the deletion annotation. It is planned before and after the deletion
// finishes.
func TestRemovingAFolderSucceedsOnlyAfterTheClusterIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		markedForDeletion := strings.Replace(clusterManifest("two.example.com"), "  name: two.example.com\n", "  name: two.example.com\n  annotations: {quorate.dev/deletion: two.example.com}\n", 1)
		d.observe = func(c desired.Cluster) (actual.State, error) { return actual.State{Topology: c.Topology}, nil }
		d.push("a", map[string]string{"two": markedForDeletion})
		d.propose(7, "b", nil)
		s := d.startService(t)
		advance(time.Second)
		wantContains(t, "early", d.status("b", "quorate/plan/two.example.com"), "failure: removing the folder destroys nothing, and leaves ")
		wantContains(t, "early", d.stickyComment(7, "plan"), "Its deletion is not finished: remove the folder when the status says that it is.")
		d.mu.Lock()
		d.observe = nil
		d.mu.Unlock()
		s.Clusters.MarkClusterChanged("two.example.com")
		advance(time.Minute)
		wantContains(t, "in time", d.status("b", "quorate/plan"), "success: two.example.com: deleted; 0 snapshots")
		wantContains(t, "in time", d.stickyComment(7, "plan"), "### two.example.com: remove the manifests", "The cluster is already deleted")
	})
}

// The test follows the links in the statuses and in a truncated comment.
func TestStatusesAndCommentLinkToPlanPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		one := clusterManifest("one.example.com")
		many := map[string]string{}
		for i := range 13 {
			many[fmt.Sprint(i)] = clusterManifest(fmt.Sprintf("c%d.example.com", i))
		}
		d.push("a", map[string]string{"one": one})
		d.propose(7, "b", many)
		var mu sync.Mutex
		pages := map[string]render.Page{}
		d.startService(t, func(c *Config) {
			stubsOf(c).publishPlan = func(p render.Page) (one, all string) {
				mu.Lock()
				defer mu.Unlock()
				all = "https://ops.example.com/plans/" + p.Head
				pages[all+"/"+p.Cluster] = p
				return all + "/" + p.Cluster, all
			}
		})
		advance(time.Second)
		indexURL := "https://ops.example.com/plans/" + hash("b")
		if got := d.statusURL("b", "quorate/plan/c1.example.com"); got != indexURL+"/c1.example.com" || d.statusURL("b", "quorate/plan") != indexURL {
			t.Errorf("the statuses link to %s and %s, want the cluster's plan page and the index", got, d.statusURL("b", "quorate/plan"))
		}
		wantContains(t, "comment", d.stickyComment(7, "plan"), "**Truncated** after ", "[See the full plan](<"+indexURL+"/c1.example.com>)", "[Full plan](<"+indexURL+">)")
		mu.Lock()
		page := pages[indexURL+"/c1.example.com"]
		mu.Unlock()
		wantContains(t, "page", page.Plan, "vpc/c1.example.com", "dns-record/")
		if page.Head != hash("b") || page.Base != hash("a") || page.PullRequest != 7 || page.Risk != "in place" || page.Digest == "" || page.AWSStateDigest == "" {
			t.Errorf("the published page has wrong or missing metadata: %+v", page)
		}
		d.propose(7, "c", many)
		advance(time.Minute)
		if got := d.statusURL("c", "quorate/plan/c1.example.com"); !strings.HasSuffix(got, hash("c")+"/c1.example.com") {
			t.Errorf("after a push the status links to %s, want the page of the new commit", got)
		}
	})
}

func TestCommentWithoutAPageExplainsHowToGetTheFullPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		many := map[string]string{}
		for i := range 13 {
			many[fmt.Sprint(i)] = clusterManifest(fmt.Sprintf("c%d.example.com", i))
		}
		d.push("a", nil)
		d.propose(7, "b", many)
		d.startService(t)
		advance(time.Second)
		wantContains(t, "comment", d.stickyComment(7, "plan"), "For the full plan, run `quorate plan` on `3` at this commit.",
			"### c0.example.com, c1.example.com, c10.example.com, ", "c9.example.com: create the cluster")
		if got := d.statusURL("b", "quorate/plan"); got != "" {
			t.Errorf("the status links to %s, want no link", got)
		}
	})
}

func TestPullRequestThatTouchesNoClusterSucceedsWithoutComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", map[string]string{"one": clusterManifest("one.example.com")})
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")})
		d.startService(t)
		advance(time.Second)
		if got := d.status("b", "quorate/plan"); got != "success: no cluster is touched" || d.writeCount() != 0 {
			t.Errorf("got status %q and %d comment writes, want success and no comment", got, d.writeCount())
		}
	})
}

func TestOversizedOrUnrelatedPullRequestFailsWithAReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", nil)
		many := map[string]string{}
		for i := range 3 {
			many[fmt.Sprint(i)] = clusterManifest(fmt.Sprintf("c%d.example.com", i))
		}
		d.propose(7, "b", many)
		d.propose(8, "f", many)
		d.startService(t, func(c *Config) { c.MaxClusters = 2 })
		advance(time.Second)
		wantContains(t, "many", d.status("b", "quorate/plan"), "failure: the pull request is too large: it touches 3 clusters, and the limit is 2")
		wantContains(t, "unrelated", d.status("f", "quorate/plan"), "failure: the pull request shares no history with main")
		if got := d.takePlanned(); got != "" {
			t.Errorf("unexpected list of planned clusters: %q", got)
		}
	})
}

func TestTheRulesAreValidatedToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		const valid = "apiVersion: quorate.dev/v1\nkind: Rules\n"
		d.push("a", map[string]string{rules.File: valid})
		d.propose(7, "b", map[string]string{rules.File: valid + "atOnse: 1\n"})
		d.startService(t)
		advance(time.Second)
		wantContains(t, "roll-up", d.status("b", "quorate/plan"), "failure: quorate.yaml:3:1")
		wantContains(t, "comment", d.stickyComment(7, "plan"), "- `quorate.yaml:3 atOnse`: ")
	})
}

func TestRulesChangeListsTheAffectedClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		two := map[string]string{"one": clusterManifest("one.example.com"), "two": clusterManifest("two.example.com")}
		withEnvironments := func(text string) map[string]string {
			all := maps.Clone(two)
			all[rules.File] = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n" + text
			return all
		}
		d.push("a", withEnvironments("- {name: dev, paths: [one/**]}\n- {name: prod, paths: [two/**], after: [dev], soak: 2h}\n"))
		d.propose(7, "b", withEnvironments("- {name: dev, paths: [one/**]}\n- {name: '`|prod', paths: [two/**], after: [dev], soak: 30m}\n"))
		d.propose(8, "c", withEnvironments("- {name: prod, paths: [two/**], after: [dev], soak: 2h}\n"))
		d.propose(9, "d", withEnvironments("- {name: dev, paths: [one/**]}\n- {name: prod, paths: [two/**], after: [dev], soak: 120m}\n"))
		d.propose(10, "e", withEnvironments("- {name: dev, paths: [one/**]}\n- {name: prod, paths: [two/**], after: [dev], soak: 2h} # as before\n"))
		d.startService(t)
		advance(time.Second)
		wantContains(t, "valid", d.status("b", "quorate/plan"), "success: quorate.yaml is valid, and changes the rules of one cluster")
		wantContains(t, "valid", d.stickyComment(7, "plan"), "**The rules change**\n\n- For `two.example.com`:\n  - `environment: prod → '\\|prod`\n  - `soak: 2 h → 30 min`\n")
		wantContains(t, "broken", d.status("c", "quorate/plan"), "failure: quorate.yaml:")
		if text := d.stickyComment(8, "plan"); strings.Contains(text, "The rules change") {
			t.Errorf("the comment reports a rules change for an invalid rules file:\n%s", text)
		}
		wantContains(t, "a comment", d.status("e", "quorate/plan"), "success: no cluster is touched")
		wantContains(t, "as before", d.status("d", "quorate/plan"), "success: quorate.yaml is valid, and means the same as before")
		wantContains(t, "as before", d.stickyComment(9, "plan"), "`quorate.yaml` is valid, and no cluster gets different rules.")
	})
}

func TestCommentIsWrittenAfterTheHostRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		d.push("a", nil)
		d.propose(7, "b", map[string]string{"one": clusterManifest("one.example.com")})
		s := d.startService(t)
		d.failHost(errors.New("502"))
		s.HandleWebhook(host.WebhookEvent{Number: 7})
		advance(time.Second)
		d.failHost(nil)
		advance(time.Minute)
		wantContains(t, "comment", d.stickyComment(7, "plan"), "### one.example.com: ")
		if got := d.takePlanned(); got != "one.example.com" {
			t.Errorf("unexpected list of planned clusters: %q", got)
		}
	})
}

func TestAPullRequestThatIsListedAfterItsMergeKeepsItsComment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		merged := map[string]string{"one": clusterManifest("one.example.com")}
		d.push("a", nil)
		d.propose(7, "b", merged)
		d.startService(t)
		advance(time.Second)
		d.push("b", merged)
		advance(time.Minute)
		wantContains(t, "comment", d.stickyComment(7, "plan"), "### one.example.com: create the cluster")
	})
}

func TestMovingAClusterOutOfItsEnvironmentNeedsItsApprovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFakeEnv(t)
		const prod = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n- {name: prod, paths: [prod/**], approvals: [{risks: [destructive], count: 2}]}\n" +
			"- {name: other, paths: ['**']}\n"
		d.push("a", map[string]string{rules.File: prod, "prod": clusterManifest("one.example.com")})
		d.propose(7, "b", map[string]string{rules.File: prod, "old": clusterManifest("one.example.com")})
		d.startService(t)
		advance(time.Second)
		wantContains(t, "comment", d.stickyComment(7, "plan"), "one.example.com moves to another environment")
		wantContains(t, "status", d.status("b", "quorate/approvals"), "pending: a change of the rules needs 2 approvals, and has 0")
	})
}
