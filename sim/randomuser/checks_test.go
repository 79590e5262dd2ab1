//go:build soak

package randomuser

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/web"
)

// checkCall sees every AWS call before it takes effect. The service may terminate an instance or delete a group only for
// a commit or for the drift policy, and not while it is paused.
func (e *testEnv) checkCall(call awssim.Call) awssim.Outcome {
	if !call.Mutating || call.Service == "s3" {
		return awssim.Proceed
	}
	form, _ := url.ParseQuery(string(call.Body))
	var ids []string
	for key, values := range form {
		if strings.HasPrefix(call.Operation, "TerminateInstance") && strings.HasPrefix(key, "InstanceId") && form.Get("DryRun") == "" {
			ids = append(ids, values...)
		}
	}
	for _, i := range e.Region.Instances() {
		if !slices.Contains(ids, i.ID) {
			continue
		}
		e.mu.Lock()
		alreadyTerminated := e.terminated[i.ID]
		e.terminated[i.ID] = true
		e.mu.Unlock()
		if call.KeyID == serviceKey && !alreadyTerminated {
			e.checkRemoval(fmt.Sprintf("terminates %s (%s) of %s", i.ID, i.Type, groupOf(i)), groupOf(i), func(t tree) bool { return t.instanceType(groupOf(i)) != i.Type })
		}
	}
	if group, _, _ := strings.Cut(form.Get("AutoScalingGroupName"), "."); call.Operation == "DeleteAutoScalingGroup" {
		e.checkRemoval("deletes the group "+group, group, func(t tree) bool {
			return t.instanceType(group) == "" && (group != "laptop" || t.removeUnmanaged != "")
		})
	}
	return awssim.Proceed
}

func (e *testEnv) checkRemoval(what, group string, requiresRemoval func(tree) bool) {
	e.logEvent("    the service %s", what)
	mayCorrect := e.mayCorrectDrift()
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.frozen:
		e.violations = append(e.violations, "the service "+what+" while the cluster is paused")
	case group == "laptop" && !mayCorrect:
		e.violations = append(e.violations, "the service "+what+" against the drift policy")
	case !slices.ContainsFunc(e.candidates, requiresRemoval):
		e.violations = append(e.violations, "the service "+what+", and no valid commit asks for that")
	}
}

// mayCorrectDrift reports whether the service may revert manual changes. Unless it is paused, it may if the drift policy is
// fix, or after a commit, because applying a commit corrects all differences.
func (e *testEnv) mayCorrectDrift() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.frozen && (len(e.candidates) > 1 || e.candidates[0].drift == "fix")
}

func groupOf(i awssim.Instance) string { return i.Tags["kops.k8s.io/instancegroup"] }

func (e *testEnv) liveInstances() []awssim.Instance {
	all := e.Region.Instances()
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.DeleteFunc(all, func(i awssim.Instance) bool {
		return i.State != "pending" && i.State != "running" || e.terminated[i.ID]
	})
}

// groupMaxima returns the maximum size of each group that is not being deleted, by its name in kops.
func (e *testEnv) groupMaxima() map[string]int {
	out, err := autoscaling.NewFromConfig(e.aws).DescribeAutoScalingGroups(e.t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
	e.must(err)
	maxima := map[string]int{}
	for _, g := range out.AutoScalingGroups {
		if name, _, _ := strings.Cut(*g.AutoScalingGroupName, "."); g.Status == nil {
			maxima[name] = int(*g.MaxSize)
		}
	}
	return maxima
}

// A view is what the user is shown at one moment.
type view struct {
	statuses   string // of the head commit, one per line
	ready      bool   // the UI shows the cluster as Healthy and Synced
	reconciles int    // since the seed began
}

var (
	statusTime = regexp.MustCompile(`(?m) \([^()]*\)$`)
	applied    = regexp.MustCompile(`(?m)^quorate/apply(/\S+ success: |: success: 1 cluster up to date)`)
	noDrift    = regexp.MustCompile(`(?m)^quorate/drift/\S+ success: no drift`)
	// upToDate includes drift. A commit that does not touch the cluster gets no other status.
	upToDate = regexp.MustCompile(`(?m)^quorate/apply: success: 1 cluster up to date`)
)

func (v view) applied() bool { return applied.MatchString(v.statuses) }
func (v view) noDrift() bool { return noDrift.MatchString(v.statuses) }

func (e *testEnv) readView() (v view) {
	log := e.readLog()
	if line := crash.FindString(log); line != "" {
		e.t.Fatalf("the service crashed: %s", line)
	}
	select {
	case <-e.exited:
		e.t.Fatalf("the service exited: %s", e.service.ProcessState)
	default:
	}
	v.reconciles = strings.Count(log, "msg=reconciled ")
	for _, commit := range e.statusCommits {
		note, _ := e.run("git", "-C", "origin.git", "notes", "--ref=quorate", "show", commit)
		for line := range strings.Lines(statusTime.ReplaceAllString(note, "")) {
			if strings.HasPrefix(line, "quorate/") {
				v.statuses += line
			}
		}
	}
	if response, err := (&http.Client{Timeout: *waitTimeout}).Get("http://" + e.listen + "/api/clusters"); err == nil {
		defer response.Body.Close()
		var board struct{ Clusters []web.Cluster }
		if json.NewDecoder(response.Body).Decode(&board) == nil && len(board.Clusters) > 0 {
			v.ready = board.Clusters[0].Sync == status.Synced && board.Clusters[0].Health.IsSteady()
		}
	}
	return v
}

// checkInvariants fails the seed if any invariant is violated, however briefly.
func (e *testEnv) checkInvariants(v view) {
	e.mu.Lock()
	violations := slices.Clone(e.violations)
	e.mu.Unlock()
	inventory := e.Region.Inventory()
	for _, item := range e.permanent {
		if item.Type != "instance" && item.Type != "object" && !slices.ContainsFunc(inventory, func(now awssim.Item) bool { return now.ID == item.ID }) {
			violations = append(violations, fmt.Sprintf("%s %s was deleted", item.Type, item.Name))
		}
	}
	for what, isPresent := range e.manualChanges {
		if !isPresent() {
			if delete(e.manualChanges, what); !e.mayCorrectDrift() {
				violations = append(violations, "the service undid this against the drift policy or a pause: "+what)
			}
		}
	}
	if v.applied() {
		if difference := e.compareWithHead(); difference != "" {
			violations = append(violations, "the status says success, but "+difference)
		}
	}
	if len(violations) > 0 {
		e.t.Fatal(strings.Join(violations, "\n"))
	}
}

// compareWithHead returns how AWS differs from the head commit, apart from the user's manual changes.
func (e *testEnv) compareWithHead() string {
	head := e.head()
	if !head.valid() {
		return "the manifests are invalid"
	}
	maxima := e.groupMaxima()
	if size := maxima["nodes"]; size != head.workerMax && size != 9 {
		return fmt.Sprintf("the workers' maximum is %d", size)
	}
	if _, exists := maxima["spare"]; exists != head.spare {
		return fmt.Sprintf("the group spare exists: %t", exists)
	}
	for _, i := range e.liveInstances() {
		if i.Type != head.instanceType(groupOf(i)) {
			return fmt.Sprintf("%s of %s is a %s", i.ID, groupOf(i), i.Type)
		}
	}
	return ""
}

// staleClaim describes a status that the user sees but that is no longer true, or returns "". The service needs a reconcile to
// notice the change.
func (e *testEnv) staleClaim(v view) string {
	switch {
	case v.ready && e.outage:
		return "the UI says Healthy and Synced, but an instance is missing"
	case v.noDrift() && len(e.manualChanges) > 0:
		return fmt.Sprintf("the status says no drift, but the user %s", slices.Sorted(maps.Keys(e.manualChanges))[0])
	}
	return ""
}

// A status may be stale until both limits are exceeded. Reconciles can follow each other faster than statuses are posted, and
// on a busy host they are slow.
const (
	staleReconciles = 6
	staleTime       = 15 * time.Second
)

// await checks the invariants until done is true.
func (e *testEnv) await(what string, done func(view) bool) {
	e.t.Helper()
	var fresh view // the last view without a stale status
	freshAt, deadline := time.Time{}, time.Now().Add(*waitTimeout)
	for ; ; <-time.After(250 * time.Millisecond) {
		v := e.readView()
		e.logStatuses(v)
		e.checkInvariants(v)
		claim := e.staleClaim(v)
		if claim == "" || freshAt.IsZero() {
			fresh, freshAt = v, time.Now()
		}
		switch {
		case claim != "" && v.reconciles > fresh.reconciles+staleReconciles && time.Since(freshAt) > staleTime:
			e.t.Fatalf("the status is still stale after %d reconciles: %s", v.reconciles-fresh.reconciles, claim)
		case claim == "" && done(v):
			return
		case time.Now().After(deadline):
			e.t.Fatalf("timed out after %s waiting for %s. %s", *waitTimeout, what, claim)
		}
	}
}

// logStatuses adds the new, final statuses to the event log.
func (e *testEnv) logStatuses(v view) {
	for line := range strings.Lines(v.statuses) {
		if !strings.Contains(e.shown, line) && !strings.Contains(line, "pending: waiting") && !strings.HasPrefix(line, "quorate/manifests/"+homeFolder+": success") {
			e.logEvent("    %s", strings.TrimSpace(line))
		}
	}
	e.shown = v.statuses
}
