//go:build integration

package kops

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestKopsEtcdConfigChangeNeedsRollingUpdate(t *testing.T) {
	testsize.Extended(t)
	const etcdManifest = "manifests/etcd/main-control-plane-us-east-1a.yaml"
	w := startWorld(t)
	manifest := applyEdits(t, generateManifest(t, w, threeZones+" "+public+" --networking=cilium "+noDNS), []edit{{"Cluster", "etcdClusters: {version: 3.5.21}"}})
	w.CreateCluster(t, name, manifest)
	checkPlanEmpty(t, w, name)
	before := readStore(t, w, kopstest.Bucket)[etcdManifest]

	// These instances run no software, so the rolling update never reaches the group.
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
		reconcile := newReconcileFunc(t, w, applyEdits(t, manifest, c.edits))
		reconcile()
		reconcile()
		if risk := planFromStore(t, w, name).Plan.Risk(); risk != c.want {
			t.Errorf("%v: risk of the remaining plan = %s, want %s", c.edits, risk, c.want)
		}
		if now := readStore(t, w, kopstest.Bucket)[etcdManifest]; now == "" || now != before {
			t.Errorf("%v: etcd manifest is missing or changed, want it unchanged until its group is rolled", c.edits)
		}
	}
}
