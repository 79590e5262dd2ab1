package resource

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestVolumeIsCreatedAndUpdated(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aVolume()
		w.create(t, want)
		w.create(t, want)
		w.settle(t)
		wantVolume(t, w, want)

		want.SizeGiB, want.IOPS, want.Throughput = 40, 6000, 250
		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		w.settle(t)
		wantVolume(t, w, want)
	})
}

func TestStrayTagIsRemovedFromVolume(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		stray := aVolume()
		stray.Tags = stray.Tags.With(topology.Tags{topology.TagEtcdPrefix + "events": "a/a,b,c"})
		w.create(t, stray)
		w.settle(t)
		w.update(t, aVolume())
		wantVolume(t, w, aVolume())
	})
}

func TestVolumeOfAnotherTypeHasNoThroughput(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aVolume()
		want.Type, want.IOPS, want.Throughput, want.Encrypted = "io1", 500, 0, false
		w.create(t, want)
		w.settle(t)
		wantVolume(t, w, want)
	})
}

func TestVolumeIsNeverDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aVolume())
		if err := kindHandlers(w.env)[topology.KindVolume].remove(t.Context(), aVolume(), w.ids); err == nil {
			t.Error("deleting a volume was not refused")
		}
		wantVolume(t, w, aVolume())
	})
}

// These calls can lose etcd data. Only volumedeletion.go may mention them, except that instance.go may detach a volume from a
// dead instance.
func TestOnlyVolumeDeleterCanDeleteVolumes(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files to check: %v", err)
	}
	forbidden := []string{"DeleteVolume", "DetachVolume", "DeleteVolumeInput", "DetachVolumeInput"}
	for _, file := range files {
		if file == "volumedeletion.go" {
			continue // volumedeletion_test.go checks its preconditions
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			name, ok := n.(*ast.Ident)
			if ok && strings.HasPrefix(name.Name, "DetachVolume") && file == "instance.go" {
				return true // instance_test.go and the fault tests check its preconditions
			}
			if ok && slices.Contains(forbidden, name.Name) && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s must not mention %s", file, name.Name)
			}
			return true
		})
	}
}

func wantVolume(t *testing.T, w *world, want topology.Volume) {
	t.Helper()
	out, err := w.env.clients.EC2.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{Filters: ownedFilters(testCluster)})
	if err != nil {
		t.Fatal(err)
	}
	if !w.simulated { // moto ignores client tokens
		out.Volumes = slices.DeleteFunc(out.Volumes, func(v ec2types.Volume) bool { return aws.ToString(v.VolumeId) != w.ids[want.Ref()] })
	}
	if len(out.Volumes) != 1 {
		t.Fatalf("got %d volumes, want 1", len(out.Volumes))
	}
	found, got := out.Volumes[0], want
	got.Zone, got.Type, got.SizeGiB = aws.ToString(found.AvailabilityZone), string(found.VolumeType), int(aws.ToInt32(found.Size))
	got.IOPS, got.Throughput, got.Encrypted = int(aws.ToInt32(found.Iops)), int(aws.ToInt32(found.Throughput)), aws.ToBool(found.Encrypted)
	got.Tags = tagsOf(found.Tags)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("volume (-want +got):\n%s", diff)
	}
}

// If a stale read omits an existing resource, the plan creates it again. The client token does not prevent a duplicate, because
// it changes with the commit.
func TestExistingResourceIsNotDuplicatedAtAnotherCommit(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		table := aRouteTable(topology.Ref{})
		table.Routes = nil
		w.create(t, aDHCPOptions(), aVPC(), aVolume(), table)
		before := w.ids.Clone()
		w.env.commit = "decaf"
		for _, r := range []topology.Resource{aVolume(), table} {
			delete(w.ids, r.Ref())
			w.create(t, r)
			if w.ids[r.Ref()] != before[r.Ref()] {
				t.Errorf("%s has ID %s, want the existing %s", r.Ref(), w.ids[r.Ref()], before[r.Ref()])
			}
		}
	})
}
