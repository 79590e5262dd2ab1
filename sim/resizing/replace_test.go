//go:build integration

package resizing

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/reconcile"
)

// Each part begins where the one before it ended.
func TestAMemberIsReplaced(t *testing.T) {
	t.Parallel()
	testprocess.Schedule(t)
	s, err := chaos.NewStage(chaos.Kops{Programs: filepath.Dir(testprocess.Kops(t)), Cache: rendertest.CacheDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	commit(t, s, "abc")
	end := s.Write(context.WithoutCancel(t.Context()))
	moved := strings.NewReplacer("master-us-east-1c", "master-us-east-1d", "subnets: [us-east-1c]", "subnets: [us-east-1d]").Replace(chaos.Masters("abc"))
	ok := t.Run("away from a dead zone, whose instance comes back", func(t *testing.T) { leaveDeadZone(t, s, moved) }) &&
		t.Run("when its data is corrupt", func(t *testing.T) { repairCorruptMember(t, s, moved) }) &&
		t.Run("on smaller volumes, with a crash before each call", func(t *testing.T) { shrinkWithCrashes(t, s, moved) })
	written, err := end()
	if ok && (err != nil || written == 0) {
		t.Errorf("%d writes: %v", written, err)
	}
}

func leaveDeadZone(t *testing.T, s *chaos.Stage, moved string) {
	before, old := members(t, s), controlPlaneIn(s, "us-east-1c")[0]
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
	s.Region.SetIntercept(func(c awssim.Call) awssim.Fate {
		if strings.HasPrefix(c.Operation, "TerminateInstance") || c.Operation == "DeleteAutoScalingGroup" || c.Operation == "DetachVolume" {
			return awssim.ServerError
		}
		return awssim.Proceed
	})
	s.Region.ZoneDown("us-east-1c")

	reconcileUntil(t, s, moved, func(reconcile.Result) bool { return len(replaced(before, members(t, s))) == 2 })
	s.Region.ZoneUp("us-east-1c")
	if got := controlPlaneIn(s, "us-east-1c"); !slices.Equal(got, []string{old}) {
		t.Fatalf("us-east-1c has the instances %v; want %s to be still running", got, old)
	}
	reconcileUntil(t, s, moved, func(r reconcile.Result) bool {
		return r.Report.MainCondition().Code == condition.StaleInstance && strings.Contains(r.Report.Reason(), old)
	})

	s.Region.SetIntercept(nil)
	converge(t, s, moved)
	if got := replaced(before, members(t, s)); !slices.Equal(got, []string{"events/c", "main/c"}) {
		t.Errorf("the members %v were replaced; want those named c", got)
	}
	if stale, fresh := controlPlaneIn(s, "us-east-1c"), controlPlaneIn(s, "us-east-1d"); len(stale) != 0 || len(fresh) != 1 {
		t.Errorf("us-east-1c has the instances %v, and us-east-1d %v", stale, fresh)
	}
	wantVolumes(t, s, 2)
}

func repairCorruptMember(t *testing.T, s *chaos.Stage, manifest string) {
	before := members(t, s)
	client := connect(t, s, "main", "a")
	defer client.Close()
	alarm := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: before["main"]["b"], Alarm: etcdserverpb.AlarmType_CORRUPT}
	if _, err := etcdserverpb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), alarm, grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}

	// The status has the annotation to commit.
	var annotation string
	reconcileUntil(t, s, manifest, func(r reconcile.Result) (found bool) {
		_, annotation, found = strings.Cut(r.Report.Reason(), "empty volume, set ")
		return found
	})
	converge(t, s, strings.Replace(manifest, "\nmetadata:\n", "\nmetadata:\n  annotations: {"+annotation+"}\n", 1))
	if _, err := client.Put(t.Context(), "after-the-alarm", ""); err != nil {
		t.Errorf("etcd takes no writes: %v", err)
	}
	converge(t, s, manifest) // the revert
	if got := replaced(before, members(t, s)); !slices.Equal(got, []string{"main/b"}) {
		t.Errorf("the members %v were replaced; want main/b", got)
	}
	wantVolumes(t, s, 3)
}

// shrinkWithCrashes shrinks the volumes of two nodes. A call that has not been tried in the same situation fails, and so does
// the rest of that reconcile, as if the process had died.
func shrinkWithCrashes(t *testing.T, s *chaos.Stage, manifest string) {
	before := members(t, s)
	manifest = strings.NewReplacer("1a, encryptedVolume", "1a, volumeSize: 10, encryptedVolume", "1b, encryptedVolume", "1b, volumeSize: 10, encryptedVolume").Replace(manifest)
	var mu sync.Mutex
	tried, calls, dead := map[string]bool{}, map[string]int{}, false
	s.Region.SetIntercept(func(c awssim.Call) awssim.Fate {
		if !c.Mutating || c.Service != "ec2" && c.Service != "autoscaling" || bytes.Contains(c.Body, []byte("DryRun")) {
			return awssim.Proceed
		}
		inUse, retired := countVolumes(s)
		mu.Lock()
		defer mu.Unlock()
		calls[c.Operation]++
		if situation := fmt.Sprint(c.Operation, calls[c.Operation], inUse, retired); !dead && !tried[situation] {
			tried[situation], dead = true, true
		}
		if dead {
			return awssim.Deny
		}
		return awssim.Proceed
	})
	defer s.Region.SetIntercept(nil)
	reconcileUntil(t, s, manifest, func(r reconcile.Result) bool {
		mu.Lock()
		calls, dead = map[string]int{}, false
		mu.Unlock()
		if a, b := controlPlaneIn(s, "us-east-1a"), controlPlaneIn(s, "us-east-1b"); len(a)+len(b) == 0 {
			t.Fatal("two nodes are gone at once")
		}
		return r.Status.Converged
	})
	if got := replaced(before, members(t, s)); !slices.Equal(got, []string{"events/a", "events/b", "main/a", "main/b"}) {
		t.Errorf("the members %v were replaced; want those named a and b", got)
	}
	wantVolumes(t, s, 7)
	t.Logf("%d crashes", len(tried))
}

// reconcileUntil ignores failed steps, unlike [chaos.Stage.Build].
func reconcileUntil(t *testing.T, s *chaos.Stage, manifest string, done func(reconcile.Result) bool) {
	t.Helper()
	ticker := time.NewTicker(150 * time.Millisecond)
	defer ticker.Stop()
	for deadline, last := s.Region.Now().Add(5*time.Hour), condition.Code(""); ; <-ticker.C {
		r, err := s.Reconcile(t.Context(), manifest)
		if why := r.Report.MainCondition(); why.Code != last {
			last = why.Code
			t.Log(why)
		}
		if done(r) {
			return
		}
		if s.Region.Now().After(deadline) || len(r.Planned.Plan.Forbidden()) > 0 {
			t.Fatalf("stuck: %s (%v)", r.Report.Reason(), err)
		}
	}
}

// converge also checks that both etcd clusters have three members that serve.
func converge(t *testing.T, s *chaos.Stage, manifest string) {
	t.Helper()
	reconcileUntil(t, s, manifest, func(r reconcile.Result) bool { return r.Status.Converged })
	if all := members(t, s); len(all["main"]) != 3 || len(all["events"]) != 3 {
		t.Fatalf("the members that serve are %v", all)
	}
}

func connect(t *testing.T, s *chaos.Stage, etcd, member string) *clientv3.Client {
	t.Helper()
	client, err := observer.NewClient(s.Nodes.DialContext, "http://"+kopsnode.Member("ha.example.com", etcd, member)) // the dialer adds TLS
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// members are the ids of those that answer a linearizable request, in a cluster of three. [chaos.Stage.Members] looks for a
// member in the zone of its name.
func members(t *testing.T, s *chaos.Stage) map[string]map[string]uint64 {
	t.Helper()
	all := map[string]map[string]uint64{"main": {}, "events": {}}
	for etcd, ids := range all {
		for _, name := range []string{"a", "b", "c"} {
			client := connect(t, s, etcd, name)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			list, err := etcdserverpb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &etcdserverpb.MemberListRequest{Linearizable: true})
			if err == nil && len(list.Members) == 3 {
				ids[name] = list.Header.MemberId
			}
			cancel()
			client.Close()
		}
	}
	return all
}

// replaced lists the serving members that have another id than before, as "main/a", sorted.
func replaced(before, after map[string]map[string]uint64) (names []string) {
	for _, etcd := range slices.Sorted(maps.Keys(after)) {
		for _, name := range slices.Sorted(maps.Keys(after[etcd])) {
			if after[etcd][name] != before[etcd][name] {
				names = append(names, etcd+"/"+name)
			}
		}
	}
	return names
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

func wantVolumes(t *testing.T, s *chaos.Stage, want int) {
	t.Helper()
	if inUse, retired := countVolumes(s); inUse != 6 || retired != want {
		t.Errorf("%d etcd volumes are in use and %d are retired; want 6 and %d", inUse, retired, want)
	}
}
