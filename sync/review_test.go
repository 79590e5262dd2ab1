package sync

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/reconcile"
)

func TestAPullRequestCannotMakeTheServiceReadAnotherStateStore(t *testing.T) {
	region := stateBucket(t)
	s := newService(t, Config{Access: access.Config{Environment: access.Environment{Renderer: sketchtest.New(t).Renderer}}})
	if _, err := s.planPullRequest(t.Context(), s.pullRequestAccess(), exampleCluster(t), false, reconcile.LiveFacts{}, nil); err == nil || !strings.Contains(err.Error(), "no merged manifest names the state store") {
		t.Errorf("the plan came to %v", err)
	}
	for _, call := range region.Calls() {
		if strings.EqualFold(call.Service, "s3") {
			t.Errorf("the service called %s", call.Operation)
		}
	}
}

func TestTheServiceExplainsWhatBlockedItsLastReconcile(t *testing.T) {
	if err := stateBucket(t).AddHostedZone("example.com"); err != nil {
		t.Fatal(err)
	}
	kops := rendertest.New(t)
	s := newService(t, Config{PlanOnly: true, Access: access.Config{Environment: access.Environment{Renderer: kops}}})
	w, err := s.openRepository(repositories.Repository{Git: gitrepo.Config{URL: t.TempDir()}}, nil, nil, statetest.Session(t, s.cfg.StateDir))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.openClaims([]*repository{w}, w.session); err != nil {
		t.Fatal(err)
	}
	reconciled := exampleCluster(t)
	if result := w.reconcile(t.Context(), task{cluster: reconciled, commit: strings.Repeat("1", 40)}); result.Err != nil {
		t.Fatal(result.Err)
	}
	edited := reconciled
	edited.Digest = "of a later commit"
	for want, c := range map[string]desired.Cluster{"code: OnlyPlanned": reconciled, "code: ChangesToCome": edited} {
		if text, err := w.explain(t.Context(), c); err != nil || !strings.Contains(text, want) {
			t.Errorf("want %s, and it says %s: %v", want, text, err)
		}
	}
}
