package sync

import (
	"errors"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/report/audit"
)

func TestOnlyTheHeadOfAReachableRepositoryIsConfirmed(t *testing.T) {
	commits := newTwoCommits(t)
	r := commits.follow(t, gitrepo.Config{})
	wantWait := func(commit string, want condition.MessageID) {
		t.Helper()
		err := (gitSource{term: r}).ConfirmCommit(t.Context(), commit)
		if wait, waits := errors.AsType[*condition.WaitError](err); !waits || wait.Reason.MessageID != want {
			t.Errorf("ConfirmCommit() = %v, want a wait with %s", err, want)
		}
	}
	if err := (gitSource{term: r}).ConfirmCommit(t.Context(), commits.newer); err != nil {
		t.Errorf("the head is not confirmed: %v", err)
	}
	wantWait(commits.older, condition.CommitSuperseded)
	if err := os.RemoveAll(commits.url); err != nil {
		t.Fatal(err)
	}
	wantWait(commits.newer, condition.CommitUnconfirmed)
}

// With the credentials of another account, even the state store is missing. Only Git then knows where the cluster is.
func TestAnotherServiceFindsTheClustersAccountInGit(t *testing.T) {
	const cluster = "c0.example.com"
	commits := newTwoCommits(t)
	err := commits.follow(t, gitrepo.Config{}).out.Audit.Record(t.Context(), audit.Record{
		Cluster:  cluster,
		Commit:   commits.newer,
		Identity: &audit.Identity{Account: "111111111111", Region: "us-east-1", VPC: "vpc-1"},
	})
	if err != nil {
		t.Fatal(err)
	}
	got, err := gitSource{term: commits.follow(t, gitrepo.Config{})}.AuditedIdentity(t.Context(), cluster)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(identity.Identity{Account: "111111111111", Region: "us-east-1", VPC: "vpc-1"}, got); diff != "" {
		t.Errorf("identity (-want +got):\n%s", diff)
	}
}
