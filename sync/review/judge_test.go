package review

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/rules"
)

// An approvalLab has one running cluster, in which a destructive change needs one approval. Pull request 7, with the head "b",
// deletes one of its resources.
type approvalLab struct {
	*fakeEnv
	t       *testing.T
	service *Service
	// surplus are the groups that AWS has and the manifests lack. awsErr makes plans fail. fakeEnv.mu guards both.
	surplus []string
	awsErr  error
}

func newApprovalLab(t *testing.T) *approvalLab {
	t.Helper()
	lab := &approvalLab{fakeEnv: newFakeEnv(t), t: t, surplus: []string{"batch"}}
	lab.observe = lab.observeCluster
	lab.push("a", labBase())
	lab.propose(7, "b", labFiles("b"))
	return lab
}

// labBase returns the files of the lab's repository, with a harmless addon for each name.
func labBase(addons ...string) map[string]string {
	manifest := clusterManifest("one.example.com")
	for _, name := range addons {
		manifest += "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: config-" + name + ", namespace: default}}\n"
	}
	return map[string]string{rules.File: strings.Replace(rulesWithApproval(""), "in place", "destructive", 1), "one": manifest}
}

// labFiles is like [labBase], with the annotation that deletes the surplus groups.
func labFiles(addons ...string) map[string]string {
	const name = "  name: one.example.com\n"
	const annotations = "  annotations: {quorate.dev/remove-unmanaged: autoscaling-group/*}\n"

	files := labBase(addons...)
	files["one"] = strings.Replace(files["one"], name, name+annotations, 1)
	return files
}

func (lab *approvalLab) observeCluster(c desired.Cluster) (actual.State, error) {
	lab.mu.Lock()
	defer lab.mu.Unlock()

	resources := slices.Collect(maps.Values(maps.Collect(c.Topology.All())))
	groups := topology.Of[topology.AutoScalingGroup](c.Topology)
	for _, name := range lab.surplus {
		group := groups[len(groups)-1]
		group.Name = name + ".one.example.com"
		resources = append(resources, group)
	}

	have, err := topology.New(resources...)
	return actual.State{Topology: have}, errors.Join(err, lab.awsErr)
}

// change edits the world, without any news from the Git host.
func (lab *approvalLab) change(edit func()) {
	lab.mu.Lock()
	defer lab.mu.Unlock()
	edit()
}

func (lab *approvalLab) changeAWS(edit func()) {
	lab.change(edit)
	lab.service.Clusters.MarkClusterChanged("one.example.com")
}

func (lab *approvalLab) retarget(base string) {
	lab.propose(7, "b", labFiles("b"), func(pr *host.PullRequest) { pr.Base = base })
	advance(time.Minute)
}

func (lab *approvalLab) expect(commit, want string) {
	lab.t.Helper()
	advance(2 * time.Minute)
	if got := lab.status(commit, approvalsContext); !strings.Contains(got, want) {
		lab.t.Fatalf("status of %s = %q, want %q; the comment is:\n%s", commit, got, want, lab.stickyComment(7, commentName))
	}
}

const (
	statusUnapproved = "needs one approval, and has 0"
	statusApproved   = "approved by ada"
	statusOutdated   = "pending: ada approved an earlier plan, which does not count for a destructive change in prod"
)

func TestAnApprovalIsOfAPlan(t *testing.T) {
	// Each sequence starts with an approved pull request.
	for name, play := range map[string]func(lab *approvalLab){
		"an approval for another base does not count": func(lab *approvalLab) {
			lab.retarget("stack")
			lab.review("ada", true)
			lab.retarget("main")
			lab.expect("b", statusOutdated)

			lab.review("ada", true)
			lab.expect("b", statusApproved)
		},
		"a push just before the approval is not covered": func(lab *approvalLab) {
			lab.propose(7, "c", labFiles("c"))
			lab.review("ada", true)
			lab.expect("c", statusOutdated)
		},
		"a further deletion is not covered, even after a restart": func(lab *approvalLab) {
			lab.changeAWS(func() { lab.surplus = []string{"batch", "web"} })
			lab.expect("b", statusOutdated)

			lab.stopService()
			lab.service = lab.startService(lab.t)
			lab.expect("b", statusOutdated)

			lab.changeAWS(func() { lab.surplus = []string{"batch"} })
			lab.expect("b", statusApproved)
		},
		"a risk that was out of sight at the approval is not covered": func(lab *approvalLab) {
			lab.changeAWS(func() { lab.surplus = nil })
			lab.expect("b", "no approval is needed")

			lab.review("ada", true)
			lab.changeAWS(func() { lab.surplus = []string{"batch"} })
			lab.expect("b", statusOutdated)
		},
		"it survives a failed plan and a new commit of the base": func(lab *approvalLab) {
			lab.changeAWS(func() { lab.awsErr = errors.New("AWS is down") })
			lab.expect("b", "the risk is unknown")

			lab.changeAWS(func() { lab.awsErr = nil })
			lab.push("d", labBase("d"))
			lab.expect("b", statusApproved)
		},
		"it survives one listing that skips the pull request": func(lab *approvalLab) {
			lab.change(func() { lab.unlisted = 7 })
			advance(3 * defaultPoll)
			lab.change(func() { lab.unlisted = 0 })
			lab.expect("b", statusApproved)
		},
		"it counts while the comment cannot be written, but not for what that would show": func(lab *approvalLab) {
			lab.change(func() { lab.commentErr = host.ErrRateLimited })
			lab.propose(7, "c", labFiles("b"))
			lab.expect("c", statusApproved)

			lab.propose(7, "d", labFiles("d"))
			lab.expect("d", statusUnapproved)
			lab.review("ada", true)
			lab.expect("d", statusOutdated)
		},
		"a success does not stand if the new base cannot be read": func(lab *approvalLab) {
			lab.change(func() { lab.fetchErr = errors.New("the connection was reset") })
			lab.push("d", labBase("d"))
			lab.expect("b", "error: cannot read the pull request")

			lab.change(func() { lab.fetchErr = nil })
			lab.expect("b", statusApproved)
		},
		"it ends with the reviewer's write access": func(lab *approvalLab) {
			lab.change(func() { lab.roles["ada"] = host.Read })
			advance(permissionsMaxAge)
			lab.expect("b", statusUnapproved)
		},
		"a shared head gets the strictest verdict": func(lab *approvalLab) {
			lab.propose(8, "b", labFiles("b"))
			lab.expect("b", statusUnapproved)

			lab.review("ada", true)
			lab.expect("b", "pending: #8 has the same commit: ")

			lab.change(func() { delete(lab.pulls, 8) })
			lab.expect("b", statusApproved)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := newApprovalLab(t)
				lab.service = lab.startService(t, func(cfg *Config) { cfg.MaxAge = 0 })
				lab.expect("b", statusUnapproved)
				lab.review("ada", true)
				lab.expect("b", statusApproved)

				play(lab)
			})
		})
	}
}

func TestAMergeGroupNeedsTheApprovalsOfItsOwnPlan(t *testing.T) {
	const refused = "in the merge queue, a destructive change in prod lacks approvals"

	// Each sequence starts with the approved pull request 7 as the group "d", and a harmless one behind it as the group "e".
	for name, play := range map[string]func(lab *approvalLab){
		"a deletion that no reviewer saw": func(lab *approvalLab) {
			lab.changeAWS(func() { lab.surplus = []string{"batch", "web"} })
			lab.expect("e", refused)
			lab.expect("e", "failure: ")
		},
		"a withdrawn approval": func(lab *approvalLab) {
			lab.review("ada", false)
			lab.expect("d", refused)
		},
		"a branch that is only named like a group": func(lab *approvalLab) {
			lab.enqueue("main", 7, "1", labFiles("forged"))
			lab.expect("1", refused)
		},
		"the group ahead is merged and not yet applied": func(lab *approvalLab) {
			lab.change(func() { delete(lab.pulls, 7) })
			lab.push("d", labFiles("b"))
			lab.expect("e", "no approval is needed")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := newApprovalLab(t)
				lab.propose(8, "c", labBase("c"))
				lab.service = lab.startService(t, newFakeGitHub(lab.fakeEnv).connect(t))
				lab.expect("b", statusUnapproved)
				lab.review("ada", true)

				lab.enqueue("main", 7, "d", labFiles("b"))
				lab.change(func() {
					lab.commits[hash("e")] = labFiles("b", "c")
					lab.parents[hash("e")] = hash("d")
					lab.refs["refs/heads/gh-readonly-queue/main/pr-8-"+hash("d")] = hash("e")
				})
				lab.expect("d", statusApproved)
				lab.expect("e", statusApproved)

				play(lab)
			})
		})
	}
}

func TestAddingAConfirmationNeedsTheApprovalsOfItsAction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		confirmed := labFiles()
		confirmed["one"] = strings.Replace(confirmed["one"], "annotations: {", "annotations: {quorate.dev/confirm: overwrite-0123456789ab-zzzzzz, ", 1)

		lab := newApprovalLab(t)
		lab.surplus = nil
		lab.propose(7, "b", confirmed)
		lab.startService(t)
		lab.expect("b", statusUnapproved)
		wantContains(t, "plan", lab.status("b", rollUpContext), "adds a destructive confirmation")
		wantContains(t, "comment", lab.stickyComment(7, commentName), "may act after the merge", "one approval for a destructive change in prod.")

		// Once it is merged, later pull requests do not need approvals for it.
		later := maps.Clone(confirmed)
		later["one"] += "# later\n"
		lab.change(func() { lab.parents[hash("c")] = hash("b") })
		lab.push("b", confirmed)
		lab.propose(7, "c", later)
		lab.expect("c", "no approval is needed")
	})
}

func TestConfirmationRisks(t *testing.T) {
	const anyPlan = "[destructive quorum-affecting rolling in place metadata]"
	for _, c := range []struct{ actions, matching, notMatching string }{
		{"restore overwrite network", "[destructive quorum-affecting rolling]", "[destructive quorum-affecting rolling]"},
		{"lost data", "[destructive quorum-affecting]", "[destructive quorum-affecting]"},
		{"pending volumes", "[destructive rolling]", "[destructive rolling]"},
		{"replace", "[quorum-affecting]", "[quorum-affecting]"},
		{"plan preflight drift retry now", "[]", anyPlan},
		{"future", anyPlan, anyPlan},
	} {
		for action := range strings.FieldsSeq(c.actions) {
			for matches, want := range map[bool]string{true: c.matching, false: c.notMatching} {
				if got := fmt.Sprint(confirmationRisks(action+"-0123456789ab", matches)); got != want {
					t.Errorf("confirmationRisks(%s, %t) = %s, want %s", action, matches, got, want)
				}
			}
		}
	}
}

func TestScopeContext(t *testing.T) {
	for _, c := range []struct{ context, branch, shard, want string }{
		{approvalsContext, "main", "", "quorate/approvals"},
		{approvalsContext, "main", "east", "quorate/approvals@east"},
		{approvalsContext, "env/dev", "", "quorate:env/dev/approvals"},
		{rollUpContext, "dev", "east", "quorate:dev/plan@east"},
		{rollUpContext + "/a.example.com", "dev", "east", "quorate/plan/a.example.com"},
	} {
		if got := scopeContext(c.context, c.branch, c.shard); got != c.want {
			t.Errorf("scopeContext(%q, %q, %q) = %q, want %q", c.context, c.branch, c.shard, got, c.want)
		}
	}
}
