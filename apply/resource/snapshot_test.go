package resource

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/topology"
)

// onTheShelf is a simulated region with one etcd volume, and a clock that both sides share.
func onTheShelf(t *testing.T) (w *world, b Snapshots, of controlplane.Volume, reconcile func(time.Duration)) {
	t.Helper()
	w = simulatedWorld(t, testRegion)
	w.create(t, aVolume())
	w.settle(t)
	now := moment.Add(10 * time.Minute)
	id := w.ids[aVolume().Ref()]
	out, err := w.env.clients.EC2.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{VolumeIds: []string{id}})
	if err != nil {
		t.Fatal(err)
	}
	b = Snapshots{w.env.clients.EC2, testCluster, func() time.Time { return now }}
	of = controlplane.Volume{ID: id, Tags: tagsOf(out.Volumes[0].Tags)}
	return w, b, of, func(d time.Duration) { now = now.Add(d); w.advance(d) }
}

// aMember is the one whose volume it is.
var aMember = controlplane.Member{Etcd: "main", Name: "a", Volume: aVolume().Ref()}

func TestASnapshotIsPendingThenFreshThenOld(t *testing.T) {
	_, b, of, reconcile := onTheShelf(t)
	state := func() (fresh, pending bool) {
		found, err := b.Backups(t.Context(), map[string]string{of.ID: "main"})
		if err != nil {
			t.Fatal(err)
		}
		s := found.Summarize("main", b.now(), topology.DefaultSnapshotMaxAge)
		return s.Fresh, s.Pending != ""
	}
	want := func(when string, fresh, pending bool) {
		t.Helper()
		if f, p := state(); f != fresh || p != pending {
			t.Errorf("%s: fresh %v, pending %v", when, f, p)
		}
	}
	want("before", false, false)
	if err := b.BackUp(t.Context(), aMember, of); err != nil {
		t.Fatal(err)
	}
	want("at once", false, true)
	reconcile(2 * time.Minute)
	want("when it is completed", true, false)
	reconcile(28 * time.Minute)
	want("half an hour after it was begun", true, false)
	reconcile(time.Second)
	want("later", false, false)
}

func TestTheNewestThreeSnapshotsOfEachEtcdStay(t *testing.T) {
	w, b, of, reconcile := onTheShelf(t)
	// A snapshot of somebody else's, of the same volume.
	theirs, err := w.env.clients.EC2.CreateSnapshot(t.Context(), &ec2.CreateSnapshotInput{VolumeId: &of.ID})
	if err != nil {
		t.Fatal(err)
	}
	for range 6 {
		found, err := b.Backups(t.Context(), map[string]string{of.ID: "main"})
		if err != nil {
			t.Fatal(err)
		}
		if err := b.BackUp(t.Context(), aMember, of); err != nil {
			t.Fatal(err)
		}
		if err := b.Prune(t.Context(), found, "main"); err != nil {
			t.Fatal(err)
		}
		reconcile(10 * time.Minute)
	}
	found, err := b.Backups(t.Context(), map[string]string{of.ID: "main"})
	if err != nil {
		t.Fatal(err)
	}
	if len(found) != retainedSnapshots+1 { // the one taken after the last pruning, too
		t.Errorf("%d snapshots stay", len(found))
	}
	if newest := b.now().Sub(found[0].Started); newest != 10*time.Minute {
		t.Errorf("the newest one is %s old", newest)
	}
	out, err := w.env.clients.EC2.DescribeSnapshots(t.Context(), &ec2.DescribeSnapshotsInput{SnapshotIds: []string{*theirs.SnapshotId}})
	if err != nil || len(out.Snapshots) != 1 {
		t.Errorf("somebody else's snapshot is gone: %v", err)
	}
	mine, err := w.env.clients.EC2.DescribeSnapshots(t.Context(), &ec2.DescribeSnapshotsInput{SnapshotIds: []string{found[0].ID}})
	if err != nil {
		t.Fatal(err)
	}
	tags := tagsOf(mine.Snapshots[0].Tags)
	if begun := tags[topology.TagBackup]; begun != found[0].Started.Format(time.RFC3339) || tags[topology.TagName] != aVolume().Name {
		t.Errorf("its tags do not say what it is of, or since when: %v", tags)
	}
}
