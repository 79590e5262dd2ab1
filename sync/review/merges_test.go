package review

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/test/framework/statetest"
)

const prodName = "one.example.com"

// turn commits one value of a toggle of prodName.
func (f *forge) turn(field toggle, value int) {
	f.t.Helper()
	f.edit(f.fileOf(prodName), field.values[1-value], field.values[value])
}

// openApproved opens a pull request, which a reviewer approves after its plan.
func (f *forge) openApproved(change func()) int {
	number := f.open(change)
	f.review()
	f.approve(number)
	return number
}

func TestAHeldClusterGetsMoreWorkersAndAPause(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.turn(sshAccess, 1)
	f.edit(manifestPath(prodName), "minSize: 3", "minSize: 5")

	kept := strings.Join(f.wantHeld("after a push", prodName)[prodName].Cluster.Documents(), "\n")
	if !strings.Contains(kept, `"minSize":5`) || strings.Contains(kept, `"sshAccess":["0.0.0.0/0"]`) {
		t.Errorf("want the new size and the old sshAccess in:\n%s", kept)
	}

	f.edit(manifestPath(prodName), "metadata:\n", "metadata:\n  annotations: {quorate.dev/paused: incident}\n")
	if got := f.wantHeld("after a pause", prodName)[prodName].Cluster.Policy.Paused; got != "incident" {
		t.Errorf("the pause is %q, want incident", got)
	}
}

func TestOnlyTheStateStoreConfirmsAHold(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.turn(sshAccess, 1)
	id := f.wantHeld("after a push", prodName)[prodName].Reason.Args["id"]

	f.edit(manifestPath(prodName), "metadata:\n", fmt.Sprintf("metadata:\n  annotations: {quorate.dev/confirm: %s}\n", id))
	hold := f.wantHeld("with the ID in Git", prodName)[prodName]

	store, _ := f.ClusterStore(t.Context(), hold.Cluster)
	if err := authorization.Confirm(t.Context(), store, fmt.Sprint(hold.Reason.Args["id"])); err != nil {
		t.Fatal(err)
	}
	if !f.check.IsDue(t.Context()) {
		t.Fatal("the check is not due after a confirmation")
	}
	f.wantHeld("after the confirmation")
}

func TestUnapprovedRulesLoosenNothing(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.edit(rules.File, "kind: Rules", "kind: Rules # reviewed")
	f.wantHeld("after a comment")

	f.edit(rules.File, "rolling, security", "rolling")
	f.edit(rules.File, "  approvals:\n  - {risks: [rolling], count: 1}\n", "")
	f.turn(sshAccess, 1)
	f.wantHeld("after the rules were removed", prodName)

	f.loseRecords()
	f.wantHeld("without the record", prodName)
}

func TestAnApprovalCountsOnce(t *testing.T) {
	f := newForge(t, host.GitHub, prodName)
	f.merge(f.openApproved(func() { f.turn(sshAccess, 1) }), squash)
	f.wantHeld("after the approved merge")

	f.turn(sshAccess, 0)
	f.wantHeld("after a free revert")
	f.turn(sshAccess, 1)
	f.wantHeld("after a push of the same difference", prodName)
}

func TestAReleaseIsNotUsedUpByAnEarlierPushOfTheSameEdit(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.turn(sshAccess, 1)
	f.turn(costTag, 1)
	f.turn(sshAccess, 0)
	f.merge(f.open(func() { f.turn(sshAccess, 1) }), squash)
	f.wantHeld("after the unapproved merge", prodName)

	f.merge(f.openApproved(func() {
		f.write("README.md", "Release the cluster.")
		f.commit()
	}), mergeCommit)
	f.wantHeld("after the approved release")
}

func TestAnApprovalWhileTheServiceIsDownCoversNoEarlierPush(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.turn(sshAccess, 1)

	number := f.open(func() { f.turn(costTag, 1) })
	f.approve(number)
	f.merge(number, mergeCommit)
	f.wantHeld("after the merge", prodName)
}

func TestAPushCannotTakeBackAMergeBeforeThePoll(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.openApproved(func() { f.turn(machineType, 1) }), squash)
	f.turn(machineType, 0)
	f.wantHeld("after the push", prodName)
}

func TestTheRevertOfAnUnapprovedRebaseEndsItsHold(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.open(func() {
		f.edit(manifestPath(prodName), "maxSize: 6", "maxSize: 9")
		f.turn(sshAccess, 1)
	}), rebase)
	f.wantHeld("after the merge", prodName)

	f.git("revert", "--no-commit", "HEAD~2..HEAD")
	f.commit()
	f.wantHeld("after its revert")
}

func TestAnEarlierPushDoesNotUseUpTheApprovalOfAMerge(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.turn(sshAccess, 1)
	f.merge(f.openApproved(func() { f.turn(machineType, 1) }), squash)
	f.wantHeld("after the push", prodName)

	// The service reviews before it has polled, so the comment shows only SSH.
	f.turn(sshAccess, 0)
	f.turn(sshAccess, 1)
	f.merge(f.openApproved(func() { f.turn(machineType, 0) }), squash)
	f.wantHeld("after the second push", prodName)

	f.turn(sshAccess, 0)
	f.wantHeld("after its revert")
}

func TestAnApprovedMergeIsFoundBetweenTwoMoves(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.move(prodName, "first")
	f.merge(f.openApproved(func() { f.edit(f.fileOf(prodName), sshAccess.values[0], sshAccess.values[1]) }), squash)
	f.move(prodName, "second")
	f.wantHeld("after the second move")
}

func TestAnOpenPullRequestApprovesNoPush(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.turn(machineType, 1)
	f.turn(machineType, 0)
	f.openApproved(func() { f.turn(machineType, 1) })
	f.wantHeld("after a push and its revert")
}

func TestARebaseIsFreeIfItsCommitsCancelOut(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.open(func() {
		f.edit(manifestPath(prodName), "maxSize: 6", "maxSize: 9")
		f.edit(manifestPath(prodName), "maxSize: 9", "maxSize: 7")
	}), rebase)
	f.wantHeld("after the merge")
}

func TestAPushAfterTheApprovalIsHeld(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	number := f.openApproved(func() { f.turn(machineType, 1) })

	f.git("checkout", "-q", f.pulls[number].Head)
	f.turn(sshAccess, 1)
	f.pushToPull(f.pulls[number])
	f.merge(number, mergeCommit)
	f.wantHeld("after the merge", prodName)
}

func TestBreakingAndRepairingTheManifestsApprovesNothing(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.edit(manifestPath(prodName), "kind: Cluster", "kind: [")
	f.turn(sshAccess, 1)
	f.poll()

	f.edit(manifestPath(prodName), "kind: [", "kind: Cluster")
	f.wantHeld("after the repair", prodName)
}

func TestAForcePushTakesBackNoApprovedChange(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.openApproved(func() { f.turn(machineType, 1) }), squash)
	f.wantHeld("after the approved merge")

	f.git("reset", "-q", "--hard", "HEAD~")
	f.wantHeld("after a force push", prodName)
}

func TestAHostThatCannotAnswerIsAWait(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.openApproved(func() { f.turn(machineType, 1) }), squash)

	f.failHost(errors.New("502"))
	if why := f.wantHeld("during the outage", prodName)[prodName].Reason; !why.Is(condition.ApprovalsUnchecked) {
		t.Errorf("the reason is %s, want a wait", why)
	}

	f.failHost(nil)
	if !f.check.IsDue(t.Context()) {
		t.Fatal("the check is not due again")
	}
	f.wantHeld("after the outage")
}

// serveGitLab answers for the merged pull requests of the forge as GitLab does, if their pipelines have passed without Quorate's jobs.
func (f *forge) serveGitLab(requests *atomic.Int32) http.Handler {
	const project = "GET /api/v4/projects/{project}"
	mux := http.NewServeMux()
	answer := func(pattern string, body func(pr host.PullRequest) string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			number := f.mergedBy[r.PathValue("commit")]
			fmt.Sscan(r.PathValue("number"), &number)
			fmt.Fprint(w, body(f.closed[number]))
		})
	}
	describe := func(pr host.PullRequest) string {
		return fmt.Sprintf(`{"iid": %d, "sha": %q, "merge_commit_sha": %q, "state": "merged", "target_branch": "main", "merged_at": %q,
			"author": {"username": "bob"}, "head_pipeline": {"id": 1, "status": "success"}}`,
			pr.Number, pr.Head, f.git("rev-parse", "main"), pr.MergedAt.Format(time.RFC3339Nano))
	}

	answer(project+"/repository/commits/{commit}/merge_requests", func(pr host.PullRequest) string { return "[" + describe(pr) + "]" })
	answer(project+"/merge_requests/{number}", func(pr host.PullRequest) string {
		return fmt.Sprintf(`{"diff_refs": {"base_sha": %q}, `, pr.DiffBase) + describe(pr)[1:]
	})
	answer(project+"/merge_requests/{number}/notes", func(host.PullRequest) string { return "[]" })
	answer(project+"/merge_requests/{number}/versions", func(pr host.PullRequest) string {
		return fmt.Sprintf(`[{"head_commit_sha": %q, "created_at": %q}]`, pr.Head, pr.Updated.Format(time.RFC3339Nano))
	})
	answer(project+"/merge_requests/{number}/approvals", func(pr host.PullRequest) string {
		if len(f.reviews[pr.Number]) == 0 {
			return "{}"
		}
		at := f.reviews[pr.Number][0].At.Format(time.RFC3339Nano)
		return fmt.Sprintf(`{"approved_by": [{"user": {"username": "ada"}, "approved_at": %q}]}`, at)
	})
	answer(project+"/members/all/1", func(host.PullRequest) string { return `{"state": "active", "access_level": 30}` })
	answer("GET /api/v4/users", func(host.PullRequest) string { return `[{"id": 1, "username": "ada"}]` })
	return mux
}

func TestAGitLabPipelineWithoutOurJobsApprovesNothing(t *testing.T) {
	f := newForge(t, host.GitLab, prodName)
	var requests atomic.Int32
	server := httptest.NewServer(f.serveGitLab(&requests))
	defer server.Close()

	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	var err error
	if f.api, err = host.OpenAPI(host.Config{Repository: server.URL + "/acme/clusters.git", Kind: host.GitLab, TokenFile: token}); err != nil {
		t.Fatal(err)
	}
	f.restart()

	f.write("README.md", "The clusters")
	f.commit()
	f.turn(costTag, 1)
	f.wantHeld("after commits that need nothing")
	if got := requests.Load(); got != 0 {
		t.Errorf("commits that need nothing cost %d requests, want none", got)
	}

	// The service sees neither merge request before its merge.
	approved := f.open(func() { f.turn(machineType, 1) })
	f.approve(approved)
	f.merge(approved, mergeCommit)
	f.wantHeld("after an approved merge")

	f.merge(f.open(func() { f.turn(sshAccess, 1) }), mergeCommit)
	wantContains(t, "reason", f.wantHeld("after an unapproved merge", prodName)[prodName].Reason.String(), "in #2", "security")
}

func TestAnApprovalWithoutATimeCountsIfItFollowsThePlan(t *testing.T) {
	f := newForge(t, host.GitLab, prodName)
	number := f.openApproved(func() { f.turn(sshAccess, 1) })
	f.reviews[number][0].At = time.Time{}
	f.review()
	wantContains(t, "status", f.status(f.pulls[number].Head, "quorate/approvals"), "success: approved by ada")
}

func TestARemovalThatNoPlanHasShownNeedsEveryApproval(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.openApproved(func() {
		f.edit(rules.File, "[rolling, security], count: 1}", "[security], count: 1}\n  - {risks: [destructive], count: 2}")
	}), squash)
	f.wantHeld("after the approved rules")

	f.merge(f.open(func() {
		f.edit(manifestPath(prodName), "metadata:\n", "metadata:\n  annotations: {quorate.dev/remove-unmanaged: autoscaling-group/*}\n")
	}), squash)
	wantContains(t, "reason", f.wantHeld("after a merge without a plan", prodName)[prodName].Reason.String(), "2 approvals")
}

func TestAPullRequestIsJudgedWholeInAnyNumberOfCommits(t *testing.T) {
	for _, kind := range []host.Kind{host.GitHub, host.Gitea} {
		f := newForge(t, kind, prodName)
		number := f.open(func() {
			f.turn(sshAccess, 1)
			for i := range 12 {
				f.turn(machineType, 1-i%2)
			}
			for range 12 {
				f.addNote()
			}
		})
		f.approve(number)
		f.merge(number, rebase)
		f.wantHeld("after an approved rebase on " + string(kind))
	}
}

func TestAPushIsNoPartOfTheRebaseThatFollowsIt(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	number := f.open(func() { f.turn(machineType, 1) })
	f.approve(number)
	f.turn(sshAccess, 1)
	f.merge(number, rebase)
	f.wantHeld("after the merge", prodName)

	f.turn(sshAccess, 0)
	f.wantHeld("after the revert of the push")
}

func TestARebaseThatTheHostHasNotIndexedPassesByItsComment(t *testing.T) {
	f := newForge(t, host.GitHub, prodName)
	f.merge(f.openApproved(func() {
		f.turn(costTag, 1)
		f.turn(sshAccess, 1)
	}), rebase)
	clear(f.mergedBy)
	f.wantHeld("after the merge")
}

func TestGitPullBringsMergesInItsSecondParent(t *testing.T) {
	for name, tt := range map[string]struct {
		isApproved bool
		own        toggle
		want       []string
	}{
		"an approved merge beside a free commit":  {isApproved: true, own: costTag},
		"an approved merge beside a risky commit": {isApproved: true, own: machineType, want: []string{prodName}},
		"an unapproved merge":                     {own: costTag, want: []string{prodName}},
	} {
		f := newForge(t, host.Gitea, prodName)
		stale := f.git("rev-parse", "main")
		number := f.open(func() { f.turn(sshAccess, 1) })
		if tt.isApproved {
			f.approve(number)
		}
		f.merge(number, mergeCommit)

		f.pullAndPush(stale, func() { f.turn(tt.own, 1) })
		f.wantHeld(name, tt.want...)
	}
}

func TestAVerdictOutlastsItsReviewerAndItsService(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.openApproved(func() { f.edit(rules.File, "environments:", "atOnce: 2\nenvironments:") }), squash)
	f.turn(sshAccess, 1)
	f.poll()
	f.merge(f.open(func() { f.turn(costTag, 1) }), squash)
	number := f.open(func() { f.turn(machineType, 1) })
	f.approve(number)
	f.merge(number, squash)
	f.wantHeld("behind the push", prodName)

	f.replaceReviewer()
	f.moveRepository()
	f.wantHeld("in the new repository", prodName)
	f.turn(sshAccess, 0)
	f.wantHeld("after the revert of the push")
}

func TestWorkersThatAreAddedDuringAHoldStay(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	before := f.git("rev-parse", "main")
	f.turn(sshAccess, 1)
	f.edit(manifestPath(prodName), "maxSize: 6", "maxSize: 9")
	f.wantHeld("after the push", prodName)

	f.git("read-tree", "-u", "--reset", before)
	f.commit()
	f.loseRecords()
	hold := f.wantHeld("after the revert of both", prodName)[prodName]
	wantContains(t, "manifests", strings.Join(hold.Cluster.Documents(), "\n"), `"maxSize":9`)
	wantContains(t, "reason", hold.Reason.String(), f.git("rev-parse", "main")[:7], "rolling")

	f.edit(manifestPath(prodName), "maxSize: 6", "maxSize: 9")
	f.wantHeld("with the workers again")
}

func TestAMoveToAnotherShardNeedsEveryApproval(t *testing.T) {
	for _, isApproved := range []bool{false, true} {
		f := newForge(t, host.Gitea, prodName)
		f.merge(f.openApproved(func() { f.edit(rules.File, "environments:\n", "environments:\n- {name: dev, paths: [dev/**]}\n") }), squash)
		f.wantHeld("after the approved rules")

		number := f.open(func() { f.move(prodName, "dev") })
		want := []string{prodName}
		if isApproved {
			f.approve(number)
			want = nil
		}
		f.merge(number, squash)

		f.path = "dev"
		f.moveRepository()
		f.wantHeld("in the shard of dev", want...)
	}
}

func TestAClusterWithoutAPastIsReleasedWithEveryApproval(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.bucket = statetest.Bucket{}
	f.turn(costTag, 1)
	f.moveRepository()
	wantContains(t, "reason", f.wantHeld("after a free change", prodName)[prodName].Reason.String(), "nothing records")

	f.merge(f.openApproved(f.addNote), squash)
	f.wantHeld("after an approved release")
}

// refusingEvents is a host whose token may not read the events of a pull request.
type refusingEvents struct{ host.Host }

func (refusingEvents) Retargeted(context.Context, int) (time.Time, error) {
	return time.Time{}, host.ErrRefused
}

func TestEventsThatCannotBeReadAreNoWaitWithoutAnExit(t *testing.T) {
	f := newForge(t, host.GitHub, prodName)
	f.api = refusingEvents{f}
	f.restart()

	number := f.open(func() { f.turn(sshAccess, 1) })
	f.approve(number)
	f.merge(number, squash)
	wantContains(t, "reason", f.wantHeld("after the merge", prodName)[prodName].Reason.String(), "events", "--confirm unapproved-")
}

func TestTheDiffOfAnUpdatedBranchLeavesOutTheBase(t *testing.T) {
	f := newForge(t, host.GitHub, prodName)
	oldBase := f.git("rev-parse", "main")
	number := f.open(func() { f.turn(sshAccess, 1) })
	f.turn(costTag, 1)
	f.updateBranch(number)
	f.approve(number)
	f.merge(number, squash)

	pr := f.closed[number]
	pr.DiffBase = oldBase
	f.closed[number] = pr
	f.wantHeld("with the base from before the update")
}

func TestAnApprovalThatTheHostHasMovedIsNotOfTheNewHead(t *testing.T) {
	f := newForge(t, host.GitHub, prodName)
	number := f.open(func() { f.turn(sshAccess, 1) })
	f.approve(number)
	f.reviews[number][0].At = time.Now().Add(-time.Minute)
	f.merge(number, squash)
	wantContains(t, "reason", f.wantHeld("after the merge", prodName)[prodName].Reason.String(), "earlier commit")
}

func TestAForcePushThatRewordsAnApprovedCommitIsFree(t *testing.T) {
	f := newForge(t, host.Gitea, prodName)
	f.merge(f.openApproved(func() { f.turn(sshAccess, 1) }), squash)
	f.wantHeld("after the approved merge")

	f.git("commit", "-q", "--amend", "-m", "A better subject")
	f.turn(costTag, 1)
	f.wantHeld("after the force push")
}
