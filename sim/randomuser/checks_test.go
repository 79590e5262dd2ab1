//go:build integration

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
func (w *world) checkCall(call awssim.Call) awssim.Fate {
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
	for _, i := range w.Region.Instances() {
		if !slices.Contains(ids, i.ID) {
			continue
		}
		w.mu.Lock()
		again := w.terminated[i.ID]
		w.terminated[i.ID] = true
		w.mu.Unlock()
		if call.KeyID == serviceKey && !again {
			w.checkRemoval(fmt.Sprintf("terminates %s (%s) of %s", i.ID, i.Type, groupOf(i)), groupOf(i), func(t tree) bool { return t.instanceType(groupOf(i)) != i.Type })
		}
	}
	if group, _, _ := strings.Cut(form.Get("AutoScalingGroupName"), "."); call.Operation == "DeleteAutoScalingGroup" {
		w.checkRemoval("deletes the group "+group, group, func(t tree) bool {
			return t.instanceType(group) == "" && (group != "laptop" || t.removeUnmanaged != "")
		})
	}
	return awssim.Proceed
}

func (w *world) checkRemoval(what, group string, asksForIt func(tree) bool) {
	w.tell("    the service %s", what)
	mayCorrect := w.mayCorrectDrift()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.frozen:
		w.violations = append(w.violations, "the service "+what+" while the cluster is paused")
	case group == "laptop" && !mayCorrect:
		w.violations = append(w.violations, "the service "+what+" against the drift policy")
	case !slices.ContainsFunc(w.candidates, asksForIt):
		w.violations = append(w.violations, "the service "+what+", and no valid commit asks for that")
	}
}

// mayCorrectDrift is true in the mode fix, and after a commit: that is applied with all differences.
func (w *world) mayCorrectDrift() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.frozen && (len(w.candidates) > 1 || w.candidates[0].drift == "fix")
}

func groupOf(i awssim.Instance) string { return i.Tags["kops.k8s.io/instancegroup"] }

func (w *world) liveInstances() []awssim.Instance {
	all := w.Region.Instances()
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(all, func(i awssim.Instance) bool {
		return i.State != "pending" && i.State != "running" || w.terminated[i.ID]
	})
}

// groupMaxima returns the maximum size of each group that is not being deleted, by its name in kops.
func (w *world) groupMaxima() map[string]int {
	out, err := autoscaling.NewFromConfig(w.aws).DescribeAutoScalingGroups(w.t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
	w.must(err)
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
	statuses   string // of the head commit, a line for each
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

func (w *world) readView() (v view) {
	log := w.readLog()
	if line := crash.FindString(log); line != "" {
		w.t.Fatalf("the service crashed: %s", line)
	}
	select {
	case <-w.exited:
		w.t.Fatalf("the service exited: %s", w.service.ProcessState)
	default:
	}
	v.reconciles = strings.Count(log, "msg=reconciled ")
	for _, commit := range w.current {
		note, _ := w.run("git", "-C", "origin.git", "notes", "--ref=quorate", "show", commit)
		for line := range strings.Lines(statusTime.ReplaceAllString(note, "")) {
			if strings.HasPrefix(line, "quorate/") {
				v.statuses += line
			}
		}
	}
	if response, err := (&http.Client{Timeout: *patience}).Get("http://" + w.listen + "/api/clusters"); err == nil {
		defer response.Body.Close()
		var board struct{ Clusters []web.Cluster }
		if json.NewDecoder(response.Body).Decode(&board) == nil && len(board.Clusters) > 0 {
			v.ready = board.Clusters[0].Sync == status.Synced && board.Clusters[0].Health.IsSteady()
		}
	}
	return v
}

// checkInvariants fails the seed on what must never be true, not even for a moment.
func (w *world) checkInvariants(v view) {
	w.mu.Lock()
	violations := slices.Clone(w.violations)
	w.mu.Unlock()
	inventory := w.Region.Inventory()
	for _, item := range w.permanent {
		if item.Type != "instance" && item.Type != "object" && !slices.ContainsFunc(inventory, func(now awssim.Item) bool { return now.ID == item.ID }) {
			violations = append(violations, fmt.Sprintf("%s %s was deleted", item.Type, item.Name))
		}
	}
	for what, isThere := range w.tampering {
		if !isThere() {
			if delete(w.tampering, what); !w.mayCorrectDrift() {
				violations = append(violations, "the service undid this against the drift policy or a pause: "+what)
			}
		}
	}
	if v.applied() {
		if difference := w.compareWithHead(); difference != "" {
			violations = append(violations, "the status says success, but "+difference)
		}
	}
	if len(violations) > 0 {
		w.t.Fatal(strings.Join(violations, "\n"))
	}
}

// compareWithHead returns how AWS differs from the head commit, apart from what the user changed by hand.
func (w *world) compareWithHead() string {
	head := w.head()
	if !head.valid() {
		return "the manifests are invalid"
	}
	maxima := w.groupMaxima()
	if size := maxima["nodes"]; size != head.workerMax && size != 9 {
		return fmt.Sprintf("the workers' maximum is %d", size)
	}
	if _, exists := maxima["spare"]; exists != head.spare {
		return fmt.Sprintf("the group spare exists: %t", exists)
	}
	for _, i := range w.liveInstances() {
		if i.Type != head.instanceType(groupOf(i)) {
			return fmt.Sprintf("%s of %s is a %s", i.ID, groupOf(i), i.Type)
		}
	}
	return ""
}

// staleClaim returns what the user is shown although it is no longer true. The service needs a reconcile to notice.
func (w *world) staleClaim(v view) string {
	switch {
	case v.ready && w.outage:
		return "the UI says Healthy and Synced, but an instance is missing"
	case v.noDrift() && len(w.tampering) > 0:
		return fmt.Sprintf("the status says no drift, but the user %s", slices.Sorted(maps.Keys(w.tampering))[0])
	}
	return ""
}

// A claim may be stale until both so many reconciles and so much time have passed: reconciles can follow each other
// faster than statuses are posted, and on a busy computer they take long.
const (
	staleReconciles = 6
	staleTime       = 15 * time.Second
)

// await checks the invariants until done is true.
func (w *world) await(what string, done func(view) bool) {
	w.t.Helper()
	var fresh view // the last without a stale claim
	freshAt, deadline := time.Time{}, time.Now().Add(*patience)
	for ; ; <-time.After(250 * time.Millisecond) {
		v := w.readView()
		w.tellView(v)
		w.checkInvariants(v)
		claim := w.staleClaim(v)
		if claim == "" || freshAt.IsZero() {
			fresh, freshAt = v, time.Now()
		}
		switch {
		case claim != "" && v.reconciles > fresh.reconciles+staleReconciles && time.Since(freshAt) > staleTime:
			w.t.Fatalf("after %d reconciles, %s", v.reconciles-fresh.reconciles, claim)
		case claim == "" && done(v):
			return
		case time.Now().After(deadline):
			w.t.Fatalf("waited %s for %s. %s", *patience, what, claim)
		}
	}
}

// tellView adds the statuses to the story that are new and final.
func (w *world) tellView(v view) {
	for line := range strings.Lines(v.statuses) {
		if !strings.Contains(w.shown, line) && !strings.Contains(line, "pending: waiting") && !strings.HasPrefix(line, "quorate/manifests/"+homeFolder+": success") {
			w.tell("    %s", strings.TrimSpace(line))
		}
	}
	w.shown = v.statuses
}
