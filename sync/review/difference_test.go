package review

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// updateBranch gives pull request 7 a head that contains the tip of main.
func (lab *approvalLab) updateBranch(name string, files map[string]string) {
	lab.change(func() { lab.parents[hash(name)] = lab.refs["refs/heads/main"] })
	lab.propose(7, name, files)
}

// expectAudited merges pull request 7, restarts the service, and checks whom an audit record would name.
func (lab *approvalLab) expectAudited(want string) {
	lab.t.Helper()
	var merged host.PullRequest
	lab.change(func() {
		merged = lab.pulls[7]
		delete(lab.pulls, 7)
		lab.merged[7] = true
	})
	advance(5 * time.Minute)
	lab.stopService()

	shown := lab.newService(lab.t).cfg.Shown
	names, _ := shown.Approvers(merged)
	if got := strings.Join(names, ", "); got != want {
		lab.t.Errorf("the approvers are %q, want %q", got, want)
	}
}

func withSecondCluster(files map[string]string) map[string]string {
	files["two"] = clusterManifest("two.example.com")
	return files
}

func TestAnApprovalIsOfOneDifference(t *testing.T) {
	// Each sequence starts with an approval of the head "b", which was kept across the push of "c".
	for name, play := range map[string]func(lab *approvalLab){
		"an update with another cluster's change needs no approval and no plan": func(lab *approvalLab) {
			lab.takePlanned()
			lab.push("d", withSecondCluster(labBase()))
			lab.updateBranch("e", withSecondCluster(labFiles("b")))
			lab.expect("e", statusApproved)

			if got := lab.takePlanned(); got != "" {
				lab.t.Errorf("planned %q, want no plan", got)
			}
			lab.expectAudited("ada")
		},
		"the reviewer is named although the pull request is listed after its squash": func(lab *approvalLab) {
			lab.push("d", labFiles("b"))
			advance(time.Minute)
			lab.expectAudited("ada")
		},
		"other manifests with the same risks are not covered": func(lab *approvalLab) {
			lab.propose(7, "d", labFiles("d"))
			lab.expect("d", statusUnapproved)
			lab.expectAudited("")
		},
		"a further cluster ends it": func(lab *approvalLab) {
			lab.propose(7, "d", withSecondCluster(labFiles("b")))
			lab.expect("d", statusUnapproved)
		},
		"one change of the rules does not cover another": func(lab *approvalLab) {
			for _, head := range []string{"d", "e"} {
				files := labFiles("b")
				files[rules.File] += "adopt: [" + head + ".example.com]\n"
				lab.propose(7, head, files)
				lab.expect(head, statusUnapproved)

				lab.review("ada", true)
				lab.expect(head, statusApproved)
			}
		},
		"it does not return with the old head": func(lab *approvalLab) {
			lab.propose(7, "d", labFiles("d"))
			lab.expect("d", statusUnapproved)

			lab.propose(7, "b", labFiles("b"))
			lab.expect("b", statusOutdated)
		},
		"an approval of a head between two polls does not count": func(lab *approvalLab) {
			lab.propose(7, "d", labFiles("d"))
			lab.review("ada", true)
			lab.propose(7, "e", labFiles("b"))
			lab.expect("e", statusUnapproved)
		},
		"an approval of a head whose plan failed does not count": func(lab *approvalLab) {
			lab.change(func() { lab.awsErr = errors.New("AWS is down") })
			lab.propose(7, "d", labFiles("d"))
			lab.expect("d", "the risk is unknown")
			lab.review("ada", true)

			lab.change(func() { lab.awsErr = nil })
			lab.propose(7, "e", labFiles("b"))
			lab.expect("e", statusUnapproved)
		},
		"an update that takes back a change of the base ends it": func(lab *approvalLab) {
			lab.push("d", labBase("d"))
			lab.updateBranch("e", labFiles("b"))
			lab.expect("e", statusUnapproved)
		},
		"it survives an update with another edit of the same cluster": func(lab *approvalLab) {
			lab.push("d", labBase("d"))
			lab.expect("c", statusApproved)

			lab.updateBranch("e", labFiles("b", "d"))
			lab.expect("e", statusApproved)
		},
		"it survives a push that only edits a comment": func(lab *approvalLab) {
			files := labFiles("b")
			files["one"] += "# a comment\n"
			lab.propose(7, "d", files)
			lab.expect("d", statusApproved)
		},
		"it ends when its edits have reached the branch, and does not return when they are reverted": func(lab *approvalLab) {
			lab.push("d", labFiles("b"))
			advance(time.Minute)
			lab.push("e", labBase())
			lab.expect("c", statusUnapproved)

			lab.updateBranch("1", labFiles("b"))
			lab.expect("1", "not counted: ada (earlier commit)")
		},
		"a merge leaves the success": func(lab *approvalLab) {
			lab.expectAudited("ada")
			lab.expect("c", statusApproved)
		},
		"closing withdraws the success, also if the service was down": func(lab *approvalLab) {
			lab.stopService()
			lab.closePullRequest(7)
			lab.startService(lab.t)
			lab.expect("c", "error: withdrawn")
		},
		"a new risk is not covered": func(lab *approvalLab) {
			lab.propose(7, "d", labFiles("b"))
			lab.changeAWS(func() { lab.surplus = []string{"batch", "web"} })
			lab.expect("d", statusOutdated)
		},
		"a dismissal is noticed together with an unrelated merge": func(lab *approvalLab) {
			lab.change(func() { lab.reviews[7] = []host.Review{{Author: "ada", Commit: hash("b"), At: time.Now()}} })
			lab.push("d", labBase())
			lab.expect("c", statusUnapproved)
		},
		"another base ends it": func(lab *approvalLab) {
			lab.retarget("stack")
			lab.propose(7, "c", labFiles("b"))
			lab.expect("c", statusUnapproved)
		},
		"closing and reopening ends it": func(lab *approvalLab) {
			lab.change(func() { delete(lab.pulls, 7) })
			advance(5 * time.Minute)
			lab.propose(7, "c", labFiles("b"))
			lab.expect("c", statusUnapproved)
		},
		"it survives a restart, unless the state is lost": func(lab *approvalLab) {
			lab.stopService()
			lab.propose(7, "d", labFiles("b"))
			lab.startService(lab.t)
			lab.expect("d", statusApproved)

			lab.stopService()
			lab.stateDir = lab.t.TempDir()
			lab.startService(lab.t)
			lab.expect("d", statusUnapproved)
		},
		"it counts in a merge queue": func(lab *approvalLab) {
			lab.enqueue("main", 7, "d", labFiles("b"))
			lab.expect("d", statusApproved)
		},
		"it counts behind another edit of the same cluster in a merge queue": func(lab *approvalLab) {
			lab.propose(8, "1", labBase("1"))
			lab.enqueue("main", 8, "d", labBase("1"))
			lab.change(func() {
				lab.commits[hash("e")] = labFiles("b", "1")
				lab.refs["refs/heads/gh-readonly-queue/main/pr-7-"+hash("d")] = hash("e")
			})
			lab.expect("e", statusApproved)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := newApprovalLab(t)
				lab.service = lab.startService(t, newFakeGitHub(lab.fakeEnv).connect(t))
				lab.expect("b", statusUnapproved)
				lab.review("ada", true)
				lab.propose(7, "c", labFiles("b"))
				lab.expect("c", statusApproved)

				play(lab)
			})
		})
	}
}

func TestTheRecordOfEarlierHeadsIsBounded(t *testing.T) {
	var plan shownPlan
	for i := range 2 * maxEarlierHeads {
		plan = plan.carryOver(host.PullRequest{Head: fmt.Sprint(i), Base: "main"}, "files")
	}
	if got := len(plan.EarlierHeads); got != maxEarlierHeads {
		t.Errorf("got %d earlier heads, want %d", got, maxEarlierHeads)
	}

	shown := newFakeEnv(t).newService(t).cfg.Shown
	for number := 2 * maxMergedPlans; number > 0; number-- {
		if err := shown.save(number, shownPlan{Head: "head", Merged: time.Now()}); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(shown.plans); got != maxMergedPlans {
		t.Errorf("got %d merged pull requests, want %d", got, maxMergedPlans)
	}
	if shown.find(1).Head == "" {
		t.Error("the pull request that was merged last is forgotten")
	}
}
