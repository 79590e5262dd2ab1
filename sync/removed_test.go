package sync

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

func (env *testEnv) plan(context.Context, desired.Cluster) (planning.Planned, error) {
	env.mu.Lock()
	defer env.mu.Unlock()
	return env.planned, nil
}

// manifestWithDeletion returns the example manifest with the annotation that deletes its cluster.
func manifestWithDeletion() string {
	return strings.Replace(string(examples.HA), "metadata:\n", "metadata:\n  annotations: {quorate.dev/deletion: ha.example.com}\n", 1)
}

var leftovers = []actual.Leftover{
	{Kind: actual.KindSnapshot, ID: "snap-1", Tags: topology.Tags{topology.TagRetired: "2026-11-21T04:00:00Z"}},
	{Kind: topology.KindVolume, ID: "vol-9"},
}

// teardownPlan returns the plan that deletes the remaining resources.
func teardownPlan(t *testing.T, remaining ...topology.Resource) planning.Planned {
	t.Helper()
	have, err := topology.New(remaining...)
	if err != nil {
		t.Fatal(err)
	}
	return planning.Planned{Plan: diff.Teardown(have, nil), State: actual.State{Topology: have, Leftovers: leftovers}}
}

func TestRemovingAFolderSucceedsOnlyAfterDeletionFinished(t *testing.T) {
	for name, c := range map[string]struct {
		remaining []topology.Resource
		state     commitstatus.State
		text      string
	}{
		"after the end":  {nil, commitstatus.Success, "deleted; 1 snapshot of its etcd volumes is kept; left to you: volume vol-9"},
		"before the end": {[]topology.Resource{topology.VPC{Name: "ha.example.com", Ownership: topology.Owned}}, commitstatus.Failure, "its manifest is gone, but its deletion has not finished: AWS still has 1 resource and 0…; restore the folder to finish it [ManifestGone]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env := &testEnv{planned: teardownPlan(t, c.remaining...)}
				env.branch.push("a", map[string]string{"prod": manifestWithDeletion()})
				startLoop(t, env)
				expectRunsAfter(t, env, time.Second, "a ha.example.com")
				env.branch.push("b", map[string]string{"other": manifestNamed("other.example.com")})
				expectRunsAfter(t, env, time.Minute, "b other.example.com")
				status := env.poster.last("quorate/apply/ha.example.com")
				if status.State != c.state || !strings.HasSuffix(status.Description, c.text) {
					t.Errorf("unexpected status %s: %s", status.State, status.Description)
				}
			})
		})
	}
}

func TestDeletedClusterStatusListsRetainedResources(t *testing.T) {
	state, text := statustext.CommitStatus(status.Build(reconcile.Result{Planned: teardownPlan(t)}.StatusInput()), 0)
	if want := "deleted; 1 snapshot of its etcd volumes is kept; left to you: volume vol-9; remove the folder"; state != commitstatus.Success || text != want {
		t.Errorf("status = %s: %s; want success with the retained resources", state, text)
	}
}
