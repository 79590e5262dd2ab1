//go:build integration

package scenario

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/test/framework/giteatest"
	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

const (
	giteaRepository = "robot/clusters"
	webhookSecret   = "hush"
	// awaitTimeout is how long a test waits for an expected result.
	awaitTimeout = 2 * time.Minute
)

// giteaScenario runs the whole service against a real Gitea and a simulated region.
type giteaScenario struct {
	testing.TB
	gitea              *giteatest.Server
	robot, bob         giteatest.User
	sim                *sim
	process            *serviceProcess
	repository, folder string
}

func newGiteaScenario(t testing.TB) *giteaScenario {
	t.Helper()
	s := &giteaScenario{TB: t, gitea: giteatest.Start(t), sim: newRealTimeSim(t), folder: t.TempDir()}
	s.process = &serviceProcess{region: s.sim.region}
	s.robot, s.bob = s.gitea.CreateUser(t, "robot"), s.gitea.CreateUser(t, "bob")
	s.robot.Do(t, http.MethodPost, "/user/repos", map[string]any{"name": "clusters", "auto_init": true, "default_branch": "main"}, nil)
	s.robot.Do(t, http.MethodPut, "/repos/"+giteaRepository+"/collaborators/bob", map[string]any{"permission": "write"}, nil)
	rules := "apiVersion: quorate.dev/v1\nkind: Rules\nstateStore: s3://" + stateBucket + "\n" // a pull request is planned only in a known state store
	s.robot.Do(t, http.MethodPost, "/repos/"+giteaRepository+"/contents/quorate.yaml", map[string]any{"content": base64.StdEncoding.EncodeToString([]byte(rules)), "branch": "main"}, nil)
	s.repository = s.gitea.URL + "/" + giteaRepository + ".git"
	s.startService()
	return s
}

func (s *giteaScenario) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// startService runs the service against the simulated region, and registers its webhook in Gitea.
func (s *giteaScenario) startService() {
	s.Helper()
	token, secret := filepath.Join(s.folder, "token"), filepath.Join(s.folder, "secret")
	s.must(errors.Join(os.WriteFile(token, []byte(s.robot.Token), 0o600), os.WriteFile(secret, []byte(webhookSecret), 0o600)))
	hooks, polled := make(chan string, 1), make(chan struct{})
	firstPoll := gosync.OnceFunc(func() { close(polled) })
	accessConfig := s.process.accessConfig(&dependencies{Kops: s.process.kopsOrDefault(s), Etcd: s.sim})
	accessConfig.Environment.Schema = sketchtest.Schema(s)

	cfg := rig.NewConfig(s.repository, filepath.Join(s.folder, "state"), accessConfig)
	cfg.Repository.Git.Auth = gitrepo.Auth{Token: s.robot.Token}
	cfg.Repository.Host = host.Config{Kind: host.Gitea, TokenFile: token}
	cfg.Repository.WebhookSecretFile = secret
	cfg.WebhookAddress = "127.0.0.1:0"
	cfg.Schedule = schedule.Config{Poll: time.Hour, Drift: "@every 1s", DriftJitter: time.Millisecond, WaitInterval: 20 * time.Millisecond, FirstRetry: 100 * time.Millisecond}
	cfg.PullRequests = sync.PullRequestConfig{MaxAge: 15 * time.Minute, MaxClusters: 20}
	cfg.Listeners = sync.Listeners{OnListenWebhooks: func(url string) { hooks <- url }, OnPoll: func(string, error) { firstPoll() }}
	rig.Start(s.Context(), s, cfg)

	select {
	case <-polled:
	case <-time.After(awaitTimeout):
		s.Fatal("the service did not poll the repository")
	}
	s.registerWebhook(<-hooks)
}

func (s *giteaScenario) registerWebhook(url string) {
	s.robot.Do(s, http.MethodPost, "/repos/"+giteaRepository+"/hooks", map[string]any{
		"type": "gitea", "active": true, "config": map[string]string{"url": url, "content_type": "json", "secret": webhookSecret},
		"events": []string{"push", "pull_request", "pull_request_sync", "pull_request_comment", "issue_comment", "pull_request_review_approved"},
	}, nil)
}

// push commits the cluster's manifest to a branch, and returns the commit. A new branch starts from main.
func (s *giteaScenario) push(branch, text string, isNew bool) string {
	s.Helper()
	const file = "/repos/" + giteaRepository + "/contents/ha/cluster.yaml"
	in := map[string]any{"content": base64.StdEncoding.EncodeToString([]byte(text)), "message": "Change ha on " + branch, "branch": branch}
	from := branch
	if isNew {
		from, in["branch"], in["new_branch"] = "main", "main", branch
	}
	var folder []struct{ Name string }
	s.robot.Do(s, http.MethodGet, "/repos/"+giteaRepository+"/contents?ref="+from, nil, &folder)
	method := http.MethodPost
	if slices.ContainsFunc(folder, func(f struct{ Name string }) bool { return f.Name == "ha" }) {
		var old struct{ SHA string }
		s.robot.Do(s, http.MethodGet, file+"?ref="+from, nil, &old)
		method, in["sha"] = http.MethodPut, old.SHA
	}
	var made struct{ Commit struct{ SHA string } }
	s.bob.Do(s, method, file, in, &made)
	return made.Commit.SHA
}

func (s *giteaScenario) openPullRequest(branch string) (number int) {
	s.Helper()
	var pull struct{ Number int }
	s.bob.Do(s, http.MethodPost, "/repos/"+giteaRepository+"/pulls", map[string]any{"base": "main", "head": branch, "title": "Change " + branch}, &pull)
	return pull.Number
}

// merge merges a pull request, and returns the new head of main. It first waits for Gitea's background check of mergeability.
func (s *giteaScenario) merge(number int) string {
	s.Helper()
	s.await("pull request that can be merged", func() bool {
		var pull struct{ Mergeable bool }
		s.robot.Do(s, http.MethodGet, fmt.Sprintf("/repos/%s/pulls/%d", giteaRepository, number), nil, &pull)
		return pull.Mergeable
	}, func() string { return "one that cannot" })
	s.robot.Do(s, http.MethodPost, fmt.Sprintf("/repos/%s/pulls/%d/merge", giteaRepository, number), map[string]any{"Do": "merge"}, nil)
	var branch struct{ Commit struct{ ID string } }
	s.robot.Do(s, http.MethodGet, "/repos/"+giteaRepository+"/branches/main", nil, &branch)
	return branch.Commit.ID
}

// statusHistory returns all statuses that a commit has had in the named context, newest first.
func (s *giteaScenario) statusHistory(commit, name string) []string {
	s.Helper()
	var all []struct{ Status, Context, Description string }
	s.bob.Do(s, http.MethodGet, "/repos/"+giteaRepository+"/commits/"+commit+"/statuses?sort=leastindex&limit=50", nil, &all)
	var statuses []string
	for _, status := range all {
		if status.Context == name {
			statuses = append(statuses, status.Status+": "+status.Description)
		}
	}
	return statuses
}

// awaitStatus waits until the latest status of the commit in the named context starts with prefix, and returns that status.
func (s *giteaScenario) awaitStatus(commit, name, prefix string) string {
	s.Helper()
	var statuses []string
	s.await(prefix+" of "+name, func() bool {
		statuses = s.statusHistory(commit, name)
		return len(statuses) > 0 && strings.HasPrefix(statuses[0], prefix)
	}, func() string { return strings.Join(statuses, "\n") })
	return statuses[0]
}

// await polls until done returns true. On a timeout, it fails with the output of describe.
func (s *giteaScenario) await(what string, done func() bool, describe func() string) {
	s.Helper()
	limit := time.After(awaitTimeout)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-limit:
			s.Fatalf("timed out waiting for %s; got:\n%s", what, describe())
		}
	}
}

// planComment returns Quorate's plan comment on a pull request, or "" if there is none yet. It fails if there are several.
func (s *giteaScenario) planComment(number int) string {
	s.Helper()
	var all []struct {
		Body string
		User struct{ Login string }
	}
	s.bob.Do(s, http.MethodGet, fmt.Sprintf("/repos/%s/issues/%d/comments", giteaRepository, number), nil, &all)
	var ours []string
	for _, c := range all {
		if c.User.Login == "robot" && strings.HasPrefix(c.Body, "<!-- quorate:plan -->") {
			ours = append(ours, c.Body)
		}
	}
	if len(ours) > 1 {
		s.Fatalf("%d comments, want 1: %s", len(ours), strings.Join(ours, "\n\n"))
	}
	return strings.Join(ours, "")
}

func (s *giteaScenario) awaitComment(number int, parts ...string) {
	s.Helper()
	text := ""
	s.await(fmt.Sprintf("comment with %q", parts), func() bool {
		text = s.planComment(number)
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
	}, func() string { return text })
}

const (
	giteaCluster        = "ha.example.com"
	overallPlanContext  = "quorate/plan"
	clusterPlanContext  = overallPlanContext + "/" + giteaCluster
	clusterApplyContext = "quorate/apply/" + giteaCluster
	giteaWorkerGroup    = "nodes.ha.example.com"
)

// workerMaxSize returns the maximum size of the worker group in AWS. If set is positive, it first changes the maximum to that.
func (s *giteaScenario) workerMaxSize(set int32) int32 {
	s.Helper()
	clients := newOperator(s, s.sim).Clients
	if set > 0 {
		_, err := clients.AutoScaling.UpdateAutoScalingGroup(s.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String(giteaWorkerGroup), MaxSize: aws.Int32(set)})
		s.must(err)
		return set
	}
	out, err := clients.AutoScaling.DescribeAutoScalingGroups(s.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{giteaWorkerGroup}})
	s.must(err)
	if len(out.AutoScalingGroups) != 1 {
		s.Fatalf("got %d Auto Scaling groups, want 1", len(out.AutoScalingGroups))
	}
	return aws.ToInt32(out.AutoScalingGroups[0].MaxSize)
}

// cloneAuditTrail loads the audit trail from a fresh clone, as a user would.
func (s *giteaScenario) cloneAuditTrail() audit.Trail {
	s.Helper()
	dir := filepath.Join(s.TempDir(), "clone")
	for _, args := range [][]string{
		{"clone", "--quiet", s.bob.GitURL(giteaRepository), dir},
		{"-C", dir, "fetch", "--quiet", "origin", "refs/notes/*:refs/notes/*"},
	} {
		cmd := exec.CommandContext(s.Context(), "git", args...)
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "GIT_TERMINAL_PROMPT=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			s.Fatalf("git: %v\n%s", err, out)
		}
	}
	archive, err := gitrepo.OpenArchive(dir)
	s.must(err)
	notes, err := archive.Notes(audit.Ref)
	s.must(err)
	trail, err := audit.Load(notes)
	s.must(err)
	return trail
}

// TestGiteaWorkflowFromPullRequestToAuditTrail covers the whole workflow, from an invalid pull request to the audit trail.
func TestGiteaWorkflowFromPullRequestToAuditTrail(t *testing.T) {
	s := newGiteaScenario(t)

	// A pull request adds a cluster, with a mistake.
	head := s.push("add", strings.Replace(small, "  networkCIDR:", "  networkCIDRR:", 1), true)
	first := s.openPullRequest("add")
	s.awaitStatus(head, overallPlanContext, "failure: ")
	s.awaitComment(first, "fix this before merging", "`ha/cluster.yaml:", "networkCIDRR")
	if statuses := s.statusHistory(head, clusterPlanContext); len(statuses) > 0 {
		t.Errorf("an invalid manifest has plan statuses %q, want none", statuses)
	}

	// The mistake is fixed. The existing comment now shows the plan.
	pushed := time.Now()
	head = s.push("add", small, false)
	s.awaitStatus(head, clusterPlanContext, "success: in place: ")
	t.Logf("push to plan status: %s", time.Since(pushed).Round(time.Millisecond))
	s.awaitStatus(head, overallPlanContext, "success: ")
	s.awaitComment(first, "### "+giteaCluster+": create the cluster", "Commit `"+head[:7])

	// The pull request is merged and applied. The status goes from pending to success.
	merged := s.merge(first)
	s.awaitStatus(merged, clusterApplyContext, "success: ")
	if statuses := s.statusHistory(merged, clusterApplyContext); len(statuses) < 2 || !slices.ContainsFunc(statuses, func(status string) bool { return strings.HasPrefix(status, "pending: ") }) {
		t.Errorf("apply statuses = %q, want pending before success", statuses)
	}
	s.await("record of the making", func() bool { return len(s.cloneAuditTrail().Records()) > 0 }, func() string { return "no record" })

	// A manual change in AWS is corrected and recorded.
	s.workerMaxSize(9)
	s.await("correction", func() bool { return s.workerMaxSize(0) == 6 }, func() string { return fmt.Sprint(s.workerMaxSize(0)) })
	s.await("record of the drift", func() bool {
		return slices.ContainsFunc(s.cloneAuditTrail().Records(), func(r audit.Record) bool { return r.Trigger == string(schedule.Drift) })
	}, func() string { return "none" })

	// A second pull request replaces instances. A third one is planned during that rollout.
	head = s.push("larger", large, true)
	second := s.openPullRequest("larger")
	s.awaitStatus(head, clusterPlanContext, "success: quorum-affecting: ")
	s.awaitComment(second, "| Risk | quorum-affecting: ", "etcd stays at 2 of 3 members")
	release := s.sim.blockBoots()
	defer release()
	merged = s.merge(second)
	const inProgress = "us-east-1a taken out, 4 of 6 members up"
	s.await("roll in progress", func() bool { return s.sim.describeLosses() == inProgress }, s.sim.describeLosses)
	s.awaitStatus(merged, clusterApplyContext, "pending: ")
	head = s.push("wider", strings.Replace(large, "maxSize: 6", "maxSize: 7", 1), true)
	third := s.openPullRequest("wider")
	s.awaitStatus(head, clusterPlanContext, "success: ")
	s.awaitComment(third, "### "+giteaCluster+": ", "| Risk | ", "Commit `"+head[:7])
	if now := s.sim.describeLosses(); now != inProgress {
		t.Errorf("the rollout advanced while boots were blocked: %s", now)
	}
	if statuses := s.statusHistory(merged, clusterApplyContext); !strings.HasPrefix(statuses[0], "pending: ") {
		t.Errorf("apply statuses = %q, want the latest to be pending", statuses)
	}
	release()
	s.awaitStatus(merged, clusterApplyContext, "success: ")
	s.sim.checkLostZones(t, rolledZones...)

	// The audit trail has the records, and passes verification.
	trail := s.cloneAuditTrail()
	for _, f := range trail.Verify().Findings {
		t.Errorf("audit: %+v", f)
	}
	if n := len(trail.Records()); n < 3 {
		t.Errorf("got %d audit records, want at least 3", n)
	}
}

// BenchmarkGiteaPushToPlanStatus measures the time from a push to a pull request until Gitea shows its plan status, with a
// webhook.
func BenchmarkGiteaPushToPlanStatus(b *testing.B) {
	s := newGiteaScenario(b)
	s.push("add", small, true)
	s.openPullRequest("add")
	n := 0
	for b.Loop() {
		n++
		head := s.push("add", strings.Replace(small, "maxSize: 6", fmt.Sprintf("maxSize: %d", 6+n), 1), false)
		s.awaitStatus(head, overallPlanContext, "success: ")
	}
}

// BenchmarkGiteaPushToReconcile measures the time from a push to main until Gitea shows the first apply status, with a webhook.
func BenchmarkGiteaPushToReconcile(b *testing.B) {
	s := newGiteaScenario(b)
	s.push("main", small, false)
	n := 0
	for b.Loop() {
		n++
		head := s.push("main", strings.Replace(small, "maxSize: 6", fmt.Sprintf("maxSize: %d", 6+n), 1), false)
		s.awaitStatus(head, clusterApplyContext, "")
	}
}
