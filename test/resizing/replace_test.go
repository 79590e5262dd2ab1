//go:build integration

package resizing

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/chaos"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// Each subtest continues from the state that the previous one left.
func TestMemberReplacementLosesNoWrites(t *testing.T) {
	t.Parallel()
	testprocess.Schedule(t)
	s, err := chaos.NewStage(chaos.Kops{Programs: filepath.Dir(testprocess.Kops(t)), Cache: rendertest.CacheDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	resizeTo(t, s, "abc")
	stopWriter := s.StartWriter(context.WithoutCancel(t.Context()))
	moved := strings.NewReplacer("master-us-east-1c", "master-us-east-1d", "subnets: [us-east-1c]", "subnets: [us-east-1d]").Replace(chaos.ControlPlaneManifest("abc"))
	ok := t.Run("away from a dead zone, whose instance comes back", func(t *testing.T) { leaveDeadZone(t, s, moved) }) &&
		t.Run("when its data is corrupt", func(t *testing.T) { repairCorruptMember(t, s, moved) }) &&
		t.Run("on smaller volumes, with a crash before each call", func(t *testing.T) { shrinkWithCrashes(t, s, moved) })
	written, err := stopWriter()
	if ok && (err != nil || written == 0) {
		t.Errorf("got %d acknowledged writes and error %v, want some writes and no error", written, err)
	}
}

func leaveDeadZone(t *testing.T, s *chaos.Stage, moved string) {
	before := requireMembers(t, s, "abc")
	old := controlPlaneIn(s, "us-east-1c")[0]
	clients, err := s.Clients(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// Neither Auto Scaling nor EC2 can terminate the instance.
	if _, err := clients.AutoScaling.SuspendProcesses(t.Context(), &autoscaling.SuspendProcessesInput{
		AutoScalingGroupName: aws.String("master-us-east-1c.masters.ha.example.com"), ScalingProcesses: []string{"Terminate", "ReplaceUnhealthy", "HealthCheck"},
	}); err != nil {
		t.Fatal(err)
	}
	s.Region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		if strings.HasPrefix(c.Operation, "TerminateInstance") || c.Operation == "DeleteAutoScalingGroup" || c.Operation == "DetachVolume" {
			return awssim.ServerError
		}
		return awssim.Proceed
	})
	s.Region.ZoneDown("us-east-1c")

	reconcileUntil(t, s, moved, func(reconcile.Result) bool { return len(replacedMembers(before, servingMembers(t, s))) == 2 })
	s.Region.ZoneUp("us-east-1c")
	if got := controlPlaneIn(s, "us-east-1c"); !slices.Equal(got, []string{old}) {
		t.Fatalf("us-east-1c has the instances %v; want %s to be still running", got, old)
	}
	reconcileUntil(t, s, moved, func(r reconcile.Result) bool {
		return r.Report.MainCondition().Is(condition.StaleInstance) && strings.Contains(r.Report.Reason(), old)
	})

	s.Region.SetIntercept(nil)
	converge(t, s, moved)
	if got := replacedMembers(before, requireMembers(t, s, "abc")); !slices.Equal(got, []string{"events/c", "main/c"}) {
		t.Errorf("the members %v were replaced; want those named c", got)
	}
	if stale, fresh := controlPlaneIn(s, "us-east-1c"), controlPlaneIn(s, "us-east-1d"); len(stale) != 0 || len(fresh) != 1 {
		t.Errorf("got the instances %v in us-east-1c and %v in us-east-1d; want none and one", stale, fresh)
	}
	checkVolumes(t, s, 2)
}

func repairCorruptMember(t *testing.T, s *chaos.Stage, manifest string) {
	before := requireMembers(t, s, "abc")
	client := connect(t, s, "main", "a")
	defer client.Close()
	alarm := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: before["main"]["b"], Alarm: etcdserverpb.AlarmType_CORRUPT}
	eventually(t, "raise the alarm", func(ctx context.Context) error {
		_, err := etcdserverpb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, alarm)
		return err
	})

	// The status names the annotation to commit.
	var annotation string
	reconcileUntil(t, s, manifest, func(r reconcile.Result) (found bool) {
		_, annotation, found = strings.Cut(r.Report.Reason(), "empty volume, set ")
		return found
	})
	converge(t, s, strings.Replace(manifest, "\nmetadata:\n", "\nmetadata:\n  annotations: {"+annotation+"}\n", 1))
	eventually(t, "write to etcd after the repair", func(ctx context.Context) error {
		_, err := client.Put(ctx, "after-the-alarm", "")
		return err
	})
	converge(t, s, manifest) // the revert
	if got := replacedMembers(before, requireMembers(t, s, "abc")); !slices.Equal(got, []string{"main/b"}) {
		t.Errorf("the members %v were replaced; want main/b", got)
	}
	checkVolumes(t, s, 3)
}

// shrinkWithCrashes shrinks the volumes of two nodes. Each call fails the first time that it is made in a given situation. The
// rest of that reconcile fails too, as if the process had crashed.
func shrinkWithCrashes(t *testing.T, s *chaos.Stage, manifest string) {
	before := requireMembers(t, s, "abc")
	manifest = strings.NewReplacer("1a, encryptedVolume", "1a, volumeSize: 10, encryptedVolume", "1b, encryptedVolume", "1b, volumeSize: 10, encryptedVolume").Replace(manifest)
	var mu sync.Mutex
	tried, calls, crashed := map[string]bool{}, map[string]int{}, false
	s.Region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		if !c.Mutating || c.Service != "ec2" && c.Service != "autoscaling" || bytes.Contains(c.Body, []byte("DryRun")) {
			return awssim.Proceed
		}
		inUse, retired := countVolumes(s)
		mu.Lock()
		defer mu.Unlock()
		calls[c.Operation]++
		if situation := fmt.Sprint(c.Operation, calls[c.Operation], inUse, retired); !crashed && !tried[situation] {
			tried[situation], crashed = true, true
		}
		if crashed {
			return awssim.Deny
		}
		return awssim.Proceed
	})
	defer s.Region.SetIntercept(nil)
	reconcileUntil(t, s, manifest, func(r reconcile.Result) bool {
		mu.Lock()
		calls, crashed = map[string]int{}, false
		mu.Unlock()
		if a, b := controlPlaneIn(s, "us-east-1a"), controlPlaneIn(s, "us-east-1b"); len(a)+len(b) == 0 {
			t.Fatal("the control-plane nodes in us-east-1a and us-east-1b are both gone; want one replaced at a time")
		}
		return r.Status.Converged
	})
	if got := replacedMembers(before, requireMembers(t, s, "abc")); !slices.Equal(got, []string{"events/a", "events/b", "main/a", "main/b"}) {
		t.Errorf("the members %v were replaced; want those named a and b", got)
	}
	checkVolumes(t, s, 7)
	t.Logf("%d crashes", len(tried))
}

// reconcileUntil reconciles until done returns true. Unlike [chaos.Stage.Build], it ignores failed steps.
func reconcileUntil(t *testing.T, s *chaos.Stage, manifest string, done func(reconcile.Result) bool) {
	t.Helper()
	ticker := time.NewTicker(150 * time.Millisecond)
	defer ticker.Stop()
	for deadline, last := s.Region.Now().Add(5*time.Hour), condition.MessageID(""); ; <-ticker.C {
		r, err := s.Reconcile(t.Context(), manifest)
		if why := r.Report.MainCondition(); why.MessageID != last {
			last = why.MessageID
			t.Log(why)
		}
		if done(r) {
			return
		}
		if s.Region.Now().After(deadline) || len(r.Planned.Plan.Forbidden()) > 0 {
			t.Fatalf("reconciling timed out or the plan was refused: %s (error: %v)", r.Report.Reason(), err)
		}
	}
}

// converge reconciles until the cluster has converged, and checks that both etcd clusters have three serving members.
func converge(t *testing.T, s *chaos.Stage, manifest string) {
	t.Helper()
	reconcileUntil(t, s, manifest, func(r reconcile.Result) bool { return r.Status.Converged })
	requireMembers(t, s, "abc")
}

func controlPlaneIn(s *chaos.Stage, zone string) (ids []string) {
	for _, i := range s.Region.Instances() {
		if i.Tags["k8s.io/role/control-plane"] != "" && i.Zone == zone && i.State == "running" {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

func countVolumes(s *chaos.Stage) (inUse, retired int) {
	for _, v := range s.Region.Inventory() {
		switch {
		case v.Type != "volume":
		case v.Tags["k8s.io/etcd/main"]+v.Tags["k8s.io/etcd/events"] != "":
			inUse++
		case v.Tags["quorate.dev/retired-from"] != "":
			retired++
		}
	}
	return inUse, retired
}

func checkVolumes(t *testing.T, s *chaos.Stage, want int) {
	t.Helper()
	if inUse, retired := countVolumes(s); inUse != 6 || retired != want {
		t.Errorf("%d etcd volumes are in use and %d are retired; want 6 and %d", inUse, retired, want)
	}
}
