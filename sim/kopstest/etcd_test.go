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
		edit string
		want diff.Risk
	}{
		{"manager: {logLevel: 2}", diff.RiskQuorum},
		{"version: 3.5.21", diff.RiskNothing}, // a revert
		{"version: 3.6.5", diff.RiskQuorum},
	} {
		reconcile := reconciles(t, w, with(t, manifest, []edit{{"Cluster", "etcdClusters: {" + c.edit + "}"}}))
		reconcile()
		reconcile()
		if risk := planned(t, w, name).Plan.Risk(); risk != c.want {
			t.Errorf("%s: what is left has the risk %s, want %s", c.edit, risk, c.want)
		}
		if now := stored(t, w, kopstest.Bucket)[etcdManifest]; now == "" || now != before {
			t.Errorf("%s: etcd's manifest did not wait for its group's turn", c.edit)
		}
	}
}
