//go:build integration

package scenario

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
)

// backupName names a backup that was taken before the simulated time begins.
const backupName = "2026-11-21T02:00:00Z-000001"

// backupKey returns the key of an object in the backup store of an etcd cluster.
func (n *scenario) backupKey(etcd, path string) string {
	return strings.TrimPrefix(n.want.BackupStore(etcd), "s3://"+stateBucket+"/") + "/" + path
}

func (n *scenario) putObject(key string, data []byte) {
	n.Helper()
	n.mustCall(n.S3.PutObject(n.Context(), &s3.PutObjectInput{Bucket: new(stateBucket), Key: &key, Body: bytes.NewReader(data)}))
}

// takeBackup stores a real snapshot as [backupName]. From then on, the scenario executes the commands for etcd-manager.
func (n *scenario) takeBackup() {
	n.Helper()
	snapshot, err := os.ReadFile("../../internal/etcdbackup/testdata/etcd-3.6.gz")
	n.must(err)
	for _, etcd := range []string{"main", "events"} {
		n.putObject(n.backupKey(etcd, backupName+"/etcd.backup.gz"), snapshot)
		n.putObject(n.backupKey(etcd, backupName+"/_etcd_backup.meta"), []byte(`{"etcdVersion": "3.6.5"}`))
	}
	n.sim.listsMembers = true
}

// withRestoreRequest returns the manifest with a request to restore [backupName].
func withRestoreRequest(manifest string) string {
	return annotateCluster(manifest, "restore", backupName)
}

// loseQuorum terminates two control-plane nodes. Their successors do not boot, unless a restore launches them.
func (n *scenario) loseQuorum() {
	n.Helper()
	launches := map[string]int{} // only the region's transitions use it
	n.sim.region.SetBootHook(func(l awssim.Launch) bool {
		launches[l.Template]++
		return launches[l.Template] > 1 || l.Template != controlPlaneGroup("b") && l.Template != controlPlaneGroup("c")
	})
	n.terminate(n.instanceOf(controlPlaneGroup("b")))
	n.terminate(n.instanceOf(controlPlaneGroup("c")))
	n.reconcileForMinutes(6)
}

func (n *scenario) regainQuorum() {
	n.Helper()
	n.sim.region.SetBootHook(nil)
	n.sim.region.RebootInstance(n.instanceOf(controlPlaneGroup("b")))
	n.sim.region.RebootInstance(n.instanceOf(controlPlaneGroup("c")))
	n.reconcileForMinutes(6)
}

func (n *scenario) controlPlaneInstances() []string {
	n.Helper()
	return []string{n.instanceOf(controlPlaneGroup("a")), n.instanceOf(controlPlaneGroup("b")), n.instanceOf(controlPlaneGroup("c"))}
}

func TestARestoreThatWaitsIsShownAndIsVoidOnceEtcdHasRecovered(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		n.loseQuorum()
		paused := annotateCluster(withRestoreRequest(small), "paused", "two zones are down")
		n.commitManifest(paused, "ask")
		id := n.awaitRequest(confirm.Restore)
		n.commitManifest(withConfirmation(paused, id), "confirm")
		n.reconcileForMinutes(2)
		if text := n.statusText(); !strings.Contains(text, "code: RestoreProgress") {
			t.Errorf("want code RestoreProgress in the status:\n%s", text)
		}

		n.regainQuorum()
		before := n.controlPlaneInstances()
		n.commitManifest(withConfirmation(withRestoreRequest(small), id), "resume")
		n.reconcileForMinutes(5)
		if !n.last.Blocker.Is(condition.RestoreUnconfirmed) || !slices.Equal(before, n.controlPlaneInstances()) {
			t.Errorf("want RestoreUnconfirmed and the same instances; the control plane was %v, and is %v: %s", before, n.controlPlaneInstances(), n.last.Status.SyncReason().String())
		}
	})
}

func TestARestoreDoesNotStopAControlPlaneThatCannotLaunchAgain(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		n.commitManifest(withRestoreRequest(small), "ask")
		id := n.awaitRequest(confirm.Overwrite)
		before := n.controlPlaneInstances()
		n.deregisterImageOf(before[0])
		n.commitManifest(withConfirmation(withRestoreRequest(small), id), "confirm")
		n.reconcileForMinutes(5)
		if !n.last.Blocker.Is(condition.RestoreCannotLaunch) || !slices.Equal(before, n.controlPlaneInstances()) {
			t.Fatalf("want RestoreCannotLaunch and the same instances; the control plane was %v, and is %v: %s", before, n.controlPlaneInstances(), n.last.Status.SyncReason().String())
		}

		n.commitManifest(withConfirmation(withRestoreRequest(newerImage), id), "another image")
		n.until("etcd is restored", 2*time.Hour, n.isConverged)
		if n.restores != 1 {
			t.Errorf("etcd was restored %d times, want 1", n.restores)
		}
	})
}

func TestARestoreWhoseResultDiffersIsReportedAndNotRepeated(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		n.sim.mismatches = 3
		n.commitManifest(withRestoreRequest(small), "ask")
		n.commitManifest(withConfirmation(withRestoreRequest(small), n.awaitRequest(confirm.Overwrite)), "confirm")
		n.until("the mismatch is reported", time.Hour, func() bool { return n.last.Blocker.Is(condition.RestoreMismatch) })
		n.reconcileForMinutes(10)
		n.commitManifest(withConfirmation(withRestoreRequest(small), n.awaitRequest(confirm.AcceptData)), "accept")
		n.until("the workers are replaced", 2*time.Hour, n.isConverged)
		if n.restores != 1 {
			t.Errorf("etcd was restored %d times, want 1", n.restores)
		}
	})
}

// EC2 shows an instance in a zone that is down as shutting down until the zone returns.
func TestARestoreDoesNotWaitForTheInstancesOfTwoDeadZones(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		n.sim.region.ZoneDown("us-east-1b")
		n.sim.region.ZoneDown("us-east-1c")
		n.commitManifest(withRestoreRequest(small), "ask")
		n.commitManifest(withConfirmation(withRestoreRequest(small), n.awaitRequest(confirm.Restore)), "confirm")
		if calls := n.process.calls.ByOperation()["RunInstances"]; calls != 3 {
			t.Errorf("the preflight made %d dry runs, want one for each zone", calls)
		}
		n.until("the control plane starts again", 15*time.Minute, func() bool { return n.last.Planned.Restore.Log.Last().Phase == restore.Restoring })
		n.sim.region.ZoneUp("us-east-1c")
		n.until("etcd is restored in two zones", time.Hour, func() bool { return n.last.Planned.Restore.Log.Last().Phase == restore.Finished })
		n.sim.region.ZoneUp("us-east-1b")
		n.until("the third member has joined", 2*time.Hour, n.isConverged)
		if n.restores != 1 {
			t.Errorf("etcd was restored %d times, want 1", n.restores)
		}
	})
}

func TestARestoreLeavesReportedDriftAlone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newDriftScenario(t, withDriftPolicy("report"))
		n.takeBackup()
		n.revokeIngress("security-group/nodes.ha.example.com", "security-group-rule/nodes.ha.example.com-ingress-tcp-22-from-10.0.0.0/8")
		n.mustCall(n.EC2.CreateLaunchTemplateVersion(n.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: new(controlPlaneGroupA), SourceVersion: new("1"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "t3.xlarge"},
		}))
		n.reconcileForMinutes(2)
		drifted := n.driftedFields()
		n.commitManifest(withRestoreRequest(withDriftPolicy("report")), "ask")
		n.commitManifest(withConfirmation(withRestoreRequest(withDriftPolicy("report")), n.awaitRequest(confirm.Overwrite)), "confirm")
		n.until("etcd is restored, and the workers are replaced", 2*time.Hour, n.isApplied)
		if n.restores != 1 || len(drifted) < 2 || !slices.Equal(n.driftedFields()[:2], drifted[:2]) {
			t.Errorf("got %d restores and drifted fields %q, want 1 restore and still the rule and the template in %q", n.restores, n.driftedFields(), drifted)
		}
	})
}
