package resource

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

// fakeEBS fakes the EC2 calls that volumeDeleter makes. Volumes can be attached at any time, and snapshots complete only when the
// test says so. It records when each volume was last writable.
type fakeEBS struct {
	*testing.T
	clock        int
	volumes      []*ec2types.Volume
	snapshots    []*ec2types.Snapshot
	lastWritable map[string]int // volume ID → when it was last writable
	startedAt    map[string]int // snapshot ID → when it was started
	// dropResponse makes the next mutating call take effect but return an error.
	dropResponse bool
}

var errNoResponse = errors.New("no answer")

// finishCall advances the clock after a mutating call, and returns an error if the response is dropped.
func (s *fakeEBS) finishCall() error {
	s.clock++
	if s.dropResponse {
		s.dropResponse = false
		return errNoResponse
	}
	return nil
}

func newFakeEBS(t *testing.T) (*fakeEBS, topology.Bindings) {
	s, ids := &fakeEBS{T: t, lastWritable: map[string]int{}, startedAt: map[string]int{}}, topology.Bindings{}
	for _, v := range twoMemberVolumes() {
		id := "vol-" + v.Member
		s.volumes = append(s.volumes, &ec2types.Volume{VolumeId: aws.String(id), State: ec2types.VolumeStateAvailable, Tags: awsapi.EC2Tags(v.Tags)})
		ids[v.Ref()] = id
	}
	return s, ids
}

// twoMemberVolumes returns the volumes of two etcd members.
func twoMemberVolumes() []topology.Volume {
	var all []topology.Volume
	for _, member := range []string{"a", "b"} {
		v := aVolume()
		v.Name, v.Member = member+".etcd-main."+testCluster, member
		all = append(all, v)
	}
	return all
}

func (s *fakeEBS) volume(id string) *ec2types.Volume {
	for _, v := range s.volumes {
		if *v.VolumeId == id {
			return v
		}
	}
	return nil
}

func (s *fakeEBS) attach(id string) {
	if v := s.volume(id); v != nil {
		s.clock++
		s.lastWritable[id] = s.clock
		v.State, v.Attachments = ec2types.VolumeStateInUse, []ec2types.VolumeAttachment{{InstanceId: aws.String("i-1")}}
	}
}

func (s *fakeEBS) detach(id string) {
	if v := s.volume(id); v != nil && len(v.Attachments) > 0 {
		s.clock++
		s.lastWritable[id] = s.clock
		v.State, v.Attachments = ec2types.VolumeStateAvailable, nil
	}
}

func (s *fakeEBS) completeSnapshots() {
	for _, snapshot := range s.snapshots {
		snapshot.State = ec2types.SnapshotStateCompleted
	}
}

func (s *fakeEBS) CreateTags(_ context.Context, in *ec2.CreateTagsInput, _ ...func(*ec2.Options)) (*ec2.CreateTagsOutput, error) {
	v := s.volume(in.Resources[0])
	v.Tags = append(slices.Clone(v.Tags), in.Tags...)
	return &ec2.CreateTagsOutput{}, s.finishCall()
}

func (s *fakeEBS) DeleteTags(_ context.Context, in *ec2.DeleteTagsInput, _ ...func(*ec2.Options)) (*ec2.DeleteTagsOutput, error) {
	v := s.volume(in.Resources[0])
	v.Tags = slices.DeleteFunc(slices.Clone(v.Tags), func(t ec2types.Tag) bool { return *t.Key == *in.Tags[0].Key })
	return &ec2.DeleteTagsOutput{}, s.finishCall()
}

func (s *fakeEBS) DescribeVolumes(_ context.Context, in *ec2.DescribeVolumesInput, _ ...func(*ec2.Options)) (*ec2.DescribeVolumesOutput, error) {
	out := &ec2.DescribeVolumesOutput{}
	for _, v := range s.volumes {
		if slices.Contains(in.Filters[0].Values, *v.VolumeId) {
			out.Volumes = append(out.Volumes, *v)
		}
	}
	return out, nil
}

func (s *fakeEBS) DescribeSnapshots(_ context.Context, in *ec2.DescribeSnapshotsInput, _ ...func(*ec2.Options)) (*ec2.DescribeSnapshotsOutput, error) {
	out := &ec2.DescribeSnapshotsOutput{}
	for _, snapshot := range s.snapshots {
		if slices.Contains(in.Filters[0].Values, *snapshot.VolumeId) {
			out.Snapshots = append(out.Snapshots, *snapshot)
		}
	}
	return out, nil
}

func (s *fakeEBS) CreateSnapshot(_ context.Context, in *ec2.CreateSnapshotInput, _ ...func(*ec2.Options)) (*ec2.CreateSnapshotOutput, error) {
	id := fmt.Sprintf("snap-%d", len(s.snapshots))
	s.startedAt[id] = s.clock
	s.snapshots = append(s.snapshots, &ec2types.Snapshot{
		SnapshotId: aws.String(id), VolumeId: in.VolumeId, State: ec2types.SnapshotStatePending, Tags: in.TagSpecifications[0].Tags,
	})
	return &ec2.CreateSnapshotOutput{SnapshotId: aws.String(id)}, s.finishCall()
}

// DeleteVolume fails the test unless the volume is detached and all its data is in a completed snapshot.
func (s *fakeEBS) DeleteVolume(_ context.Context, in *ec2.DeleteVolumeInput, _ ...func(*ec2.Options)) (*ec2.DeleteVolumeOutput, error) {
	id := *in.VolumeId
	if len(s.volume(id).Attachments) > 0 {
		s.Errorf("%s is removed while it is attached", id)
	}
	safe := slices.ContainsFunc(s.snapshots, func(snapshot *ec2types.Snapshot) bool {
		return *snapshot.VolumeId == id && snapshot.State == ec2types.SnapshotStateCompleted && s.startedAt[*snapshot.SnapshotId] >= s.lastWritable[id]
	})
	if !safe {
		s.Errorf("%s is removed with data that no completed snapshot has", id)
	}
	s.volumes = slices.DeleteFunc(s.volumes, func(v *ec2types.Volume) bool { return *v.VolumeId == id })
	return &ec2.DeleteVolumeOutput{}, s.finishCall()
}

// reconcile advances the deletion of every volume by one step.
func (s *fakeEBS) reconcile(ids topology.Bindings) {
	r := volumeDeleter{s, testCluster, func() time.Time { return testTime.Add(time.Duration(s.clock) * time.Second) }}
	for _, v := range twoMemberVolumes() {
		err := r.advanceDeletion(s.Context(), v, ids)
		if _, waits := errors.AsType[*condition.WaitError](err); err != nil && !waits && !errors.Is(err, errNoResponse) {
			s.Errorf("retire %s: %v", v.Ref(), err)
		}
	}
}

// The test runs random sequences of events: volumes are attached and detached, snapshots complete late, and responses are lost.
// The deletion may also be canceled, which removes the marks before an instance starts.
func TestVolumeIsDeletedOnlyWithAnUpToDateSnapshot(t *testing.T) {
	for seed := range testsize.Choose[uint64](200, 2000) {
		s, ids := newFakeEBS(t)
		random := rand.New(rand.NewPCG(seed, 0))
		for range 60 {
			id := []string{"vol-a", "vol-b"}[random.IntN(2)]
			switch random.IntN(8) {
			case 0:
				s.attach(id)
				s.reconcile(ids)
			case 1:
				s.detach(id)
			case 2:
				s.completeSnapshots()
			case 3:
				s.dropResponse = true
			case 4:
				for _, v := range s.volumes {
					v.Tags = slices.DeleteFunc(slices.Clone(v.Tags), func(t ec2types.Tag) bool { return *t.Key == topology.TagRetired })
				}
				s.attach(id)
			default:
				s.reconcile(ids)
			}
		}
		for _, id := range []string{"vol-a", "vol-b"} {
			s.detach(id)
		}
		s.dropResponse = false
		for range 8 {
			s.reconcile(ids)
			s.completeSnapshots()
		}
		if len(s.volumes) > 0 {
			t.Errorf("seed %d: %d volumes were never deleted", seed, len(s.volumes))
		}
		if t.Failed() {
			t.Fatalf("failed with seed %d", seed)
		}
	}
}

func TestLostResponseCreatesNoDuplicateSnapshot(t *testing.T) {
	s, ids := newFakeEBS(t)
	s.reconcile(ids) // marks the volumes
	s.dropResponse = true
	for range 4 {
		s.reconcile(ids)
	}
	if len(s.snapshots) != 2 {
		t.Errorf("got %d snapshots of 2 volumes, want 2", len(s.snapshots))
	}
}

func TestAVolumeWaitsForTheSnapshotsOfItsSiblings(t *testing.T) {
	s, ids := newFakeEBS(t)
	for range 2 {
		s.reconcile(ids)
	}
	s.snapshots[0].State = ec2types.SnapshotStateCompleted
	s.reconcile(ids)
	if len(s.volumes) != 2 {
		t.Errorf("a volume was deleted before the other volume's snapshot completed")
	}
}

func TestFailedSnapshotFailsTheVolumeDeletion(t *testing.T) {
	s, ids := newFakeEBS(t)
	for range 2 {
		s.reconcile(ids)
	}
	s.snapshots[0].State, s.snapshots[0].StateMessage = ec2types.SnapshotStateError, aws.String("the key is disabled")
	err := volumeDeleter{s, testCluster, time.Now}.advanceDeletion(t.Context(), twoMemberVolumes()[0], ids)
	if _, waits := errors.AsType[*condition.WaitError](err); err == nil || waits || !strings.Contains(err.Error(), "the key is disabled") {
		t.Errorf("got %v, want a failure that includes the snapshot's state message", err)
	}
}

func TestVolumeDeleterNeverDetachesVolumesOrDeletesSnapshots(t *testing.T) {
	parsed, err := parser.ParseFile(token.NewFileSet(), "volumedeletion.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string]int{}
	ast.Inspect(parsed, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		if method, ok := call.Fun.(*ast.SelectorExpr); ok {
			calls[method.Sel.Name]++
		}
		return true
	})
	if calls["DeleteVolume"] != 1 || calls["DetachVolume"]+calls["DeleteSnapshot"] != 0 {
		t.Errorf("calls = %v, want one DeleteVolume and no DetachVolume or DeleteSnapshot", calls)
	}
}
