//go:build integration

package kopstest_test

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sim/kopstest"
)

func TestKopsLeavesEtcdsSetupOutOfTheUserDataAndQuorateRollsForIt(t *testing.T) {
	const etcdManifest = "manifests/etcd/main-control-plane-us-east-1a.yaml"
	w := start(t)
	manifest := with(t, created(t, w, threeZones+" "+public+" --networking=cilium "+noDNS), []edit{{"Cluster", "etcdClusters: {version: 3.5.21}"}})
	w.Make(t, name, manifest)
	wantEmpty(t, w, name)
	before := stored(t, w, kopstest.Bucket)[etcdManifest]

	// These instances run nothing, so the group's turn never comes.
	for _, c := range []struct {
		edits []edit
		want  diff.Risk
	}{
		{[]edit{{"Cluster", "etcdClusters: {manager: {logLevel: 2}}"}}, diff.RiskQuorum},
		{nil, diff.RiskNothing}, // a revert
		{[]edit{{"Cluster", "kubeAPIServer: {logLevel: 4}"}}, diff.RiskQuorum},
		{nil, diff.RiskNothing},
		{[]edit{{"Cluster", "etcdClusters: {version: 3.6.5}"}}, diff.RiskQuorum},
	} {
		reconcile := reconciles(t, w, with(t, manifest, c.edits))
		reconcile()
		reconcile()
		if risk := planned(t, w, name).Plan.Risk(); risk != c.want {
			t.Errorf("%v: what is left has the risk %s, want %s", c.edits, risk, c.want)
		}
		if now := stored(t, w, kopstest.Bucket)[etcdManifest]; now == "" || now != before {
			t.Errorf("%v: etcd's manifest did not wait for its group's turn", c.edits)
		}
	}
}
