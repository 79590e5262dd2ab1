package commits

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/status"
)

const cluster = "ha.example.com"

// applyStatuses has the cluster's apply status by commit.
type applyStatuses map[string]commitstatus.Status

func (p applyStatuses) Post(_ context.Context, s commitstatus.Status) error {
	if s.Context == applyContext(cluster) {
		p[s.Commit] = s
	}
	return nil
}

func (p applyStatuses) Pending() []commitstatus.Status {
	return slices.DeleteFunc(slices.Collect(maps.Values(p)), func(s commitstatus.Status) bool { return s.State != commitstatus.Pending })
}

func (p applyStatuses) Statuses(commit string) []commitstatus.Status {
	return []commitstatus.Status{p[commit]}
}

func TestEachCommitGetsTheStatusOfItsOwnEdits(t *testing.T) {
	const pending, success, failure = commitstatus.Pending, commitstatus.Success, commitstatus.Failure
	type states = map[string]commitstatus.State
	type commits = []changelog.Commit

	old, head := changelog.Commit{Hash: "old"}, changelog.Commit{Hash: "head"}
	merge := changelog.Commit{Hash: "merge", Mainline: 1}
	waiting := func(isDone bool, hashes ...string) status.Status {
		s := status.Status{Sync: status.Progressing}
		s.Reconcile.Change = status.Change{Waiting: hashes, AdmittedDone: isDone}
		return s
	}
	haltedBy := func(s status.Status, commit string) status.Status {
		s.Sync, s.Operation.Halted = status.Blocked, true
		s.Conditions = []condition.Condition{condition.Of(condition.RollHalted)}
		return s.WithCauses([]status.Cause{{Commit: commit}})
	}
	applied := status.Status{Sync: status.Synced, Applied: true}
	justNow := time.Now().Add(time.Hour)

	for _, test := range []struct {
		name         string
		status       status.Status
		account      rollouts.Account
		before, want states
	}{
		{
			name:    "a commit whose edits are still wanted stays pending",
			status:  waiting(false),
			account: rollouts.Account{Unfinished: commits{old, merge, head}},
			before:  states{"old": pending},
			want:    states{"old": pending, "merge": pending, "head": pending},
		},
		{
			name:    "a reverted commit is superseded",
			status:  waiting(false),
			account: rollouts.Account{Unfinished: commits{{Hash: "old", SupersededBy: "head"}, head}},
			before:  states{"old": pending},
			want:    states{"old": success, "head": pending},
		},
		{
			name:    "each merge is finished, also one that had failed",
			status:  applied,
			account: rollouts.Account{Applied: commits{old, merge, head}, AppliedAt: justNow},
			before:  states{"old": failure},
			want:    states{"old": success, "merge": success, "head": success},
		},
		{
			name:    "a commit that halted and was reverted stays failed",
			status:  applied,
			account: rollouts.Account{Applied: commits{{Hash: "old", SupersededBy: "head"}, head}, AppliedAt: justNow},
			before:  states{"old": failure},
			want:    states{"old": failure, "head": success},
		},
		{
			name:    "a halt fails its cause, and no other earlier commit",
			status:  haltedBy(waiting(false), "old"),
			account: rollouts.Account{Unfinished: commits{old, merge, head}},
			before:  states{"merge": pending},
			want:    states{"old": failure, "merge": pending, "head": failure},
		},
		{
			name:    "the head is finished ahead of an older commit",
			status:  waiting(true, "old"),
			account: rollouts.Account{Applied: commits{merge, head}, AppliedAt: justNow, Ahead: []string{"merge", "head"}, Unfinished: commits{old}},
			before:  states{"old": pending, "head": pending},
			want:    states{"old": pending, "merge": success, "head": success},
		},
		{
			name:    "and stays so during that commit's rollout",
			status:  waiting(false),
			account: rollouts.Account{Ahead: []string{"head"}, Unfinished: commits{old}},
			before:  states{"old": pending, "head": success},
			want:    states{"old": pending, "head": success},
		},
		{
			name:    "an older commit is finished ahead of the head",
			status:  waiting(true, "head"),
			account: rollouts.Account{Applied: commits{old}, Ahead: []string{"old"}, Unfinished: commits{head}},
			before:  states{"old": pending},
			want:    states{"old": success, "head": pending},
		},
		{
			name:    "a waiting head does not fail by the halt of others",
			status:  haltedBy(waiting(false, "head"), "old"),
			account: rollouts.Account{Unfinished: commits{old, head}},
			before:  states{"old": pending},
			want:    states{"old": failure, "head": pending},
		},
		{
			name:    "a waiting commit that was superseded is pending again",
			status:  waiting(false, "old"),
			account: rollouts.Account{Unfinished: commits{head, old}},
			before:  states{"old": success},
			want:    states{"old": pending, "head": pending},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			posted := applyStatuses{}
			for commit, state := range test.before {
				posted[commit] = commitstatus.Status{Commit: commit, Context: applyContext(cluster), State: state}
			}

			r := New(Config{Poster: posted, Posted: posted, Log: slog.New(slog.DiscardHandler)})
			r.SetHead("first", map[string]Member{cluster: {}})
			r.SetHead("head", map[string]Member{cluster: {Changed: true}})
			r.ReportResult(t.Context(), r.Begin(desired.Cluster{Name: cluster}, "head", nil), reconcile.Result{Status: test.status}, test.account)

			got := states{}
			for commit, s := range posted {
				got[commit] = s.State
			}
			if d := cmp.Diff(test.want, got); d != "" {
				t.Errorf("states (-want +got):\n%s", d)
			}
		})
	}
}
