//go:build integration

package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/sim/awssim"
)

// listVolumesNamed returns the IDs of the volumes whose name matches a pattern.
func (n *scenario) listVolumesNamed(pattern string) (ids []string) {
	n.Helper()
	out, err := n.EC2.DescribeVolumes(n.Context(), &ec2.DescribeVolumesInput{
		Filters: []ec2types.Filter{{Name: new("tag:Name"), Values: []string{pattern}}},
	})
	n.must(err)
	for _, volume := range out.Volumes {
		ids = append(ids, *volume.VolumeId)
	}
	return ids
}

// confirmRestore commits a confirmed request to overwrite etcd's data.
func (n *scenario) confirmRestore(manifest string) {
	n.Helper()
	n.commitManifest(withRestoreRequest(manifest), "ask")
	n.commitManifest(withConfirmation(withRestoreRequest(manifest), n.awaitRequest(confirm.Overwrite)), "confirm")
}

func TestARestoreThatGetsNoVolumesStopsNothing(t *testing.T) {
	t.Parallel()
	const unusableKey = "00000000-0000-0000-0000-000000000000"
	for name, discards := range map[string]bool{"they fail": false, "they disappear": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, small)
				n.takeBackup()
				before := n.controlPlaneInstances()

				// The role is from before Quorate read the default key, so the preflight cannot know.
				n.sim.region.SetDenied(func(c awssim.Call) bool { return c.Operation == "GetEbsDefaultKmsKeyId" })
				n.sim.region.SetTraits(awssim.Traits{DefaultEBSKey: unusableKey, DiscardsFailedVolumes: discards})
				n.confirmRestore(small)
				n.reconcileForMinutes(10)
				if !slices.Equal(before, n.controlPlaneInstances()) {
					t.Fatalf("the control plane was %v, and is %v", before, n.controlPlaneInstances())
				}
				if !n.last.Blocker.Is(condition.RestoreLacksVolumes) {
					t.Errorf("want RestoreLacksVolumes, got: %s", n.last.Status.SyncReason())
				}
				if left := n.listVolumesNamed("spare.*"); len(left) > 0 {
					t.Errorf("the volumes %v are left", left)
				}

				n.sim.region.SetTraits(awssim.Traits{})
				n.confirmRestore(small)
				n.until("etcd is restored", 2*time.Hour, n.isConverged)
				if got := n.listVolumesNamed("*.etcd-*"); n.restores != 1 || len(got) != 12 || len(n.listVolumesNamed("spare.*")) > 0 {
					t.Errorf("got %d restores and the volumes %v, want 1, and six old and six new ones that are in use", n.restores, got)
				}
			})
		})
	}
}

func TestARestoreThatCannotWriteItsCommandStopsNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		before := n.controlPlaneInstances()
		n.must(n.sim.region.EnforceIAM([]byte(`{"Version": "2012-10-17", "Statement": [
			{"Effect": "Allow", "Action": "*", "Resource": "*"},
			{"Effect": "Deny", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::*/control/quorate-restore/*"}]}`)))

		n.confirmRestore(small)
		n.reconcileForMinutes(5)
		if why := n.last.Status.SyncReason().String(); !strings.Contains(why, "s3:PutObject") {
			t.Errorf("the status does not name s3:PutObject: %s", why)
		}

		n.commitManifest(small, "revert")
		n.must(n.sim.region.EnforceIAM([]byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}`)))
		n.reconcileForMinutes(5)
		if !slices.Equal(before, n.controlPlaneInstances()) {
			t.Errorf("the control plane was %v, and is %v", before, n.controlPlaneInstances())
		}
	})
}

func TestARestoreIsRefusedForACustomEtcdImage(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.takeBackup()
		custom := strings.Replace(small, "  - name: main\n", "  - name: main\n    image: registry.example.com/etcd:v3.6.5\n", 1)
		n.commitManifest(withRestoreRequest(custom), "ask")
		n.reconcileForMinutes(2)
		if !n.last.Blocker.Is(condition.RestoreCustomImage) {
			t.Errorf("want RestoreCustomImage, got: %s", n.last.Status.SyncReason())
		}
	})
}

func TestAClusterComesUpInAnAccountThatEncryptsAllVolumes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		manifest := strings.ReplaceAll(small, "      encryptedVolume: true\n", "")
		sim := newSim(t)
		sim.region.SetTraits(awssim.Traits{EncryptsVolumes: true})

		n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
		n.process.usePlainKops(t, "us-east-1")
		n.commitManifest(manifest, firstCommit)
		n.until("the cluster is up", time.Hour, n.isConverged)
	})
}
