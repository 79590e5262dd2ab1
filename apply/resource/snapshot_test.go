package resource

import (
	"context"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// setUpSnapshots returns a simulated region with one etcd volume. advance moves both the region's clock and that of snapshots.
func setUpSnapshots(t *testing.T) (w *world, snapshots Snapshots, volume actual.Volume, advance func(time.Duration)) {
	t.Helper()
	w = simulatedWorld(t, testRegion)
	w.create(t, aVolume())
	w.settle(t)
	now := testTime.Add(10 * time.Minute)
	id := w.ids[aVolume().Ref()]
	out, err := w.env.clients.EC2.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{VolumeIds: []string{id}})
	if err != nil {
		t.Fatal(err)
	}
	snapshots = Snapshots{w.env.clients.EC2, testCluster, func() time.Time { return now }}
	volume = actual.Volume{ID: id, Tags: tagsOf(out.Volumes[0].Tags)}
	return w, snapshots, volume, func(d time.Duration) { now = now.Add(d); w.advance(d) }
}

// "main", "a" is the etcd member that owns the volume.
func (s Snapshots) Backups(ctx context.Context, etcdByVolume map[string]string) (actual.Snapshots, error) {
	all, err := discovery.AWSReader{Clients: awsapi.Clients{EC2: s.api}, Cluster: s.cluster}.Snapshots(ctx)
	return all.Routine(etcdByVolume), err
}

func TestASnapshotIsPendingThenFreshThenOld(t *testing.T) {
	_, snapshots, volume, advance := setUpSnapshots(t)
	state := func() (fresh, pending bool) {
		found, err := snapshots.Backups(t.Context(), map[string]string{volume.ID: "main"})
		if err != nil {
			t.Fatal(err)
		}
		s := health.AssessControlPlane(actual.ControlPlane{At: snapshots.now()}, nil).BackupOf(found, "main", topology.Ref{})
		return s.Fresh, s.Pending != ""
	}
	want := func(when string, fresh, pending bool) {
		t.Helper()
		if f, p := state(); f != fresh || p != pending {
			t.Errorf("%s: unexpected backup state: fresh = %v, pending = %v", when, f, p)
		}
	}
	want("before", false, false)
	if err := snapshots.BackUp(t.Context(), "main", "a", volume); err != nil {
		t.Fatal(err)
	}
	want("at once", false, true)
	advance(2 * time.Minute)
	want("when it is completed", true, false)
	advance(28 * time.Minute)
	want("half an hour after it was begun", true, false)
	advance(time.Second)
	want("later", false, false)
}

func TestPruneKeepsTheNewestThreeSnapshots(t *testing.T) {
	w, snapshots, volume, advance := setUpSnapshots(t)
	// A snapshot of the same volume that Quorate did not create.
	foreign, err := w.env.clients.EC2.CreateSnapshot(t.Context(), &ec2.CreateSnapshotInput{VolumeId: &volume.ID})
	if err != nil {
		t.Fatal(err)
	}
	for range 6 {
		found, err := snapshots.Backups(t.Context(), map[string]string{volume.ID: "main"})
		if err != nil {
			t.Fatal(err)
		}
		if err := snapshots.BackUp(t.Context(), "main", "a", volume); err != nil {
			t.Fatal(err)
		}
		if err := snapshots.Prune(t.Context(), found, "main"); err != nil {
			t.Fatal(err)
		}
		advance(10 * time.Minute)
	}
	found, err := snapshots.Backups(t.Context(), map[string]string{volume.ID: "main"})
	if err != nil {
		t.Fatal(err)
	}
	if len(found) != retainedSnapshots+1 { // plus the one that the last Prune did not know about
		t.Errorf("got %d snapshots, want retainedSnapshots+1", len(found))
	}
	if newest := snapshots.now().Sub(found[0].Time); newest != 10*time.Minute {
		t.Errorf("the newest snapshot is %s old, want 10m", newest)
	}
	out, err := w.env.clients.EC2.DescribeSnapshots(t.Context(), &ec2.DescribeSnapshotsInput{SnapshotIds: []string{*foreign.SnapshotId}})
	if err != nil || len(out.Snapshots) != 1 {
		t.Errorf("the foreign snapshot was deleted: %v", err)
	}
	owned, err := w.env.clients.EC2.DescribeSnapshots(t.Context(), &ec2.DescribeSnapshotsInput{SnapshotIds: []string{found[0].ID}})
	if err != nil {
		t.Fatal(err)
	}
	tags := tagsOf(owned.Snapshots[0].Tags)
	if begun := tags[topology.TagBackup]; begun != found[0].Time.Format(time.RFC3339) || tags[topology.TagName] != aVolume().Name {
		t.Errorf("snapshot tags = %v, want the volume's name and the start time", tags)
	}
}
