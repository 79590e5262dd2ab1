package main

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/repositories"
)

func TestAPullRequestCannotMakeTheServiceReadAnotherStateStore(t *testing.T) {
	region := stateBucket(t, nil)
	r := &reach{calls: &awsapi.Calls{}, kops: sketchtest.New(t).Renderer}
	plan := r.plansProposals(prices.Table{})
	if _, err := plan(t.Context(), exampleCluster(t), false); err == nil || !strings.Contains(err.Error(), "no merged manifest names the state store") {
		t.Errorf("the plan came to %v", err)
	}
	for _, call := range region.Calls() {
		if strings.EqualFold(call.Service, "s3") {
			t.Errorf("the service called %s", call.Operation)
		}
	}
}

func TestTheServiceExplainsWhatBlockedItsLastReconcile(t *testing.T) {
	if err := stateBucket(t, nil).AddHostedZone("example.com"); err != nil {
		t.Fatal(err)
	}
	kops := rendering.New(filepath.Dir(testprocess.Built(t, "quorate-kops", "build")), "", kopsnode.Checksum)
	r := &reach{calls: &awsapi.Calls{}, kops: kops, readOnly: true}
	s := serving{reach: r, planOnly: true, state: t.TempDir(), log: slog.New(slog.DiscardHandler)}
	w, err := s.watch(repositories.Repository{Git: gitrepo.Config{URL: t.TempDir()}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	reconciled := exampleCluster(t)
	if result := w.reconcileAndTell(t.Context(), reconciled, strings.Repeat("1", 40)); result.Err != nil {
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
