//go:build integration

package resizing

import (
	"bytes"
	"context"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/chaos"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

func TestMain(m *testing.M) {
	wal.SegmentSizeBytes = 4 << 20 // members share one disk here
	if code, isMember := kopsnode.Main(); isMember {
		os.Exit(code)
	}
	for key, value := range map[string]string{"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_EC2_METADATA_DISABLED": "true", "AWS_CA_BUNDLE": ""} {
		if err := os.Setenv(key, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// The subtests share one control plane. Each continues from the state that the previous one left.
func TestControlPlaneResizingLosesNoWrites(t *testing.T) {
	t.Parallel()
	testprocess.Schedule(t)
	s, err := chaos.NewStage(chaos.Kops{Programs: filepath.Dir(testprocess.Kops(t)), Cache: rendertest.CacheDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	resizeTo(t, s, "a")
	stopWriter := s.StartWriter(context.WithoutCancel(t.Context()))
	ok := t.Run("grows from one control-plane node to three, and to five", func(t *testing.T) {
		resizeTo(t, s, "abc")
		resizeTo(t, s, "abcde")
	}) && t.Run("does not shrink", func(t *testing.T) { checkShrinkIsRefused(t, s) }) &&
		t.Run("takes a member in anew whose volume was lost, when somebody asks for that", func(t *testing.T) { replaceLostVolume(t, s) })
	written, err := stopWriter()
	if ok && (err != nil || written == 0) {
		t.Errorf("got %d acknowledged writes and error %v, want some writes and no error", written, err)
	}
}

// resizeTo reconciles to one control-plane node for each zone letter, and checks that each is a member of both etcd clusters.
func resizeTo(t *testing.T, s *chaos.Stage, letters string) {
	t.Helper()
	buildAndCheckMembers(t, s, chaos.ControlPlaneManifest(letters), letters)
}

func buildAndCheckMembers(t *testing.T, s *chaos.Stage, manifest, letters string) {
	t.Helper()
	if err := s.Build(t.Context(), manifest); err != nil {
		t.Fatal(err)
	}
	requireMembers(t, s, letters)
}

func checkShrinkIsRefused(t *testing.T, s *chaos.Stage) {
	var mu sync.Mutex
	var changes []string
	s.Region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case !c.Mutating:
		case c.Operation == "PutObject" && !bytes.Contains(c.Body, []byte("memberCount")): // Quorate's lease and state
		case bytes.Contains(c.Body, []byte(url.QueryEscape(topology.TagUnhealthy))): // repairs continue, and tag an instance that missed a probe
		default:
			changes = append(changes, c.Operation+" "+string(c.Body))
		}
		return awssim.Proceed
	})
	defer s.Region.SetIntercept(nil)
	r, err := s.Reconcile(t.Context(), chaos.ControlPlaneManifest("abc"))
	if err != nil {
		t.Fatal(err)
	}
	refused := slices.ContainsFunc(r.Planned.Plan.Changes, func(c diff.Change) bool {
		return c.Effect == diff.Forbid && strings.Contains(c.Reason.String(), "etcd-manager removes members at random")
	})
	if !refused || r.Status.Converged {
		t.Errorf("shrinking the control plane was not refused: %s", r.Report.Reason())
	}
	if len(changes) > 0 {
		t.Errorf("got mutating calls %v, want none for a refused plan", changes)
	}
}

func replaceLostVolume(t *testing.T, s *chaos.Stage) {
	before := requireMembers(t, s, "abcde")["main"]["b"]
	clients, err := s.Clients(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	instances := s.Region.Instances()
	at := slices.IndexFunc(instances, func(i awssim.Instance) bool {
		return i.Tags["k8s.io/role/control-plane"] != "" && i.Zone == "us-east-1b" && i.State == "running"
	})
	s.Region.KillInstance(instances[at].ID)
	lost := ""
	for _, v := range s.Region.Inventory() {
		// A snapshot has the tags of its volume.
		if v.Type != "volume" || !strings.HasPrefix(v.Tags["k8s.io/etcd/main"], "b/") {
			continue
		}
		if _, err := clients.EC2.DetachVolume(t.Context(), &ec2.DetachVolumeInput{VolumeId: &v.ID, Force: aws.Bool(true)}); err != nil {
			t.Fatal(err)
		}
		free := ec2.NewVolumeAvailableWaiter(clients.EC2, func(o *ec2.VolumeAvailableWaiterOptions) { o.MinDelay, o.MaxDelay = time.Millisecond, time.Second })
		if err := free.Wait(t.Context(), &ec2.DescribeVolumesInput{VolumeIds: []string{v.ID}}, time.Minute); err != nil {
			t.Fatal(err)
		}
		if _, err := clients.EC2.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: &v.ID}); err != nil {
			t.Fatal(err)
		}
		lost = v.ID
	}
	s.Region.RebootInstance(instances[at].ID)
	r, err := s.Reconcile(t.Context(), chaos.ControlPlaneManifest("abcde"))
	if forbidden := r.Planned.Plan.Forbidden(); err != nil || len(forbidden) != 1 || !strings.Contains(forbidden[0].Reason.String(), lost) {
		t.Fatalf("got error %v and refused changes %v, want no error and one refusal that names the lost volume", err, forbidden)
	}
	confirmation := r.Planned.Confirmations.Requests()[0].Line()
	buildAndCheckMembers(t, s, strings.Replace(chaos.ControlPlaneManifest("abcde"), "\nmetadata:\n", "\nmetadata:\n  annotations: {"+confirmation+"}\n", 1), "abcde")
	if after := requireMembers(t, s, "abcde")["main"]["b"]; after == before {
		t.Errorf("member b still has the ID %x, want a new one", after)
	}
}
